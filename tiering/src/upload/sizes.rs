//! Chooses the size of an upload's requests. Rules: S-49.
//!
//! Large requests save fees, but a cloud limits the speed of each connection. So only an upload that
//! runs alone may take one large request. The others leave room in the memory for a request on each connection.

/// The number of requests that a backlog keeps in flight on a small machine.
pub(crate) const MIN_CONNECTIONS: usize = 8;
/// A part's headroom is its size divided by this. The tail of a full segment then needs no further part.
const HEADROOM_DIVISOR: u64 = 64;

/// The requests of one upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct UploadPlan {
    /// The size of every part but the last. `None` for a single request.
    pub(super) part_bytes: Option<u64>,
    /// The most that one request takes from the memory budget. The headroom is not counted.
    pub(super) reserved_bytes: u64,
    is_large: bool,
}

/// The uploads in progress.
#[derive(Debug)]
pub(super) struct Sizes {
    memory_bytes: u64,
    max_put_bytes: u64,
    pub(super) connections: usize,
    running: usize,
    /// The size of the large request, if there is one.
    large_bytes: u64,
}

impl Sizes {
    pub(super) fn new(memory_bytes: u64, max_put_bytes: u64) -> Self {
        Self {
            memory_bytes,
            max_put_bytes,
            connections: MIN_CONNECTIONS,
            running: 0,
            large_bytes: 0,
        }
    }

    /// Starts an upload with `bytes` of batches.
    pub(super) fn begin(&mut self, bytes: u64, is_backlog: bool) -> UploadPlan {
        let share = (self.memory_bytes - self.large_bytes) / self.connections as u64;
        // For a remote store, these are 8 and 64 MiB.
        let least = (self.max_put_bytes / 16).max(1);
        let most = self.max_put_bytes / 2;
        let share = (share - share % (least / 8).max(1)).min(most).max(least);
        let part_bytes = share + share / HEADROOM_DIVISOR;
        // One slow request must leave memory for other partitions.
        let may_be_large = self.running == 0
            && !is_backlog
            && bytes <= self.max_put_bytes.min(self.memory_bytes / 2);
        let is_large = may_be_large && bytes > part_bytes;
        self.running += 1;
        self.large_bytes += if is_large { bytes } else { 0 };
        UploadPlan {
            part_bytes: Some(part_bytes).filter(|part| bytes > *part && !is_large),
            reserved_bytes: if is_large { bytes } else { share },
            is_large,
        }
    }

    pub(super) fn end(&mut self, plan: UploadPlan) {
        self.running -= 1;
        self.large_bytes -= if plan.is_large {
            plan.reserved_bytes
        } else {
            0
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eight_requests_of_a_backlog_fit_into_the_memory() {
        for memory_mib in [128, 200, 256, 512] {
            for bytes in [1, 20, 33, 64, 90, 128, 129, 1024].map(|mib| mib << 20) {
                let mut sizes = Sizes::new(memory_mib << 20, 128 << 20);
                let shapes = [false; 8].map(|is_backlog| sizes.begin(bytes, is_backlog));
                let needed: u64 = shapes.iter().map(|shape| shape.reserved_bytes).sum();
                assert!(needed <= memory_mib << 20, "{memory_mib} {shapes:?}");
                shapes.into_iter().for_each(|plan| sizes.end(plan));
                assert_eq!(sizes.begin(bytes, false), shapes[0]);
            }
        }
    }
}
