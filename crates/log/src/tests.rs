//! Crate-wide fault tests and their batch builders.

pub(crate) mod batches;
mod full_disk;
mod out_of_handles;
mod power_cut;
mod resume;
pub(crate) mod threadless;
