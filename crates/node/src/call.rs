//! The calls that commands and brokers send to a broker; see `docs/formats/broker-requests.md`.

pub mod commands;
pub mod form;
pub mod old_forms;
mod payload;
mod refusal;
mod typed;

pub use payload::{Payload, Raw, UserRequest};
pub use refusal::{Refusal, unavailable};
pub use typed::Call;
