//! The state of a partition on one broker, and its decisions, without I/O or a clock.
//!
//! - `role.rs` says which broker leads, and what ends when that changes ([`Replica`]).
//! - `tiering/plan.rs` says why a range is uploaded or deleted now ([`tiering::next_step`]).
//! - `work/lane.rs` says whose background job starts next ([`work::Lane`]).
//!
//! `crates/hosting` runs this code with real logs and buckets, and `crates/simulation` with
//! simulated ones.

mod damage;
mod grace;
mod members;
mod periodic;
pub mod repair;
mod role;
mod storage;
pub mod tiering;
mod waiters;
pub mod work;

pub use damage::Damage;
pub use grace::{GraceExceptions, Lowering};
pub use members::{Assignment, Members};
pub use periodic::{Now, Periodic};
pub use role::{Ended, Following, Replica, Role, StopReason, Term};
pub use storage::{ChainHandle, ReplicaLog, Violation};
pub use waiters::{Goal, Waiters};
