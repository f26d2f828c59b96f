//! The parts of a key that a manifest stores: segment names and cluster ids.

use strandline_types::{LeaderEpoch, Offset};
use uuid::Uuid;

/// The name of a segment object within its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SegmentName {
    /// First offset of the segment's range.
    pub base_offset: Offset,
    /// Epoch of the leader that uploaded it.
    pub leader_epoch: LeaderEpoch,
    /// Unique id of the upload.
    pub uuid: Uuid,
}

impl SegmentName {
    /// Returns the name relative to the partition's prefix.
    pub fn relative(&self) -> String {
        format!(
            "{:020}-{:010}-{}",
            self.base_offset, self.leader_epoch, self.uuid
        )
    }

    /// Parses a name relative to the partition's prefix. Returns `None` if it is not a segment
    /// name.
    pub fn parse(relative: &str) -> Option<Self> {
        let (base, rest) = relative.split_once('-')?;
        let (epoch, uuid) = rest.split_once('-')?;
        let name = Self {
            base_offset: base.parse().ok()?,
            leader_epoch: epoch.parse().ok()?,
            uuid: uuid.parse().ok()?,
        };
        (name.relative() == relative).then_some(name)
    }
}
