//! Compacts the logs on the disks, and the chains in the bucket.

pub(crate) mod cleaner_metrics;
pub(crate) mod in_bucket;
pub(crate) mod log_cleaner;
