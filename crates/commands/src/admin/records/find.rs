//! The selectors of `consume` and `topics copy`.

pub(super) mod filter;
pub(super) mod key_schema;
pub(super) mod options;
pub(super) mod scans;
