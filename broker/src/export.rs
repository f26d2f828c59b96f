//! Exports the recovery catalogue; see `docs/formats/recovery-catalogue.md`.
//!
//! The live broker with the lowest id is the exporter. It takes each cut together with all brokers.

mod capture;
mod exporter;
pub(crate) mod messages;
mod metrics;
mod participant;
mod schedule;

pub(crate) use participant::Participant;
pub(crate) use schedule::{run, was_rebuilt};
