//! Shared fixtures and crate-wide tests of the metadata crate.

pub(crate) mod fixtures;
mod repeat;
