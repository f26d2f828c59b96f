//! Reads the records of one partition from its chain and from the cut.

mod extent;
mod loader;
mod lookup;
mod outline;
pub(crate) mod partition;
pub(crate) mod pieces;
mod tail;
#[cfg(test)]
mod tests;
pub(crate) mod view;
