//! The runs of a partition's index. `partition/runs.rs` publishes and searches them.
//!
//! A run has the sorted hashes of one range of offsets, each with the number of a slice of that range.
//! It can only exclude offsets, so a reader that cannot use it scans them. See `docs/formats/index-run.md`.
//!
//! 1. [`builder`] collects hashes in memory, and [`plan`] chooses the runs that the new one absorbs.
//! 2. [`merge`] joins their entries, and [`writer`] encodes them as the [`page`]s of an [`object`].
//! 3. [`lookup`] finds [`terms`] in one run, and [`lookups`] shares its result, which narrows the [`candidates`].

pub(crate) mod builder;
pub(crate) mod candidates;
pub(crate) mod lookup;
pub(crate) mod lookups;
pub(crate) mod merge;
pub(crate) mod object;
pub(crate) mod page;
pub(crate) mod plan;
pub(crate) mod reader;
pub(crate) mod terms;
pub(crate) mod writer;
