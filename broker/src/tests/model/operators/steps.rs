//! Generates the steps of a history with an operator.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use crate::tests::model::plan::{APPEND_TIME, COMPACTED, TIERED};

/// `TIERED` starts without settings of its own, and `APPEND_TIME` asks for tiering.
pub(super) const USED: [usize; 3] = [COMPACTED, TIERED, APPEND_TIME];

/// Settings with their new values. `None` deletes a setting.
pub(super) type Changes = &'static [(&'static str, Option<&'static str>)];

pub(super) const CONFIRM: (&str, Option<&str>) = ("remote.log.delete.on.disable", Some("true"));

const ON_TOPICS: [Changes; 12] = [
    &[("remote.storage.enable", Some("false"))],
    &[("remote.storage.enable", Some("false")), CONFIRM],
    &[("remote.storage.enable", Some("true"))],
    &[("remote.storage.enable", None)],
    &[CONFIRM],
    &[("cleanup.policy", Some("compact"))],
    &[("cleanup.policy", Some("compact")), CONFIRM],
    &[("cleanup.policy", None)],
    &[("retention.ms", Some("3600000"))],
    &[("retention.ms", Some("-1"))],
    &[("retention.ms", None)],
    &[("local.retention.bytes", Some("-2"))],
];

const DEFAULTS: [Changes; 7] = [
    &[("log.cleanup.policy", Some("compact"))],
    &[("log.cleanup.policy", None)],
    &[("log.retention.ms", Some("3600000"))],
    &[("log.retention.ms", Some("-1"))],
    &[("log.retention.ms", None)],
    &[("log.local.retention.bytes", Some("0"))],
    &[("log.local.retention.bytes", None)],
];

const FILES: [&[&str]; 5] = [
    &[],
    &["log.retention.ms=-1"],
    &["log.retention.ms=86400000"],
    &["strandline.remote.storage.enable=false"],
    &[
        "strandline.remote.storage.enable=false",
        "log.retention.ms=-1",
    ],
];

/// The cluster's settings at the start.
#[derive(Debug, Clone, Copy)]
pub(super) struct Start {
    pub(super) keeps_local_copies: bool,
    pub(super) has_undo_window: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Step {
    /// Writes one record for each key to each topic.
    Write {
        keys: Vec<u8>,
    },
    /// Rolls, tiers, applies retention and compacts.
    Maintenance,
    Cut,
    /// The broker may refuse this.
    AlterTopic {
        topic: usize,
        changes: Changes,
    },
    /// Changes the dynamic defaults of all brokers.
    AlterDefaults {
        changes: Changes,
    },
    /// Restarts with another settings file.
    Restart {
        file: &'static [&'static str],
        has_tier: bool,
    },
    Kill,
    /// Deletes the first `part`/255 of the log.
    DeleteRecords {
        topic: usize,
        part: u8,
    },
    /// Stops the broker for this long.
    Absence {
        hours: u64,
    },
    /// Copies the log directory and the metadata.
    Backup,
    /// Starts with an empty log directory. Then the disk returns, or the operator consents.
    EmptyDisk {
        returns: bool,
    },
    /// Starts with the last log directory that was backed up or given up.
    OldDisk,
    /// Starts with the metadata of the last backup.
    OldMetadata,
    /// Runs `strandline metadata recover`.
    Recover,
    /// Loses all disks, and runs `strandline rebuild`.
    Rebuild,
}

fn step() -> impl Strategy<Value = Step> {
    let topic = || select(&USED[..]);
    let restart = (select(&FILES[..]), prop::bool::weighted(0.85));
    prop_oneof![
        12 => vec(0..6_u8, 1..4).prop_map(|keys| Step::Write { keys }),
        12 => Just(Step::Maintenance),
        6 => Just(Step::Cut),
        8 => (topic(), select(&ON_TOPICS[..]))
            .prop_map(|(topic, changes)| Step::AlterTopic { topic, changes }),
        3 => select(&DEFAULTS[..]).prop_map(|changes| Step::AlterDefaults { changes }),
        5 => restart.prop_map(|(file, has_tier)| Step::Restart { file, has_tier }),
        1 => Just(Step::Kill),
        1 => (topic(), any::<u8>()).prop_map(|(topic, part)| Step::DeleteRecords { topic, part }),
        2 => select(&[2, 48, 240][..]).prop_map(|hours| Step::Absence { hours }),
        2 => Just(Step::Backup),
        3 => prop::bool::weighted(0.3).prop_map(|returns| Step::EmptyDisk { returns }),
        2 => Just(Step::OldDisk),
        1 => Just(Step::OldMetadata),
        1 => Just(Step::Recover),
        1 => Just(Step::Rebuild),
    ]
}

pub(super) fn history() -> impl Strategy<Value = (Start, Vec<Step>)> {
    let start = (prop::bool::weighted(0.3), prop::bool::weighted(0.3));
    let start = start.prop_map(|(keeps_local_copies, has_undo_window)| Start {
        keeps_local_copies,
        has_undo_window,
    });
    (start, vec(step(), 1..60))
}
