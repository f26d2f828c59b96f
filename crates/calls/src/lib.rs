//! What Strandline adds to Kafka's protocol; see `docs/formats/broker-requests.md`.
//!
//! A *call* is a typed request for an operation that Kafka lacks, such as `undelete`. It travels in the tagged
//! fields of a Kafka request, so it needs no listener, login or permissions of its own. [`search`], [`skips`] and
//! [`users`] are tagged fields that extend Kafka's own requests.

pub mod commands;
pub mod form;
pub mod history;
pub mod import;
pub mod index;
pub mod old_forms;
mod payload;
mod refusal;
pub mod search;
pub mod skips;
pub mod tables;
mod typed;
pub mod users;

pub use payload::{Payload, Raw, UserRequest};
pub use refusal::{Refusal, unavailable};
pub use typed::Call;
