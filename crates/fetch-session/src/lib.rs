//! Incremental fetch sessions (KIP-227), and the watches that tell a fetch which partitions have changed.
//!
//! A fetch reads only the *active* partitions of its session, so it costs what has changed. This crate
//! does no I/O, and takes the time as a parameter. Rules: F-40 … F-49.

mod active;
mod cache;
mod context;
mod partitions;
mod rotation;
mod session;
#[cfg(test)]
mod tests;
mod watch;

pub use cache::FetchSessions;
pub use context::FetchContext;
pub use partitions::{ActivePartition, PartitionFetch, PartitionKey, PartitionOutcome, Reported};
pub use rotation::Rotation;
pub use session::{ReadView, SessionError, SessionRequest};
pub use watch::{Change, Interest, Token, Watch, Watchers};
