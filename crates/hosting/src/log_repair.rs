//! Repairs a local log from the other copies of its records. Rules: H-14.
//!
//! It is apart from `repair`, because an upload that meets damage repairs its log at once.

pub(crate) mod disk;
mod in_bucket;
pub(crate) mod startup;
