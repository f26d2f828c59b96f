//! Where a partition's records are in its two tiers, and what is due. Nothing here uploads.

pub(crate) mod demand;
pub(crate) mod entry;
pub(crate) mod gaps;
pub mod lag;
pub(crate) mod lineage;
pub mod local_retention;
pub mod lowered_retention;
pub(crate) mod snapshot;
