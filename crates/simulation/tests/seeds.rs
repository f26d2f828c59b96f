//! Runs the replication simulation.

use strandline_bucket::BucketErrorKind;
use strandline_metadata::RequestError;
use strandline_simulation::{StartFault, World, for_each_seed};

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

#[test]
fn no_committed_record_is_lost() {
    let mut totals = [0; 4];
    let histories = for_each_seed(1000, |seed| {
        for (total, count) in totals.iter_mut().zip(World::run(seed, retries).counts()) {
            *total += count as u64;
        }
    });
    // The partition must make progress despite the faults.
    let [committed, acknowledged, tiered, expired] = totals.map(|total| total / histories);
    assert!(
        committed > 20 && acknowledged > 10 && tiered > 20 && expired > 5,
        "too little progress in {histories} runs: {totals:?}"
    );
}
