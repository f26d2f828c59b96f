//! Fails a history if a node logs an error that no fault explains, such as a violated invariant.

use std::cell::Cell;
use std::fmt::{self, Write as _};

use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::topics::BRIEF;

/// Outages and lost disks explain these.
const AFTER_FAULTS: [&str; 4] = [
    "cannot use the object store yet",
    "this broker is unhealthy",
    // A broker that was paused across an undelete and the end of its window has the old metadata for a moment.
    "a deleted topic was in use after its deletion",
    // A follower with a new disk also sets uncommitted records aside.
    "is_certain=false",
];
/// The loss of records on all disks explains these.
const AFTER_DISASTERS: [&str; 4] = [
    // A log that has lost a trim cannot prove that the bucket had its trimmed records, and is set aside.
    "the local log and the bucket have different records",
    "partitions are offline, because their logs were on disks that are empty",
    "the partition is not restored from the bucket yet",
    "the new leader lacks committed records",
];
/// No history gives a reason for these warnings.
const FALSE_ALARMS: [&str; 1] = ["a restored backup?"];

thread_local! {
    static HAD_DISASTER: Cell<bool> = const { Cell::new(false) };
    static HAD_MOVE: Cell<bool> = const { Cell::new(false) };
    static HAD_DELETION: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn note_move() {
    HAD_MOVE.set(true);
}

pub(crate) fn note_deletion() {
    HAD_DELETION.set(true);
}

pub(crate) fn note_disaster() {
    HAD_DISASTER.set(true);
}

pub(crate) struct Complaints;

impl<S: Subscriber> Layer<S> for Complaints {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = *event.metadata().level();
        if level > Level::WARN {
            return;
        }
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            write!(line, " {field}={value:?}").unwrap();
        });
        let is_in = |texts: &[&str]| texts.iter().any(|text| line.contains(text));
        let is_explained = is_in(&AFTER_FAULTS) || HAD_DISASTER.get() && is_in(&AFTER_DISASTERS);
        assert!(
            level == Level::WARN || is_explained,
            "unexplained error:{line}"
        );
        // An undelete forgets the moves. A replica that was down during its move then sets its log aside.
        let is_forgotten = HAD_MOVE.get() && HAD_DELETION.get() && line.contains(BRIEF.name);
        assert!(is_forgotten || !is_in(&FALSE_ALARMS), "false alarm:{line}");
    }
}
