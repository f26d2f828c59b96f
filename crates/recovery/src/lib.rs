//! The recovery catalogue: everything beside the tiered records that a rebuild of the cluster needs.
//!
//! The catalogue is a chain of [`Cut`]s. A cut describes the whole cluster at one moment. It names
//! an object with the metadata, and the objects with the records that are not tiered. This crate
//! treats both as opaque bytes. `docs/formats/recovery-catalogue.md` describes the format and the
//! protocol.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod candidates;
mod catalogue;
mod codec;
mod cut;
mod discovery;
mod error;
pub mod export;
mod heartbeat;
pub mod invariants;
mod join;
mod kept;
mod layout;
mod liveness;
mod packer;
pub mod registry;
mod repack;
mod scrub;
mod sweep;
#[cfg(test)]
mod tests;
mod update;
mod verify;

pub use candidates::without_drills;
pub use catalogue::Catalogue;
pub use cut::{Content, Cut, ExportedLog, ExportedTopic, ObjectId, Piece, StoredObject};
pub use discovery::{BrokerRun, Discovered};
pub use error::RecoveryError;
pub use heartbeat::{Heartbeat, Voters, Writer};
pub use join::{Join, Joins};
pub use kept::KeptCuts;
pub use layout::{ChainRange, Layout, LogEnd};
pub use liveness::{Liveness, LivenessCheck};
pub use packer::Packer;
pub use update::{Resume, Update};
pub use verify::{find_short_chain, verify_catalogues, verify_chains};
