//! The limits of a topic's retention.

use serde::{Deserialize, Serialize};

/// The entry among a topic's stored settings which says that `cleanup.policy=compact` applies in the bucket.
pub const TIERED_COMPACTION: &str = "strandline.tier.compacted";

/// `retention.ms` and `retention.bytes`. -1 means no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// `retention.ms`.
    pub ms: i64,
    /// `retention.bytes`.
    pub bytes: i64,
}

impl Retention {
    /// Keeps all records.
    pub const UNLIMITED: Self = Self { ms: -1, bytes: -1 };

    /// Returns `true` if this retention can delete records that `other` keeps.
    pub fn is_shorter_than(self, other: Self) -> bool {
        let is_lower = |own: i64, other: i64| own >= 0 && (other < 0 || own < other);
        is_lower(self.ms, other.ms) || is_lower(self.bytes, other.bytes)
    }

    /// Returns a retention that keeps every record that one of the two keeps.
    #[must_use]
    pub fn longest(self, other: Self) -> Self {
        let longer = |a: i64, b: i64| if a < 0 || b < 0 { -1 } else { a.max(b) };
        Self {
            ms: longer(self.ms, other.ms),
            bytes: longer(self.bytes, other.bytes),
        }
    }
}
