//! Offsets, epochs and the sentinels that Kafka uses for "none".
//!
//! Offsets and epochs are plain integers, because the hot path adds, compares and stores them in
//! bulk. The name of an offset shows whether it is inclusive, as in Kafka. `base_`, `last_` and
//! `highest_` are inclusive; `end_`, `next_`, `high_watermark` and `last_stable` are exclusive.

/// Position of a record in a partition; the first is 0.
pub type Offset = i64;
/// A partition's leader epoch, which increases with each change of leader.
pub type LeaderEpoch = i32;
/// Cluster-wide unique id of an idempotent or transactional producer.
pub type ProducerId = i64;
/// Fencing epoch of a producer id.
pub type ProducerEpoch = i16;

/// The offset in a response that has no offset to report.
pub const UNKNOWN_OFFSET: Offset = -1;
/// The timestamp value of a record without a timestamp.
pub const NO_TIMESTAMP: i64 = -1;
/// The value for an unknown leader epoch.
pub const NO_PARTITION_LEADER_EPOCH: LeaderEpoch = -1;
/// The producer id of a batch that is not idempotent.
pub const NO_PRODUCER_ID: ProducerId = -1;
/// The producer epoch of a batch that is not idempotent.
pub const NO_PRODUCER_EPOCH: ProducerEpoch = -1;
/// The base sequence of a batch that is not idempotent.
pub const NO_SEQUENCE: i32 = -1;

/// The target of a ListOffsets lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListOffsetsTimestamp {
    /// -1: the high watermark or the last stable offset, depending on the isolation level.
    Latest,
    /// -2: the log start offset over both tiers.
    Earliest,
    /// -3: the record with the greatest timestamp.
    MaxTimestamp,
    /// -4: the first offset on the local disk.
    EarliestLocal,
    /// -5: the last offset in the remote tier.
    LatestTiered,
    /// -6: the first offset that is not yet tiered.
    EarliestPendingUpload,
    /// The first record at or after this time in ms since the Unix epoch.
    At(i64),
}

impl ListOffsetsTimestamp {
    /// Converts the wire value. Returns `None` for an unknown negative value.
    pub fn from_wire(value: i64) -> Option<Self> {
        Some(match value {
            -1 => Self::Latest,
            -2 => Self::Earliest,
            -3 => Self::MaxTimestamp,
            -4 => Self::EarliestLocal,
            -5 => Self::LatestTiered,
            -6 => Self::EarliestPendingUpload,
            ts if ts >= 0 => Self::At(ts),
            _ => return None,
        })
    }
}
