//! A follower's state for its current leader.

use strandline_types::{BrokerId, LeaderEpoch, Offset};

/// The leader that this broker follows, if any.
#[derive(Debug, Default)]
pub(super) struct FollowedLeader {
    /// The leader and its epoch.
    pub(super) leader: Option<(BrokerId, LeaderEpoch)>,
    /// The leader's high watermark, which can be ahead of the local high watermark. The local value
    /// covers only records written here, because this replica keeps that value if it is elected.
    pub(super) committed: Offset,
    /// Whether a fetch may have reached the leader. If so, the leader can add this replica to the
    /// ISR at any time.
    pub(super) has_fetched: bool,
}
