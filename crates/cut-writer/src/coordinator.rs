//! The cut coordinator's part: it schedules the cuts, leads the brokers through each, commits it, and sweeps old ones.

mod capture;
mod commit;
pub(crate) mod final_cut;
pub mod heartbeats;
mod next_cut;
pub(crate) mod schedule;
mod sweeper;
pub mod tails;
#[cfg(feature = "testing")]
pub mod testing;
#[cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "only `testing` exports it")
)]
mod upkeep;
