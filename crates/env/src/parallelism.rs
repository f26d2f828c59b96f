//! Derives from the number of processors how much of each stage runs at once.
//!
//! `docs/reference/capacity.md` lists the results, and the throughput that they allow.

use std::sync::LazyLock;

/// The parallelism of the stages that would otherwise limit a large machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parallelism {
    /// The processors that this process may use.
    pub processors: usize,
    /// Threads that check large compressed batches.
    pub cpu_threads: usize,
    /// Threads of each pool for long requests.
    pub request_threads: usize,
    /// Threads that read files, while none of them is stuck.
    pub io_threads: usize,
    /// Threads of each background runtime.
    pub background_threads: usize,
    /// Writers of a log directory that copy records at the same time.
    pub log_writers: usize,
    /// Fetchers for the partitions of one leader.
    pub fetchers: usize,
    /// Partitions that a cut reads at once.
    pub cut_lanes: usize,
    /// Requests that an upload backlog keeps in flight.
    pub upload_connections: usize,
}

impl Parallelism {
    /// Returns the parallelism for this process.
    pub fn get() -> Self {
        static OWN: LazyLock<Parallelism> = LazyLock::new(|| {
            Parallelism::of(std::thread::available_parallelism().map_or(1, usize::from))
        });
        *OWN
    }

    fn of(processors: usize) -> Self {
        let quarter = (processors / 4).max(1);
        Self {
            processors,
            cpu_threads: processors.max(2),
            request_threads: (processors / 2).max(2),
            io_threads: (processors / 2).max(4),
            background_threads: (processors / 2).max(1),
            log_writers: quarter,
            // Each takes one of the leader's fetch sessions.
            fetchers: quarter.min(8),
            cut_lanes: quarter,
            upload_connections: (2 * processors).max(8),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_stage_limits_32_processors_to_less_than_3_gb_per_second() {
        let parallelism = Parallelism::of(32);
        // The second number is the estimated MB/s of one thread or connection.
        for (width, each) in [
            (parallelism.log_writers, 780),
            (parallelism.fetchers, 450),
            (parallelism.cut_lanes, 800),
            (parallelism.upload_connections, 80),
        ] {
            assert!(width * each >= 3000, "{parallelism:?}");
        }
        assert_eq!(parallelism.cpu_threads, 32);
    }
}
