//! The replicated metadata log and its state machine. This is the only module that uses openraft.

mod encoding;
mod eraser;
mod failover;
mod former_credentials;
mod log_store;
mod messages;
mod network;
mod node;
mod pull;
mod receiver;
mod recover;
mod snapshot;
mod stall;
mod state;
mod state_machine;
mod types;
mod voters;
mod wal;

pub(crate) use eraser::{Eraser, LiveFiles};
#[cfg(feature = "testing")]
pub(crate) use messages::{decode_reply, decode_request, encode_reply, encode_request};
pub(crate) use node::{Leadership, RaftNode, RaftNodeOptions};
pub(crate) use pull::{ImageStore, KnownLeader, PULL_WAIT, apply_pull_response, pull_request};
pub(crate) use receiver::refuse;
pub use recover::Recovered;
pub(crate) use recover::{begin_with, recover};
pub use state::{QuorumState, QuorumVoter};
pub(crate) use state_machine::Published;
pub(crate) use voters::LostEntries;
