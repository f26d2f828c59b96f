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
    /// Returns the name at the end of a key, if that is the key of a segment object.
    pub fn of_key(key: &str) -> Option<Self> {
        Self::parse(key.rsplit('/').next()?)
    }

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

/// Returns a number that stands for an object's relative name and its size in a listing.
pub(crate) fn fingerprint(relative: &str, bytes: u64) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(relative.as_bytes()), &bytes.to_be_bytes())
}
