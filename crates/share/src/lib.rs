//! The delivery of records to share groups (KIP-932), without I/O.
//!
//! - A [`SharePartition`] runs on a partition's leader. It locks records for members, and applies
//!   their acknowledgements.
//! - A [`StateShard`] runs on the leader of a partition of `__share_group_state`. It stores each
//!   share partition's [`Progress`], and fences earlier leaders.
//! - [`Sessions`] has the partitions that each member fetches from one broker.
//!
//! The group coordinator has the members and their assignments.

mod partition;
mod progress;
mod sessions;
mod skipped;
mod spans;
mod state;

pub use partition::acknowledgement::{AcknowledgeError, Acknowledgements, Verdict};
pub use partition::demand::{Acquired, Demand, Extent};
pub use partition::record::Limits;
pub use partition::{Acquisition, DeadLetters, SharePartition, Tally, Ticket};
pub use progress::{Mark, Progress};
pub use sessions::{
    CLOSE_EPOCH, Member, OPEN_EPOCH, PartitionId, SessionError, SessionView, Sessions,
};
pub use state::messages::{
    Lease, Loaded, Save, ShareKey, StateError, StateReply, StateRequest, StateSummary,
};
pub use state::shard::{StateLoader, StateShard};
