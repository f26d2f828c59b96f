//! Helpers shared by the tests of the records crate.

pub(crate) mod batches;
