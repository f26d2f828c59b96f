//! The I/O of tiering. `crates/partition/src/tiering/plan.rs` makes the decisions.
//!
//! `turns.rs` gives partitions their turns. A [`TierTurn`] repeatedly takes a snapshot, asks
//! for the next step, and runs it.

mod ahead;
pub(crate) mod copying;
pub mod deletion;
pub(crate) mod disk_pressure;
pub mod disk_watermark;
pub mod fencing;
mod grants;
pub mod leaving;
pub(crate) mod listing;
pub mod outage;
mod step_failures;
mod turn;
pub(crate) mod turns;
pub(crate) mod upload;

pub use crate::tier_state::demand::is_stuck;
pub use crate::tier_state::snapshot::is_due;
pub use strandline_partition::tiering::budget::Consequences;
pub use turn::{TierTurn, take_one_turn};
pub use turns::Turns;
