//! Simulates the controller, leader and followers of one partition under random faults.
//!
//! The roles, the replication rules, the lanes of background work, and the decisions of tiering and of
//! the cuts are the broker's own code. Most runs have the default settings, and last for weeks.
//!
//! Messages are lost, delayed and duplicated. Processes are paused and killed, machines lose power,
//! disks are replaced, and requests fail during startup. Each seed produces a deterministic run.
//!
//! [`ShortSegments`] simulates many partitions of one broker, which share its budget of requests.
//!
//! Only tests use this crate. Its own test checks the replication invariants. The log crate replays
//! each replica's [`DiskEvent`]s on a real log. The other simulators use only [`for_each_seed`].
#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    clippy::panic,
    reason = "a simulation fails by panicking"
)]

mod broker;
mod bucket;
mod checker;
mod controller;
mod cuts;
mod disk;
mod events;
mod random;
mod seeds;
mod settings;
mod short_segments;
mod tiering;
mod work;
mod world;

pub use events::{DiskEvent, Entry, StartFault};
pub use random::Random;
pub use seeds::{for_each_seed, from_environment};
pub use settings::default_settings;
pub use short_segments::ShortSegments;
pub use world::World;
