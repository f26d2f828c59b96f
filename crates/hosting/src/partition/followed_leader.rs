//! A follower's state for its current leader.

use strandline_types::{BrokerId, LeaderEpoch, Offset};

/// The leader that this broker follows, if any.
#[derive(Debug, Default)]
pub(super) struct FollowedLeader {
    /// The leader and its epoch.
    pub(super) leader: Option<(BrokerId, LeaderEpoch)>,
    /// The leader's high watermark. The local high watermark is capped at the written end offset,
    /// because a newly elected leader starts from it.
    pub(super) committed: Offset,
    /// Whether a fetch may have reached the leader. If so, the leader can add this replica to the
    /// ISR at any time.
    pub(super) has_fetched: bool,
}
