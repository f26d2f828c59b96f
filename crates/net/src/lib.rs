//! The network layer: listeners, client connections, shared request memory, and the inter-broker
//! client.
//!
//! This crate handles frames and headers. A [`Service`] interprets the requests. **Order**: a
//! connection sends its responses in request order (W-5). **Cancellation**: closing a connection
//! drops its requests, but appended records stay in the log.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod admission;
mod bind;
mod client;
mod client_timeouts;
mod connection;
mod connection_count;
mod connection_rates;
mod encrypted;
mod greeting;
mod handshake;
pub mod identity_provider;
mod key_sets;
mod listener;
mod login;
mod metrics;
mod muting;
mod network;
mod open_listeners;
mod open_logins;
mod placement;
pub mod proxy_protocol;
mod readiness;
mod request_memory;
mod response;
pub mod sasl;
mod sasl_requests;
mod service;
pub mod tls;
mod transport;
mod writer;
mod writer_pace;

pub use bind::bind;
pub use client::{BrokerClient, CallError, ClientLogin, Proof, TokenLogin};
pub use greeting::{Greeting, RefusalCause, RefusedClient, software_in};
pub use key_sets::{KeySetState, KeySets};
pub use metrics::NetworkMetrics;
pub use network::{Network, Security};
pub use open_listeners::{BoundListener, OpenListeners};
pub use placement::{LoopCapacity, Place, Placement};
pub use request_memory::{FREE_BYTES, RequestMemory, Share};
pub use response::{FileRange, Outcome, Part};
pub use service::{ClientConnection, ConnectionTask, Service, Slot};
