//! The commands that write and read records.

mod accumulator;
pub(super) mod consume;
mod decoder;
mod fetcher;
mod input;
mod partitioner;
mod printer;
pub(super) mod produce;
