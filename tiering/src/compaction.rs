//! The parts of a round of compaction in the bucket. `partition/compactor.rs` runs the round.
//!
//! 1. [`plan`] says whether a round is due, and where it ends.
//! 2. [`scan`] passes all keys to [`newest`], which marks the overwritten records in [`dead`].
//! 3. [`filter`] removes records, and [`piece`] collects the others for new objects.
//! 4. [`audit`] checks the result before each commit.

pub(crate) mod aborts;
pub(crate) mod audit;
pub(crate) mod dead;
pub(crate) mod download;
pub(crate) mod filter;
pub(crate) mod new_segment;
pub(crate) mod newest;
pub(crate) mod options;
pub(crate) mod plan;
pub(crate) mod prefetch;
pub(crate) mod scan;
mod scratch;
