//! The record of the cluster's newest heartbeat and cut in the bucket. Rules: H-6.

use serde::{Deserialize, Serialize};

/// Tells a starting node what the bucket should hold.
///
/// A heartbeat's number is committed before the heartbeat is written, so a higher number in the bucket proves
/// that the metadata is a copy. A cut is recorded after it is written, so a bucket without it is stale.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CutRecord {
    /// The highest number that a heartbeat may have.
    pub heartbeat: u64,
    /// The newest cut, if the cluster has reported one.
    pub cut: Option<KnownCut>,
}

/// Identifies a cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCut {
    /// Its number.
    pub number: u64,
    /// When it was taken, in ms since the Unix epoch. Two copies of a bucket can use the same number.
    pub taken_ms: i64,
}
