//! Generates the random steps of a history.
//!
//! Steps refer to producers and positions by plain numbers, which are interpreted in the current
//! state. A history therefore stays valid when shrinking removes steps.

use proptest::collection::vec;
use proptest::prelude::*;

/// The test topics. Each has one partition and different settings.
pub(super) const TOPICS: [&str; 4] = ["compacted", "tiered", "plain", "append-time"];
/// The compacted topic, which is not tiered.
pub(super) const COMPACTED: usize = 0;
/// The tiered topic, with local and total retention limits.
pub(super) const TIERED: usize = 1;
/// The topic with time and size retention, which is not tiered.
pub(super) const PLAIN: usize = 2;
/// The tiered topic with log append time.
pub(super) const APPEND_TIME: usize = 3;

/// The transaction timeout of all producers.
pub(super) const TRANSACTION_TIMEOUT_MS: i64 = 30_000;
/// `delete.retention.ms` of the compacted topic.
pub(super) const DELETE_RETENTION_MS: i64 = 4_000;

/// Selects a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Writer {
    /// A producer without a producer id.
    Plain,
    /// An idempotent producer without transactions.
    Idempotent(usize),
    /// A transactional producer. Producer 0 uses transaction version 1, the others version 2.
    Transactional(usize),
}

pub(super) const IDEMPOTENT: usize = 2;
pub(super) const TRANSACTIONAL: usize = 3;

/// Settings of a history.
#[derive(Debug, Clone)]
pub(super) struct Setup {
    pub(super) segment_bytes: u64,
    pub(super) retention_ms: i64,
    pub(super) retention_bytes: i64,
    pub(super) local_retention_bytes: i64,
}

/// Describes a record to write.
#[derive(Debug, Clone)]
pub(super) struct RecordSpec {
    pub(super) key: u8,
    pub(super) is_tombstone: bool,
    pub(super) padding: usize,
    /// How much older the record's timestamp is than the time of the batch.
    pub(super) age_ms: i64,
}

/// What the test does after the EndTxn response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    /// Wait for the markers.
    Wait,
    /// Run the next step without waiting for the markers.
    DoNotWait,
    /// `kill -9` after the markers are written but before the completion is recorded. The broker
    /// writes them again at startup.
    KillBeforeComplete,
}

/// One step of a history.
#[derive(Debug, Clone)]
pub(super) enum Step {
    /// Writes a batch; a transaction begins if none is open.
    Produce {
        writer: Writer,
        to: usize,
        records: Vec<RecordSpec>,
        codec: u8,
    },
    /// Writes one large batch for each age, to fill segments.
    Burst { to: usize, ages_ms: Vec<i64> },
    /// Resends the last batch to this partition (P-50).
    Resend { writer: Writer, to: usize },
    /// Skips some sequence numbers (P-53).
    Gap { writer: Writer, to: usize },
    /// Writes with a new idempotent producer epoch, then tries the old one (P-51, P-52).
    NewEpoch { which: usize, to: usize },
    /// Adds a partition to a transaction and writes nothing there.
    AddOnly { which: usize, to: usize },
    /// Sends a transactional batch without adding its partition (P-70).
    ProduceWithoutAdd { to: usize },
    /// Sends a non-transactional batch while the producer has a transaction open on the partition
    /// (P-57).
    ProduceOutsideTransaction { which: usize, to: usize },
    /// Ends a transaction.
    End {
        which: usize,
        commit: bool,
        then: Then,
    },
    /// Repeats the last EndTxn (T-33), possibly with the opposite outcome.
    EndAgain { which: usize, commit: bool },
    /// Starts a second producer with the same transactional id (T-3).
    Fence { which: usize },
    /// Tries to write and end a transaction as the fenced producer (T-52).
    Zombie { which: usize, to: usize },
    /// Advances the clock.
    Advance { ms: u64 },
    /// Advances the clock past the transaction timeout (T-50).
    TimeOut,
    /// Restarts after a clean shutdown.
    Restart,
    /// Restarts after `kill -9`.
    Kill,
    /// Writes the periodic checkpoints.
    Checkpoint,
    /// Begins a new segment.
    Roll { topic: usize },
    /// Applies local retention.
    ApplyRetention,
    /// Compacts the log. With `roll`, rolls the active segment first to include its records.
    Clean { roll: bool },
    /// Uploads sealed segments and applies retention.
    Tier { topic: usize },
    /// Like `Tier`, but interrupted after `after` polls.
    InterruptTiering { topic: usize, after: usize },
    /// Deletes the first `part`/255 of the log with DeleteRecords.
    DeleteRecords { topic: usize, part: u8 },
    /// Fetches from a relative position in the log.
    Read {
        topic: usize,
        committed: bool,
        part: u16,
        max_bytes: i32,
    },
    /// Looks up an offset by timestamp.
    Lookup {
        topic: usize,
        committed: bool,
        part: u16,
    },
}

/// Returns a record for steps in which the content does not matter.
pub(super) fn plain_spec() -> RecordSpec {
    RecordSpec {
        key: 0,
        is_tombstone: false,
        padding: 5,
        age_ms: 0,
    }
}

fn spec() -> impl Strategy<Value = RecordSpec> {
    (0..5_u8, 0..4_u8, 0..200_usize, 0..4_i64).prop_map(|(key, kind, padding, age)| RecordSpec {
        key,
        is_tombstone: kind == 0,
        padding,
        age_ms: age * 1_000,
    })
}

fn writer() -> impl Strategy<Value = Writer> {
    prop_oneof![
        1 => Just(Writer::Plain),
        2 => (0..IDEMPOTENT).prop_map(Writer::Idempotent),
        5 => (0..TRANSACTIONAL).prop_map(Writer::Transactional),
    ]
}

fn topic() -> impl Strategy<Value = usize> {
    0..TOPICS.len()
}

fn which() -> impl Strategy<Value = usize> {
    0..TRANSACTIONAL
}

fn tiered() -> impl Strategy<Value = usize> {
    prop_oneof![Just(TIERED), Just(APPEND_TIME)]
}

/// Generates producer steps.
fn writing() -> impl Strategy<Value = Step> {
    let codec = prop_oneof![6 => Just(0_u8), 1 => 1..5_u8];
    let then = prop_oneof![
        6 => Just(Then::Wait),
        7 => Just(Then::DoNotWait),
        1 => Just(Then::KillBeforeComplete),
    ];
    let end = (which(), any::<bool>(), then);
    prop_oneof![
        24 => (writer(), topic(), vec(spec(), 1..9), codec)
            .prop_map(|(writer, to, records, codec)| Step::Produce { writer, to, records, codec }),
        4 => (topic(), vec(0..8_000_i64, 3..10))
            .prop_map(|(to, ages_ms)| Step::Burst { to, ages_ms }),
        14 => end.prop_map(|(which, commit, then)| Step::End { which, commit, then }),
        3 => (writer(), topic()).prop_map(|(writer, to)| Step::Resend { writer, to }),
        1 => (writer(), topic()).prop_map(|(writer, to)| Step::Gap { writer, to }),
        1 => (0..IDEMPOTENT, topic()).prop_map(|(which, to)| Step::NewEpoch { which, to }),
        1 => (which(), topic()).prop_map(|(which, to)| Step::AddOnly { which, to }),
        1 => topic().prop_map(|to| Step::ProduceWithoutAdd { to }),
        1 => (which(), topic()).prop_map(|(which, to)| Step::ProduceOutsideTransaction { which, to }),
        1 => (which(), any::<bool>()).prop_map(|(which, commit)| Step::EndAgain { which, commit }),
        2 => which().prop_map(|which| Step::Fence { which }),
        2 => (which(), topic()).prop_map(|(which, to)| Step::Zombie { which, to }),
    ]
}

/// Generates maintenance and clock steps.
fn maintenance() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..9_000_u64).prop_map(|ms| Step::Advance { ms }),
        1 => Just(Step::TimeOut),
        1 => Just(Step::Restart),
        2 => Just(Step::Kill),
        1 => Just(Step::Checkpoint),
        4 => topic().prop_map(|topic| Step::Roll { topic }),
        3 => Just(Step::ApplyRetention),
        6 => prop_oneof![2 => Just(true), 1 => Just(false)].prop_map(|roll| Step::Clean { roll }),
        6 => tiered().prop_map(|topic| Step::Tier { topic }),
        1 => (tiered(), 0..40_usize).prop_map(|(topic, after)| Step::InterruptTiering { topic, after }),
        1 => (topic(), any::<u8>()).prop_map(|(topic, part)| Step::DeleteRecords { topic, part }),
    ]
}

fn reading() -> impl Strategy<Value = Step> {
    let read = (topic(), any::<bool>(), any::<u16>(), 0..3_000_i32);
    let lookup = (topic(), any::<bool>(), any::<u16>());
    prop_oneof![
        3 => read.prop_map(|(topic, committed, part, max_bytes)| Step::Read {
            topic,
            committed,
            part,
            max_bytes,
        }),
        1 => lookup.prop_map(|(topic, committed, part)| Step::Lookup { topic, committed, part }),
    ]
}

/// Returns steps that let tombstones and local segments expire. Random steps rarely do.
fn expiry() -> Vec<Step> {
    let burst = |to| Step::Burst {
        to,
        ages_ms: vec![0; 3],
    };
    vec![
        burst(COMPACTED),
        burst(PLAIN),
        Step::TimeOut,
        Step::Clean { roll: true },
        Step::Advance {
            ms: DELETE_RETENTION_MS as u64,
        },
        // The cleaner skips a log without new records (L-40).
        Step::Produce {
            writer: Writer::Plain,
            to: COMPACTED,
            records: vec![plain_spec()],
            codec: 0,
        },
        Step::Clean { roll: true },
        Step::ApplyRetention,
    ]
}

/// Generates the settings and steps of a history.
pub(super) fn history() -> impl Strategy<Value = (Setup, Vec<Step>)> {
    let limits = (
        2_000..4_000_u64,
        prop_oneof![Just(-1_i64), 10_000..60_000_i64],
        prop_oneof![Just(-1_i64), 3_000..15_000_i64],
        0..5_000_i64,
    );
    let setup = limits.prop_map(|(segment_bytes, ms, bytes, local)| Setup {
        segment_bytes,
        retention_ms: ms,
        retention_bytes: bytes,
        local_retention_bytes: local,
    });
    let step = prop_oneof![10 => writing(), 5 => maintenance(), 2 => reading()];
    let ending = prop_oneof![Just(Vec::new()), Just(expiry())];
    let steps = (vec(step, 20..100), ending).prop_map(|(steps, ending)| [steps, ending].concat());
    (setup, steps)
}
