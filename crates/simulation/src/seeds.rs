//! Chooses the seeds of all the project's simulators.

/// Calls `history` with each seed, and returns the number of seeds.
///
/// `STRANDLINE_SEED` sets the first seed, and `STRANDLINE_SEEDS` replaces `default_count`. If a
/// history panics, this function prints how to repeat it.
pub fn for_each_seed(default_count: u64, mut history: impl FnMut(u64)) -> u64 {
    let first = from_environment("STRANDLINE_SEED", 0);
    let count = from_environment("STRANDLINE_SEEDS", default_count);
    for seed in first..first + count {
        let _reported = Seed(seed);
        history(seed);
    }
    count
}

/// Returns the number in an environment variable, or `default` if the variable is not set.
pub fn from_environment(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

struct Seed(u64);

impl Drop for Seed {
    #[allow(clippy::print_stderr, reason = "a failed test prints its seed")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("to repeat: STRANDLINE_SEED={} STRANDLINE_SEEDS=1", self.0);
        }
    }
}
