//! The Kafka client of the commands, the console and the import.
//!
//! Code that reads offsets, records or groups takes any [`Client`]. A [`Router`] is the client of a
//! remote cluster. The console has no sockets, so it provides its own routes and executes the requests.
//!
//! To use a new API, give its response a schema in `crates/wire/src/bounds/messages.rs`, and check its
//! range in [`versions`].
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

pub mod acls;
pub mod advice;
mod assignors;
pub mod calls;
pub mod catch_up;
mod client;
pub mod comparison;
pub mod configs;
pub mod cursor;
mod error;
pub mod group_offsets;
pub mod groups;
mod link;
mod login;
pub mod membership;
pub mod new_names;
pub mod open_access;
pub mod partitioner;
pub mod partitions;
pub mod quotas;
pub mod rewinds;
mod router;
mod routes;
pub mod session;
pub mod slow_reads;
pub mod topics;
mod transport;
pub mod users;
pub mod versions;

pub use client::{Client, Message, Pending, RequestMode, Retry, To, string};
pub use error::{Error, Result, check, incomplete, only, worst};
pub use login::login_of;
pub use router::{Router, Settings, features_request, metadata_request};
pub use transport::{Sockets, Transport};
