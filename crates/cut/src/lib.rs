//! The stored cuts: their format, their chain in the bucket, and the pure decisions of writing one.
//!
//! A [`Cut`] describes the whole cluster at one moment, as a crash of all brokers could have left it. The tiered
//! records alone cannot restore a cluster: they lack the metadata, the newest records and the state of the
//! coordinators, and each partition's end is from another moment. A cut names the objects that hold the rest.
//!
//! Restores, repairs, replay brokers and `strandline rebuild` read cuts through this crate. `strandline_cut_writer`
//! takes them from the running partitions. `docs/formats/cut.md` describes the format and the protocol.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod candidates;
mod codec;
mod cut;
mod discovery;
mod error;
mod heartbeat;
pub mod invariants;
mod join;
mod kept;
mod layout;
mod liveness;
mod newest;
mod packer;
pub mod plan;
pub mod registry;
mod repack;
mod scrub;
mod store;
pub mod stored_image;
mod sweep;
#[cfg(test)]
mod tests;
mod update;
mod verify;

pub use candidates::without_drills;
pub use cut::{Content, Cut, CutLog, CutTopic, ObjectId, Piece, StoredObject};
pub use discovery::{BrokerRun, Discovered};
pub use error::CutError;
pub use heartbeat::{Heartbeat, Voters, Writer};
pub use join::{Join, Joins};
pub use kept::KeptCuts;
pub use layout::{ChainRange, Layout, LogEnd};
pub use liveness::{Liveness, LivenessCheck};
pub use newest::{Found, NewestCut};
pub use packer::Packer;
pub use store::CutStore;
pub use update::{Resume, Update};
pub use verify::{find_short_chain, verify_chains, verify_cuts};
