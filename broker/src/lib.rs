//! The broker, which provides the sockets and tasks that run the logic of the other crates.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod api;
mod authorization;
mod auto_create;
mod balancer;
mod broker;
pub mod cli;
mod configs;
mod coordinators;
mod departures;
mod error_codes;
mod export;
mod fetch_session;
mod first_unread;
mod followed;
mod followers;
mod gauges;
mod group_tracking;
mod health;
mod heartbeat;
mod housekeeping;
mod http;
mod leader_balance;
mod metrics;
mod peers;
mod quotas;
mod rotation;
mod scrape;
mod server;
mod settings;
#[cfg(test)]
mod tests;
