//! The broker, which provides the sockets and tasks that run the logic of the other crates.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod api;
mod broker;
pub mod cli;
mod clients;
mod cluster;
mod console;
mod coordinators;
mod error_codes;
mod error_names;
mod file_reads;
mod history;
mod import;
mod lag;
mod long_requests;
mod observability;
mod replication;
mod searches;
mod security;
mod server;
mod share;
#[cfg(test)]
mod tests;

pub use server::run_node;
