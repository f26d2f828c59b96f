//! The replication protocol as pure logic, without I/O or a clock.
//!
//! There are three roles:
//!
//! - The **controller** chooses the leader and the ISR ([`PartitionState`]).
//! - The **leader** advances the high watermark and proposes ISR changes ([`LeaderState`]).
//! - A **follower** finds where its log diverges from the leader's ([`truncation_offset`]).
//!
//! They maintain one invariant: **a replica that can be elected has every committed record**.
//!
//! - A record is committed once every in-sync replica has written it.
//! - If a replica leaves the ISR and too few replicas remain in sync, that replica stays *eligible*
//!   for election (KIP-966). Nothing is committed while any replica is eligible.
//! - A replica that may have lost records is neither in sync nor eligible until it catches up.
//!
//! `crates/simulation` runs the three roles together and injects faults.

mod follower;
mod leader;
mod partition;

pub use follower::{
    CleanedCopy, EpochPosition, Resumption, may_append, resume_compacted, should_skip_tiered,
    truncation_offset,
};
pub use leader::{IsrProposal, LeaderContext, LeaderState, ReplicaFetch, must_confirm_leadership};
pub use partition::{AlterError, CancelError, Fitness, LogEnd, PartitionState, Reassignment};
