//! The manifest: an immutable, numbered object that describes one partition's state in the bucket.
//! A partition's manifests form a chain, in which each manifest supersedes the previous one.
//!
//! The format is described in `docs/formats/manifest.md`.

pub(crate) mod chain;
pub(crate) mod cleaning;
mod codec;
mod entry;
pub(crate) mod parts;
pub(crate) mod removal;
pub(crate) mod runs;
mod sealed;
mod summary;
mod view;
mod windows;

use std::ops::Range;

#[cfg(test)]
pub(crate) use codec::tests as tests_support;
use strandline_types::{LeaderEpoch, Offset, TopicId};
use uuid::Uuid;

pub(crate) use entry::MERGED_TAG;
pub use entry::{Encoding, SealedPointer, SegmentEntry};
pub(crate) use sealed::{SealedLists, decode_sealed, encode_sealed};
pub(crate) use summary::Summary;
pub use view::ManifestView;

use crate::segment_object::EpochStart;
use crate::wire::TaggedFields;

/// An object that was removed from the log and will be deleted after a grace period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingDelete {
    /// The name relative to the partition's prefix.
    pub relative: String,
    /// The earliest time of deletion, in ms since the Unix epoch.
    pub due_ms: i64,
}

/// An older manifest that is still in the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Superseded {
    /// Its number.
    pub number: u64,
    /// When its successor was written, ms since the Unix epoch.
    pub at_ms: i64,
}

/// The state of one partition in the bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// Position in the chain, starting at 1.
    pub number: u64,
    /// Id of the process that wrote it.
    pub writer_id: Uuid,
    /// Broker that wrote it.
    pub broker_id: i32,
    /// Epoch of the leader that wrote it. It never decreases along the chain.
    pub leader_epoch: LeaderEpoch,
    /// When it was written, ms since the Unix epoch, by the writer's clock.
    pub created_ms: i64,
    /// Cluster of the partition.
    pub cluster_id: String,
    /// Topic of the partition.
    pub topic_id: TopicId,
    /// Name of the topic, so that the bucket can be understood without its cluster.
    pub topic: String,
    /// Index of the partition.
    pub partition: i32,
    /// Whether the partition was deleted. If so, this is the last manifest.
    pub deleted: bool,
    /// First offset that readers may see. At or above the base of the first segment.
    pub log_start_offset: Offset,
    /// Start offsets of the leader epochs in the tiered range, oldest first.
    pub epochs: Vec<EpochStart>,
    /// References to sealed lists, oldest first. These are separate objects that list the older
    /// segments.
    pub sealed: Vec<SealedPointer>,
    /// The newest segments, oldest first.
    pub inline: Vec<SegmentEntry>,
    /// Objects to delete later.
    pub pending_deletes: Vec<PendingDelete>,
    /// Older manifests that have not been pruned yet.
    pub superseded: Vec<Superseded>,
    /// Minimum format version that a reader must support. It never decreases along the chain.
    pub(crate) oldest_reader: u16,
    pub(crate) tagged: TaggedFields,
}

impl Manifest {
    /// Returns the offset after the last segment, or `None` if there are no segments.
    pub fn end_offset(&self) -> Option<Offset> {
        let inline = self.inline.last().map(|entry| entry.last_offset + 1);
        inline.or_else(|| self.sealed.last().map(|list| list.last_offset + 1))
    }

    /// Returns the base offset of the first segment, or `None` if there are no segments.
    pub fn base_offset(&self) -> Option<Offset> {
        let sealed = self.sealed.first().map(|list| list.base_offset);
        sealed.or_else(|| self.inline.first().map(|entry| entry.base_offset))
    }

    /// Returns the total size of the batches in all segments.
    pub fn log_bytes(&self) -> u64 {
        let sealed = self.sealed.iter().map(|list| list.log_bytes);
        let inline = self.inline.iter().map(|entry| entry.log_bytes);
        sealed.chain(inline).fold(0, u64::saturating_add)
    }

    /// Estimates the size of the batches with these offsets. Assumes that those of a segment, or of a
    /// sealed list, have one size.
    pub(crate) fn estimate_bytes(&self, offsets: &Range<Offset>) -> u64 {
        let share = |base: Offset, last: Offset, bytes: u64| {
            let within = offsets
                .end
                .min(last + 1)
                .saturating_sub(offsets.start.max(base));
            (bytes as f64 * within.max(0) as f64 / (last + 1 - base) as f64) as u64
        };
        let sealed = self.sealed.iter();
        let sealed = sealed.map(|list| share(list.base_offset, list.last_offset, list.log_bytes));
        let inline = self.inline.iter();
        let inline =
            inline.map(|entry| share(entry.base_offset, entry.last_offset, entry.log_bytes));
        sealed.chain(inline).fold(0, u64::saturating_add)
    }

    /// Returns the number of segments.
    pub fn segment_count(&self) -> u64 {
        let sealed: u64 = self.sealed.iter().map(|list| u64::from(list.live())).sum();
        sealed + self.inline.len() as u64
    }
}
