//! Tests of the group coordinator's rules, run against a shard with a simulated log.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod commit;
mod groups;
mod harness;
mod join;
mod late;
mod leave;
mod loading;
mod model;
mod offsets;
mod rebalance;
mod repeat;
mod static_members;
mod sync;
mod transactions;
