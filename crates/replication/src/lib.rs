//! Who has which records: the decisions of replication, without I/O and without a clock.
//!
//! Three parties decide, each with what it knows:
//!
//! - the **controller** says who leads and who is in sync ([`PartitionState`]);
//! - the **leader** says what is committed, and asks the controller to change who is in sync ([`LeaderState`]);
//! - a **follower** says where its log and the leader's part ways ([`truncation_offset`]).
//!
//! One rule holds them together. **A replica that may be elected has every committed record**:
//!
//! - a record is committed once every replica in sync has written it;
//! - a replica that leaves the ISR while too few stay is *eligible* from then on, and until it is no longer, nothing is
//!   committed;
//! - a replica that may have lost records is neither, until it has caught up again.
//!
//! `tests/simulation` runs the three together, with everything that can go wrong between them.

mod follower;
mod leader;
mod partition;
mod quota;

pub use follower::{EpochPosition, may_take, should_skip_tiered, truncation_offset};
pub use leader::{IsrProposal, LeaderState, ReplicaFetch, Surroundings};
pub use partition::{AlterError, CancelError, LogEnd, PartitionState, Reassignment};
pub use quota::CopyQuota;
