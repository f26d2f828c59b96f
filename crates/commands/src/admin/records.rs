//! The commands that write and read records.

mod accumulator;
pub(super) mod consume;
mod decoder;
pub(super) mod dump;
mod fetcher;
mod input;
mod last;
mod printer;
pub(super) mod produce;
