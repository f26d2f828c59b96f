//! What a follower knows of the leader of its partition.

use strandline_types::{BrokerId, LeaderEpoch, Offset};

/// The leader that this broker follows, if any.
#[derive(Debug, Default)]
pub(super) struct FollowedLeader {
    /// With the epoch of its leadership.
    pub(super) leader: Option<(BrokerId, LeaderEpoch)>,
    /// Everything below is committed, as the leader said. The high watermark here stays within the written part of the
    /// local log, because a newly elected leader starts from it.
    pub(super) committed: Offset,
    /// The leader may know where the log here ends, and may add this replica to the ISR at any time.
    pub(super) has_fetched: bool,
}
