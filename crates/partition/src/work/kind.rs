//! The kinds of background work, and how each reacts to failures. Rules: S-5.

use std::time::Duration;

use strandline_types::{BackoffOptions, TopicId};

/// Identifies a partition. A recreated topic has different keys.
pub type Key = (TopicId, i32);

/// A kind of background work. A partition has at most one job of each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A turn of uploads and deletions; see `tiering/plan.rs`.
    Tiering,
    /// The listing for a sweep, which can take minutes.
    Listing,
    /// A round of compaction in the bucket.
    Compaction,
    /// A step of a table.
    Table,
    /// The search for the records that a lowered retention hides.
    Hiding,
    /// The replacement of a follower's log. Leaders do not run it.
    Restart,
    /// The partition's part of a cut. The cut coordinator starts it, so it has no lane.
    Cut,
    /// The repair of a damaged file or object. Followers run it too.
    Repair,
    /// The check of one object in the bucket.
    Scrub,
    /// The renewal of the local copy of a compacted chain. Followers run it too.
    Copy,
    /// A step of a partition's search index.
    Index,
}

impl Kind {
    /// All kinds, in the order of their numbers.
    pub const ALL: [Self; 11] = [
        Self::Tiering,
        Self::Listing,
        Self::Compaction,
        Self::Table,
        Self::Hiding,
        Self::Restart,
        Self::Cut,
        Self::Repair,
        Self::Scrub,
        Self::Copy,
        Self::Index,
    ];

    /// Returns the name in log lines and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tiering => "tiering",
            Self::Listing => "listing",
            Self::Compaction => "compaction",
            Self::Table => "table",
            Self::Hiding => "hiding",
            Self::Restart => "restart",
            Self::Cut => "export",
            Self::Repair => "repair",
            Self::Scrub => "scrub",
            Self::Copy => "copy",
            Self::Index => "index",
        }
    }

    /// Returns `true` if the operator should learn of the failure with this number, counted from 1.
    pub fn must_warn(self, attempts: u32) -> bool {
        // Retention, a new leader or the topic's deletion can make one job fail. The other kinds rule that out.
        attempts.is_power_of_two()
            && (attempts > 1 || matches!(self, Self::Tiering | Self::Restart))
    }

    /// Returns the pause after that failure, in ms. It doubles with each, and `random` varies it by 20 %.
    pub(super) fn backoff_ms(self, attempts: u32, is_permanent: bool, random: u32) -> i64 {
        let (first_ms, max_ms) = match self {
            Self::Index if is_permanent => (1000, 600_000),
            Self::Tiering | Self::Listing | Self::Hiding | Self::Cut | Self::Index => (500, 30_000),
            // Each attempt downloads the whole chain.
            Self::Compaction if is_permanent => (1000, 3_600_000),
            Self::Compaction => (1000, 60_000),
            Self::Repair if is_permanent => (1000, 60_000),
            Self::Repair | Self::Copy => (500, 10_000),
            Self::Scrub => (10_000, 3_600_000),
            Self::Table => (200, 30_000),
            // The partition lacks a replica in the meantime.
            Self::Restart => (500, 5000),
        };
        let options = BackoffOptions {
            base: Duration::from_millis(first_ms),
            max: Duration::from_millis(max_ms),
            jitter: 0.2,
        };
        let delay = options.jittered_delay(attempts, f64::from(random % 401) / 400.0);
        delay.as_millis() as i64
    }

    /// Returns the wait after which a queued job goes first, so that old backlogs cannot block it for long.
    pub(super) fn max_wait_ms(self) -> i64 {
        match self {
            // The rank of a round rises by itself once its deadline has passed.
            Self::Compaction => i64::MAX,
            _ => 60_000,
        }
    }
}
