//! The I/O of tiering. `crates/partition/src/tiering/plan.rs` makes the decisions.
//!
//! The [`scheduler`] gives partitions their turns. A [`TierTurn`] repeatedly takes a snapshot, asks
//! for the next step, and runs it.

pub mod bucket_survey;
pub(crate) mod compaction;
pub(crate) mod demand;
pub mod disk_watermark;
pub(crate) mod entry;
pub(crate) mod gaps;
pub mod lag;
pub mod leaving;
pub(crate) mod lineage;
pub mod local_retention;
pub mod outage;
pub(crate) mod pace;
pub(crate) mod relief;
pub mod scheduler;
mod setbacks;
pub(crate) mod snapshot;
mod turn;
mod upload;

pub use snapshot::is_due;
pub use turn::{TierTurn, take_one_turn};
