//! The kinds of timers in the group coordinator.
//!
//! Rules: G-3, G-5, G-32, G-41, G-60.

use std::sync::Arc;

/// All deadlines of a shard.
pub(crate) type Timers = strandline_coordinator::Timers<TimerKey>;

/// Identifies a timer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKey {
    /// End of the join phase of a group.
    Join(Arc<str>),
    /// Deadline for the members of a group to send SyncGroup.
    Sync(Arc<str>),
    /// Session timeout of a member, or expiry of a pending member id.
    Member(Arc<str>, Arc<str>),
    /// Deadline for a member of a consumer group to revoke partitions, join or sync (N-25).
    Step(Arc<str>, Arc<str>),
    /// The next attempt to store a consumer group or a share group.
    Rewrite(Arc<str>),
    /// End of the pause after a failed order of a share group.
    Action(Arc<str>),
    /// The next attempt to store the starts of added partitions.
    Growth,
    /// Next scan for expired offsets.
    OffsetExpiry,
}
