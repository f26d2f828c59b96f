//! Runs the replication simulation.
//!
//! CI runs 1,000 seeds. Set `STRANDLINE_SEEDS=100000` to run more, or `STRANDLINE_SEED=7` to run a
//! single seed.
#![allow(clippy::print_stdout, reason = "a failed test prints its seed")]

use strandline_bucket::BucketErrorKind;
use strandline_metadata::RequestError;
use strandline_simulation::{StartFault, World};

/// Applies the broker's real retry rules to a simulated fault.
fn retries(fault: StartFault) -> bool {
    match fault {
        StartFault::ControllerSilent => RequestError::Timeout.is_undecided(),
        StartFault::ControllerReplaced => RequestError::Unavailable(String::new()).is_undecided(),
        StartFault::ClockSkew => {
            let response = "status code: 403 Forbidden: <Code>RequestTimeTooSkewed</Code>";
            BucketErrorKind::from_response(response).is_some_and(BucketErrorKind::is_retriable)
        }
    }
}

fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Prints the seed if the run panics.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("set STRANDLINE_SEED={} to reproduce this failure", self.0);
        }
    }
}

#[test]
fn no_committed_record_is_lost() {
    let seeds = match from_environment("STRANDLINE_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..from_environment("STRANDLINE_SEEDS").unwrap_or(1000),
    };
    let mut committed = 0;
    for seed in seeds.clone() {
        let _seed = Seed(seed);
        committed += World::run(seed, retries).committed();
    }
    // The partition must make progress despite the faults.
    let histories = usize::try_from(seeds.end - seeds.start).unwrap();
    assert!(
        committed > 20 * histories,
        "only {committed} records were committed in {histories} runs"
    );
}
