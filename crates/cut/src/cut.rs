//! A cut: the state of the whole cluster at one moment. This module does no I/O.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strandline_types::{LeaderEpoch, Offset, Retention, TopicId, TopicName};
use uuid::Uuid;

/// The name of an object. Names are never reused.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize,
)]
pub struct ObjectId {
    /// The only cut that may name the object first.
    pub cut: u64,
    /// Distinguishes the objects of one cut.
    pub random: u64,
}

/// An object with metadata or record batches.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredObject {
    /// Its name.
    pub id: ObjectId,
    /// Its size.
    pub bytes: u64,
    /// CRC-32C of its content.
    pub crc: u32,
    /// When it was written, in ms since the Unix epoch. 0 marks it for erasure.
    pub created_ms: i64,
}

/// Consecutive whole batches of one partition, in one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// The object.
    pub object: ObjectId,
    /// Where the batches begin in the object.
    pub position: u64,
    /// Their size.
    pub bytes: u64,
    /// First offset of the range. In a compacted log, the first batch may begin later.
    pub base_offset: Offset,
    /// Offset after the last batch.
    pub next_offset: Offset,
}

/// Which records of a partition a cut holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Content {
    /// None, because the topic is neither tiered nor compacted.
    #[default]
    Nothing,
    /// The whole log.
    Compacted,
    /// The records after the tiered end.
    Untiered,
    /// None. The partition has a chain, and its un-tiered records are not saved.
    OnlyTiered,
}

impl Content {
    /// Returns `true` if the partition's older records are in a manifest chain.
    pub fn is_tiered(self) -> bool {
        matches!(self, Self::Untiered | Self::OnlyTiered)
    }

    /// Returns `true` if the partition's new records are saved.
    pub fn has_records(self) -> bool {
        matches!(self, Self::Compacted | Self::Untiered)
    }
}

impl Piece {
    /// Returns the offsets of its range.
    pub fn offsets(&self) -> Range<Offset> {
        self.base_offset..self.next_offset
    }
}

/// One partition in a cut.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutLog {
    /// Which records the pieces hold.
    pub content: Content,
    /// The log start offset.
    pub log_start_offset: Offset,
    /// The offset after the tiered records, or 0.
    pub tiered_end: Offset,
    /// The high watermark.
    pub end_offset: Offset,
    /// The leader epoch of the last record in the pieces.
    pub last_epoch: LeaderEpoch,
    /// Set if this partition could not be saved: the time of the last cut that has all its records.
    pub stale_since_ms: Option<i64>,
    /// The records, oldest first.
    pub pieces: Vec<Piece>,
    /// The leader epoch in which the records were saved, and so known to be committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_epoch: Option<LeaderEpoch>,
    /// Whether the topic is deleted, and no broker has more of its records.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// Set if the topic is deleted: all records that were acknowledged before this time are in the bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complete_ms: Option<i64>,
}

impl CutLog {
    /// Adds a piece. Joins it with the previous piece if they are adjacent in one object.
    pub fn push(&mut self, piece: Piece) {
        match self.pieces.last_mut() {
            Some(last)
                if last.object == piece.object
                    && last.position + last.bytes == piece.position
                    && last.next_offset == piece.base_offset =>
            {
                last.bytes += piece.bytes;
                last.next_offset = piece.next_offset;
            }
            _ => self.pieces.push(piece),
        }
    }

    /// Returns the first offset that is neither deleted nor tiered.
    pub(crate) fn first_needed(&self) -> Offset {
        self.log_start_offset.max(self.tiered_end)
    }

    /// Returns `true` if records before the saved ones were in neither tier at the cut.
    pub fn has_hole(&self) -> bool {
        let first_saved = self
            .pieces
            .first()
            .map_or(self.end_offset, |piece| piece.base_offset);
        self.content == Content::Untiered
            && self.stale_since_ms.is_none()
            && first_saved > self.first_needed()
    }

    /// Returns `true` if it is final for a deletion in this leader epoch.
    pub fn is_final_in(&self, epoch: LeaderEpoch) -> bool {
        self.is_final && self.leader_epoch == Some(epoch)
    }

    /// Returns `true` if a piece is in one of `objects`.
    pub fn uses(&self, objects: &HashSet<ObjectId>) -> bool {
        !objects.is_empty()
            && self
                .pieces
                .iter()
                .any(|piece| objects.contains(&piece.object))
    }

    /// Returns the size of the pieces.
    pub fn bytes(&self) -> u64 {
        self.pieces.iter().map(|piece| piece.bytes).sum()
    }
}

/// One topic in a cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CutTopic {
    /// Its name.
    pub name: TopicName,
    /// Its partitions, by index.
    pub partitions: Vec<CutLog>,
}

/// The state of the whole cluster at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cut {
    /// Position in the chain, starting at 1.
    pub number: u64,
    /// The bucket id of the cluster that may continue the chain.
    pub bucket_id: Uuid,
    /// Everything that was acknowledged before this time is in the cut. In ms since the Unix epoch.
    pub taken_ms: i64,
    /// How many rebuilds have started from this state.
    pub rebuilds: u32,
    /// The cut coordinator's default retention, which is not part of the metadata.
    pub retention: Retention,
    /// The offset of the metadata image in its log.
    pub metadata_offset: i64,
    /// The metadata image.
    pub metadata: StoredObject,
    /// The objects of the pieces.
    pub objects: BTreeMap<ObjectId, StoredObject>,
    /// The topics.
    pub topics: BTreeMap<TopicId, CutTopic>,
}

impl Cut {
    /// Returns a partition.
    pub fn log(&self, topic_id: TopicId, index: i32) -> Option<&CutLog> {
        let topic = self.topics.get(&topic_id)?;
        topic.partitions.get(usize::try_from(index).ok()?)
    }

    /// Returns the time of the partition with the oldest state, if one could not be saved.
    pub fn stale_since_ms(&self) -> Option<i64> {
        self.logs().filter_map(|log| log.stale_since_ms).min()
    }

    /// Returns `true` if a partition is stale that was not stale in `previous`.
    pub fn has_new_stale_partition(&self, previous: &Self) -> bool {
        let is_stale = |log: &CutLog| log.stale_since_ms.is_some();
        self.topics.iter().any(|(id, topic)| {
            let mut partitions = (0..).zip(&topic.partitions);
            partitions.any(|(index, log)| {
                is_stale(log) && !previous.log(*id, index).is_some_and(is_stale)
            })
        })
    }

    /// Removes the objects that no piece uses.
    pub fn drop_unused_objects(&mut self) {
        let used = self.used_bytes();
        self.objects.retain(|id, _| used.contains_key(id));
    }

    /// Makes the next repacking replace these objects, because their unused bytes must be erased.
    pub fn mark_for_erasure(&mut self, objects: &HashSet<ObjectId>) {
        let marked = self
            .objects
            .values_mut()
            .filter(|object| objects.contains(&object.id));
        marked.for_each(|object| object.created_ms = 0);
    }

    /// Returns `true` if a marked object has not been replaced yet.
    pub fn awaits_erasure(&self) -> bool {
        self.objects.values().any(|object| object.created_ms == 0)
    }

    /// Marks the partitions that use a lost object as stale. Their pieces stay until a leader has
    /// replaced them, because the object may return (H-11).
    pub fn mark_stale(&mut self, lost: &HashSet<ObjectId>) {
        let taken_ms = self.taken_ms;
        for log in self.logs_mut().filter(|log| log.uses(lost)) {
            log.stale_since_ms.get_or_insert(taken_ms);
        }
    }

    /// Returns the metadata's object and the objects of the pieces.
    pub fn all_objects(&self) -> impl Iterator<Item = &StoredObject> {
        std::iter::once(&self.metadata).chain(self.objects.values())
    }

    pub(crate) fn used_bytes(&self) -> HashMap<ObjectId, u64> {
        let mut used = HashMap::new();
        for piece in self.logs().flat_map(|log| &log.pieces) {
            *used.entry(piece.object).or_default() += piece.bytes;
        }
        used
    }

    pub(crate) fn logs(&self) -> impl Iterator<Item = &CutLog> {
        self.topics.values().flat_map(|topic| &topic.partitions)
    }

    pub(crate) fn logs_mut(&mut self) -> impl Iterator<Item = &mut CutLog> {
        self.topics
            .values_mut()
            .flat_map(|topic| &mut topic.partitions)
    }
}
