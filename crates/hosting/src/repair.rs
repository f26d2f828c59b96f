//! Repairs damaged files and objects from their intact copies. Rules: H-14, H-15.
//!
//! A reader or a writer that meets damage tells `suspicion.rs`. The repair (`repairs.rs`) then confirms it, and tries all copies:
//!
//! | damage | copies | file |
//! |---|---|---|
//! | in an open log | the other replicas, the newest cut, the chain | `log_repair/disk.rs` |
//! | in a log that cannot be loaded | the newest cut, the chain | `log_repair/startup.rs` |
//! | in the bucket | the leader's memory, its copy of the chain, any replica's log | `bucket.rs` |
//!
//! `scrub.rs` looks for damage in the bucket that no reader has met.

mod bucket;
pub mod bucket_survey;
mod findings;
pub(crate) mod peer_requests;
pub(crate) mod repairs;
pub mod scrub;
mod scrub_file;

pub use findings::{Findings, findings};
