//! What a leader remembers about its part in the cuts. Each term starts with the defaults.

use strandline_types::Offset;

/// The state of one term's exports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Exports {
    /// The offset from which the last read of a damaged batch started.
    pub damaged_at: Option<Offset>,
    /// The log's cleanings at the last erasure, and its time. A new leader does not know what the catalogue has.
    pub erased: Option<(u32, i64)>,
}

impl Exports {
    /// Returns `true` if a compacted log must be exported again, so that erased values leave the catalogue.
    /// That happens at most once per `max.compaction.lag.ms`, and only if compaction has changed the log.
    pub fn must_erase(&self, cleanings: u32, max_lag_ms: i64, now_ms: i64) -> bool {
        self.erased
            .is_none_or(|(known, at_ms)| known != cleanings && now_ms - at_ms >= max_lag_ms)
    }
}
