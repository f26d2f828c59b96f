//! Runs random histories in which an operator changes settings and disks. Rules: H-1 … H-4.
//!
//! After each step, a record that has reached the bucket must be readable, unless retention,
//! DeleteRecords, a confirmed end of tiering or compaction may have removed it. The other records must
//! be readable for as long as their disk is there.

mod actions;
mod oracle;
mod steps;

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::tests::model::plan::TIERED;
use crate::tests::model::run_histories;
use actions::Operator;
use steps::{Start, Step};

/// Runs a history, and returns the events that it has covered.
async fn run(start: Start, steps: &[Step]) -> BTreeSet<&'static str> {
    let mut operator = Operator::new(start).await;
    for step in steps {
        operator.take(step).await;
    }
    operator.finish().await
}

// H-1, H-3
#[tokio::test]
async fn an_old_disk_continues_its_chain_although_the_default_turns_tiering_off() {
    let write = || Step::Write { keys: vec![0, 1] };
    let turn_off = || Step::Restart {
        file: &["strandline.remote.storage.enable=false"],
        has_tier: true,
    };
    for keeps_local_copies in [false, true] {
        let start = Start {
            keeps_local_copies,
            has_undo_window: false,
        };
        let steps = [
            write(),
            Step::Maintenance,
            Step::Backup,
            write(),
            Step::Maintenance,
            turn_off(),
            Step::OldDisk,
        ];
        assert!(
            run(start, &steps)
                .await
                .contains("records outlived their disk")
        );
    }
}

// H-1, H-3
#[tokio::test]
async fn a_confirmed_end_of_tiering_after_the_last_cut_is_no_loss() {
    let end = Step::AlterTopic {
        topic: TIERED,
        changes: &[("remote.storage.enable", Some("false")), steps::CONFIRM],
    };
    let start = Start {
        keeps_local_copies: false,
        has_undo_window: false,
    };
    let steps = [
        Step::Write { keys: vec![0] },
        Step::Maintenance,
        Step::Cut,
        end,
    ];
    assert!(
        run(start, &steps)
            .await
            .contains("a record was removed for a reason")
    );
}

#[test]
fn no_ordinary_action_loses_history() {
    let all = Mutex::new(BTreeSet::new());
    run_histories(53, steps::history(), async |start, steps| {
        let events = run(start, &steps).await;
        all.lock().extend(events);
    });
    assert_eq!(Vec::from_iter(all.into_inner()), oracle::EVENTS);
}
