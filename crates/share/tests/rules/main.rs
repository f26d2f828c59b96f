//! The rules of delivery and of stored state, and random histories of both.
#![cfg(test)]

mod coordinator;
mod delivery;
mod simulation;
mod support;
