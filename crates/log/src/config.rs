//! The settings of one log, resolved from the topic and broker configuration.

/// Settings of one log. The config crate enforces the limits for users, so tests can use small
/// values here.
#[derive(Debug, Clone, PartialEq)]
pub struct LogConfig {
    /// Largest size of a segment (`segment.bytes`), L-1.
    pub segment_bytes: u64,
    /// Longest time span of a segment in ms (`segment.ms`), L-2.
    pub segment_ms: i64,
    /// Upper bound (exclusive) of the random jitter subtracted from `segment_ms` for each segment.
    pub segment_jitter_ms: i64,
    /// Log bytes between two index entries (`index.interval.bytes`).
    pub index_interval_bytes: u32,
    /// Largest size of an index file (`segment.index.bytes`), L-3.
    pub segment_index_bytes: u32,
    /// Total retention in ms, or -1 for unlimited (L-33).
    pub retention_ms: i64,
    /// Total retention in bytes, or -1 for unlimited.
    pub retention_bytes: i64,
    /// Records do not expire by time this soon after their segment's last write, unless
    /// `retention_ms` is shorter. 0 turns that off (H-16).
    pub arrival_window_ms: i64,
    /// Local retention in ms, or -1 for unlimited. Only used with `remote`. The caller must replace
    /// Kafka's value -2 with the total retention.
    pub local_retention_ms: i64,
    /// Like `local_retention_ms`, but in bytes.
    pub local_retention_bytes: i64,
    /// `local_retention_ms` does not roll a smaller active segment that still needs an upload.
    pub min_expired_roll_bytes: u64,
    /// While a tiered log has many segments, a small one may span this time despite `segment_ms`.
    pub crowded_segment_ms: i64,
    /// The log is tiered. Local deletion waits for the upload and moves only the local log start
    /// offset (S-20).
    pub remote: bool,
    /// Uploads are disabled (`remote.log.copy.disable`). The total retention then applies to the
    /// local disk, and deletion does not wait for an upload (S-23).
    pub remote_copy_disabled: bool,
    /// `cleanup.policy` contains delete.
    pub delete: bool,
    /// `cleanup.policy` contains compact.
    pub compact: bool,
    /// Rolls segments at 2 MiB so that obsolete records are compacted soon. Used for logs that are
    /// read in full at each startup.
    pub rolls_early: bool,
    /// Whether another cluster assigns the offsets, so that the leader takes only imported batches.
    pub is_importing: bool,
    /// Share of a compacted log that must be dirty before it is cleaned, 0 to 1 (L-40).
    pub min_cleanable_dirty_ratio: f64,
    /// Minimum age of a record before it is compacted, in ms.
    pub min_compaction_lag_ms: i64,
    /// Age in ms after which a record is compacted regardless of the dirty ratio.
    pub max_compaction_lag_ms: i64,
    /// How long obsolete tombstones and transaction markers are kept, in ms.
    pub delete_retention_ms: i64,
    /// How long a deleted segment stays on the disk, in ms.
    pub file_delete_delay_ms: i64,
    /// Flush to the device after this many records (`flush.messages`), `i64::MAX` = never.
    pub flush_messages: i64,
    /// Flush to the device after this many ms (`flush.ms`), `i64::MAX` = never.
    pub flush_ms: i64,
    /// Idle time after which a producer expires (P-59).
    pub producer_id_expiration_ms: i64,
    /// A tiered log serves no records below this offset, although the bucket still has them.
    pub hidden_below: i64,
}

impl Default for LogConfig {
    /// Returns Kafka's defaults, not tiered.
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 * 1024 * 1024,
            retention_ms: 604_800_000,
            retention_bytes: -1,
            arrival_window_ms: 0,
            local_retention_ms: 604_800_000,
            local_retention_bytes: -1,
            min_expired_roll_bytes: 0,
            crowded_segment_ms: 0,
            remote: false,
            remote_copy_disabled: false,
            delete: true,
            compact: false,
            rolls_early: false,
            is_importing: false,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 86_400_000,
            file_delete_delay_ms: 60_000,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            producer_id_expiration_ms: 86_400_000,
            hidden_below: 0,
        }
    }
}

/// Segment size for `rolls_early`. Even fifty such segments load in milliseconds. Cleaned segments
/// are still merged up to `segment_bytes`.
const EARLY_BYTES: u64 = 2 << 20;

impl LogConfig {
    /// Returns the maximum size of the active segment.
    pub(crate) fn effective_segment_bytes(&self) -> u64 {
        if self.rolls_early {
            self.segment_bytes.min(EARLY_BYTES)
        } else {
            self.segment_bytes
        }
    }

    /// Returns the maximum time span of a segment in ms. A compacted log rolls early enough to meet
    /// `max.compaction.lag.ms` (L-40).
    pub fn effective_segment_ms(&self) -> i64 {
        if self.compact {
            self.segment_ms.min(self.max_compaction_lag_ms)
        } else {
            self.segment_ms
        }
    }

    /// Returns true if the cleaner compacts this log. A tiered log is compacted only in the bucket.
    pub fn is_compacted_locally(&self) -> bool {
        self.compact && !self.remote
    }

    /// Returns true if local deletion depends on the upload (S-20, S-23).
    pub fn tiers_before_deletion(&self) -> bool {
        self.remote && !self.remote_copy_disabled
    }

    /// Returns the retention on the local disk in ms and bytes. -1 means unlimited.
    pub fn effective_local_retention(&self) -> (i64, i64) {
        if self.tiers_before_deletion() {
            (self.local_retention_ms, self.local_retention_bytes)
        } else {
            (self.retention_ms, self.retention_bytes)
        }
    }
}
