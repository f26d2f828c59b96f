//! The progress of a copy, and its form in a group's offsets, without I/O. Rules: SE-34, SE-35.
//!
//! `docs/formats/copy-progress.md` has the format.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::{BufMut, Bytes};
use serde::{Deserialize, Serialize};
use strandline_records::Record;
use strandline_types::{Offset, ProducerEpoch, ProducerId};
use twox_hash::XxHash3_64;

const VERSION: u8 = 1;

/// What the first run has fixed for all partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) source_id: String,
    pub(super) target_id: String,
    /// The number of checkpoints.
    pub(super) partitions: usize,
    pub(super) began_ms: i64,
    /// The inclusive bounds of the timestamps.
    pub(super) first_ms: i64,
    pub(super) last_ms: i64,
    pub(super) producer_id: ProducerId,
    pub(super) producer_epoch: ProducerEpoch,
}

/// The progress of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// The source's offsets that remain.
    pub(super) next: Offset,
    pub(super) end: Offset,
    /// The number of copied records.
    pub(super) records: u64,
    /// In the target, no later batch starts before this offset.
    pub(super) target_end: Offset,
    /// The next batch, which may be in the target.
    pub(super) pending: Option<Pending>,
}

/// A batch that starts at its checkpoint's `next`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pending {
    /// The offset after its last record in the source.
    pub(super) end: Offset,
    pub(super) records: u32,
    /// The [`digest`] of its last record.
    pub(super) digest: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) plan: Plan,
    checkpoints: BTreeMap<i32, Checkpoint>,
    /// Whether a run has passed records that were undecodable or deleted.
    pub(super) has_omissions: bool,
    /// Whether the ends must still be raised, because the source is compacted.
    is_catching_up: bool,
    /// The partitions whose saved checkpoints are older.
    unsaved: BTreeSet<i32>,
}

/// What a group stores for one partition of the target.
#[derive(Debug, Clone)]
pub(super) struct Commit {
    pub(super) partition: i32,
    pub(super) offset: Offset,
    pub(super) metadata: String,
}

#[derive(Serialize, Deserialize)]
struct Saved {
    version: u8,
    plan: Plan,
    checkpoint: Checkpoint,
    has_omissions: bool,
    #[serde(default)]
    is_catching_up: bool,
}

impl Progress {
    /// Starts a copy. Nothing is saved yet.
    pub(super) fn new(plan: Plan, checkpoints: BTreeMap<i32, Checkpoint>) -> Self {
        Self {
            plan,
            unsaved: checkpoints.keys().copied().collect(),
            checkpoints,
            has_omissions: false,
            is_catching_up: false,
        }
    }

    /// Reads a group's offsets. Returns `None` if no run has written to the topic with this id.
    pub(super) fn load(commits: &[Commit], target_id: &str) -> Result<Option<Self>, &'static str> {
        let mut all = BTreeMap::new();
        // A coordinator gives each added partition an offset without metadata.
        for commit in commits.iter().filter(|commit| !commit.metadata.is_empty()) {
            let saved = serde_json::from_str::<Saved>(&commit.metadata).ok();
            let saved = saved.filter(|saved| saved.version == VERSION);
            let saved = saved.ok_or("was changed, or is from a newer release")?;
            if saved.checkpoint.target_end != commit.offset {
                return Err("was moved by a reset, or by a rewind of the target");
            }
            all.insert(commit.partition, saved);
        }
        all.retain(|_, saved| saved.plan.target_id == target_id);
        let Some(plan) = all.values().next().map(|saved| saved.plan.clone()) else {
            return Ok(None);
        };
        if all.len() != plan.partitions || all.values().any(|saved| saved.plan != plan) {
            // A first run saves many partitions in several requests, and all before its first batch.
            let mut checkpoints = all.values().map(|saved| &saved.checkpoint);
            return match checkpoints.any(|own| own.records > 0 || own.pending.is_some()) {
                true => Err("lacks some partitions"),
                false => Ok(None),
            };
        }
        Ok(Some(Self {
            plan,
            has_omissions: all.values().any(|saved| saved.has_omissions),
            is_catching_up: all.values().any(|saved| saved.is_catching_up),
            checkpoints: all
                .into_iter()
                .map(|(index, saved)| (index, saved.checkpoint))
                .collect(),
            unsaved: BTreeSet::new(),
        }))
    }

    pub(super) fn checkpoints(&self) -> &BTreeMap<i32, Checkpoint> {
        &self.checkpoints
    }

    /// Returns the number of records that all runs have copied.
    pub(super) fn records(&self) -> u64 {
        self.checkpoints.values().map(|own| own.records).sum()
    }

    /// Returns the source's offsets that remain, for each unfinished partition.
    pub(super) fn remaining(&self) -> BTreeMap<i32, Range<Offset>> {
        let all = self.checkpoints.iter();
        let ranges = all.map(|(index, own)| (*index, own.next..own.end));
        ranges.filter(|(_, offsets)| !offsets.is_empty()).collect()
    }

    pub(super) fn is_complete(&self) -> bool {
        self.remaining().is_empty() && !self.is_catching_up
    }

    pub(super) fn is_catching_up(&self) -> bool {
        self.is_catching_up
    }

    pub(super) fn set_catching_up(&mut self, is_catching_up: bool) {
        if self.is_catching_up != is_catching_up {
            self.is_catching_up = is_catching_up;
            self.unsaved.extend(self.checkpoints.keys());
        }
    }

    pub(super) fn raise_end(&mut self, index: i32, end: Offset) {
        self.change(index, |own| own.end = own.end.max(end));
    }

    /// Returns the source's offsets of each pending batch.
    pub(super) fn pending(&self) -> BTreeMap<i32, Range<Offset>> {
        let all = self.checkpoints.iter();
        all.filter_map(|(index, own)| Some((*index, own.next..own.pending?.end)))
            .collect()
    }

    /// Names a partition's next batch. It must be saved before the batch is sent.
    pub(super) fn announce(&mut self, index: i32, pending: Pending) {
        self.change(index, |own| own.pending = Some(pending));
    }

    /// Counts the pending batch as stored. `target_end` is the offset after it, if that is known.
    pub(super) fn confirm(&mut self, index: i32, target_end: Option<Offset>) {
        self.change(index, |own| {
            if let Some(pending) = own.pending.take() {
                own.next = pending.end;
                own.records += u64::from(pending.records);
                own.target_end = target_end.unwrap_or(own.target_end);
            }
        });
    }

    /// Notes that all selected records before `end` are stored.
    pub(super) fn pass(&mut self, index: i32, end: Offset) {
        self.change(index, |own| {
            own.next = own.next.max(end);
            // Compaction has removed these records from the source since an earlier run read them.
            own.pending.take_if(|pending| pending.end <= end);
        });
    }

    pub(super) fn unsaved(&self) -> serde_json::Result<Vec<Commit>> {
        let commit = |index: &i32| {
            let checkpoint = self.checkpoints[index].clone();
            let offset = checkpoint.target_end;
            let saved = Saved {
                version: VERSION,
                plan: self.plan.clone(),
                checkpoint,
                has_omissions: self.has_omissions,
                is_catching_up: self.is_catching_up,
            };
            Ok(Commit {
                partition: *index,
                offset,
                metadata: serde_json::to_string(&saved)?,
            })
        };
        self.unsaved.iter().map(commit).collect()
    }

    pub(super) fn mark_saved(&mut self) {
        self.unsaved.clear();
    }

    fn change(&mut self, index: i32, change: impl FnOnce(&mut Checkpoint)) {
        if let Some(checkpoint) = self.checkpoints.get_mut(&index) {
            let before = checkpoint.clone();
            change(checkpoint);
            self.unsaved
                .extend((*checkpoint != before).then_some(index));
        }
    }
}

impl Checkpoint {
    /// Returns the sequence of the next batch.
    pub(super) fn sequence(&self) -> i32 {
        self.records as i32 & i32::MAX
    }
}

/// Identifies a record in a batch that has lost its producer's id. A target with `LogAppendTime` replaces the
/// timestamps, so those of retimed copies do not count.
pub(super) fn digest(record: &Record, is_retimed: bool) -> u64 {
    let mut bytes = Vec::new();
    bytes.put_i64(if is_retimed { 0 } else { record.timestamp });
    let mut add = |part: Option<&Bytes>| {
        bytes.put_i64(part.map_or(-1, |part| part.len() as i64));
        bytes.put_slice(part.map_or(&[], |part| &part[..]));
    };
    add(record.key.as_ref());
    add(record.value.as_ref());
    for (name, value) in &record.headers {
        add(Some(name));
        add(value.as_ref());
    }
    XxHash3_64::oneshot(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PENDING: Pending = Pending {
        end: 40,
        records: 3,
        digest: u64::MAX,
    };

    fn begin() -> Progress {
        let plan = Plan {
            source_id: "source".to_owned(),
            target_id: "target".to_owned(),
            partitions: 2,
            began_ms: 1,
            first_ms: i64::MIN,
            last_ms: i64::MAX,
            producer_id: 7,
            producer_epoch: 0,
        };
        let checkpoint = Checkpoint {
            next: 10,
            end: 100,
            records: 0,
            target_end: 5,
            pending: None,
        };
        Progress::new(plan, [(0, checkpoint.clone()), (4, checkpoint)].into())
    }

    #[test]
    fn saved_progress_returns_only_for_its_target() {
        let mut progress = begin();
        progress.announce(4, PENDING);
        progress.has_omissions = true;
        let commits = progress.unsaved().unwrap();
        progress.mark_saved();
        assert_eq!(Progress::load(&commits, "target"), Ok(Some(progress)));
        assert_eq!(Progress::load(&commits, "recreated"), Ok(None));
    }

    #[test]
    fn a_copy_that_is_catching_up_is_incomplete_between_its_passes() {
        let mut progress = begin();
        progress.set_catching_up(true);
        progress.pass(0, 100);
        progress.pass(4, 100);
        let saved = Progress::load(&progress.unsaved().unwrap(), "target");
        let mut progress = saved.unwrap().unwrap();
        assert!(!progress.is_complete());
        progress.raise_end(0, 90);
        progress.set_catching_up(false);
        assert!(progress.is_complete());
        assert_eq!(progress.unsaved().unwrap().len(), 2);
    }

    #[test]
    fn a_part_of_the_progress_is_ignored_only_before_the_first_batch() {
        let mut progress = begin();
        assert_eq!(
            Progress::load(&progress.unsaved().unwrap()[..1], "target"),
            Ok(None)
        );
        progress.announce(0, PENDING);
        assert!(Progress::load(&progress.unsaved().unwrap()[..1], "target").is_err());
    }

    #[test]
    fn an_added_partition_is_ignored_and_a_moved_offset_is_refused() {
        let mut commits = begin().unsaved().unwrap();
        commits.push(Commit {
            partition: 5,
            offset: 0,
            metadata: String::new(),
        });
        assert!(Progress::load(&commits, "target").unwrap().is_some());
        commits[0].offset -= 1;
        assert!(Progress::load(&commits, "target").is_err());
    }

    #[test]
    fn a_batch_counts_once_and_only_changes_are_saved() {
        let mut progress = begin();
        progress.mark_saved();
        progress.announce(0, PENDING);
        progress.confirm(0, Some(8));
        progress.confirm(0, Some(11));
        progress.pass(0, 20);
        progress.pass(4, 10);
        assert_eq!(progress.remaining(), [(0, 40..100), (4, 10..100)].into());
        assert_eq!(progress.checkpoints()[&0].sequence(), 3);
        let commits = progress.unsaved().unwrap();
        assert_eq!((commits.len(), commits[0].offset), (1, 8));
    }
}
