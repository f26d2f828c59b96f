//! The rules of a partition's background work. `crates/hosting/src/work/scheduler.rs` runs them.
//!
//! Each [`Kind`] of work has a [`Lane`], which says whose job starts next. A role remembers its
//! failures in its [`Jobs`]. [`Pressures`] has all that the rules know about the whole broker.
//!
//! All `now_ms` parameters are monotonic times.

mod cuts;
mod jobs;
mod kind;
mod lane;
mod pressures;
mod uploads;

pub use cuts::{CutWait, Saved, busy_bytes};
pub use jobs::{Failure, Jobs, Memory};
pub use kind::{Key, Kind};
pub use lane::{Lane, Need, Outcome, Room, scan_pause};
pub use pressures::{Pressures, Store};
pub use uploads::{LoadTotals, Uploads};
