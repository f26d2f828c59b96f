//! Takes cuts of a running cluster. `strandline_cut` says what a cut is, and has its format.
//!
//! The partitions of a cut have different leaders, but must show one moment. So one broker, the *cut coordinator*,
//! leads all others through the steps of [`messages`]. It is the healthiest live broker with the lowest id. On each
//! broker, a [`Participant`] captures the led partitions, and uploads the records that the bucket lacks.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

pub mod bucket_id;
mod coordinator;
pub mod messages;
mod metrics;
mod participant;
mod unprotected;

pub use coordinator::final_cut::take_final_cut;
pub use coordinator::schedule::{run, was_rebuilt};
#[cfg(feature = "testing")]
pub use coordinator::testing;
pub use coordinator::{heartbeats, tails};
pub use participant::Participant;
pub use unprotected::{Exposure, Unprotected, unprotected_topics};
