//! The rules of delivery and of stored state, and random histories of both.

mod coordinator;
mod delivery;
mod simulation;
mod support;
