//! Tests of the transaction coordinator's rules, run against the shard's public interface.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod ends;
mod harness;
mod init;
mod loading;
mod model;

mod partitions;
mod queries;
mod repeat;
mod rewinds;
mod second_generation;
mod time;
