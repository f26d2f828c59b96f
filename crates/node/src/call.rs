//! The calls that commands and brokers send to a broker; see `docs/formats/broker-requests.md`.

pub mod adapter;
pub mod commands;
mod refusal;
mod typed;

pub use refusal::{Refusal, unavailable};
pub use typed::{Call, RequestOf, ResponseOf};
