//! A read-only view of one manifest, which loads sealed lists on demand.

use std::cmp::Reverse;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use strandline_records::RecordTimes;
use strandline_types::{LeaderEpoch, Offset, SegmentTimes};

use super::{Manifest, SealedLists, SealedPointer, SegmentEntry, Summary};
use crate::error::TieringError;
use crate::key::PartitionKeys;
use crate::segment_object::EpochStart;

/// A read by time waits for at most this many sealed lists, to learn what it may skip.
const MAX_LOADS_FOR_PROOFS: usize = 32;

/// An immutable view of a partition's cold tier. It is cheap to create and safe to keep.
#[derive(Debug, Clone)]
pub struct ManifestView {
    manifest: Arc<Manifest>,
    keys: Arc<PartitionKeys>,
    lists: Arc<SealedLists>,
}

/// The sizes of the segments that have a range of offsets.
#[derive(Debug)]
pub(crate) struct SegmentSizes {
    /// The first of them, unless its sealed list is not cached.
    pub(crate) first: Option<SegmentEntry>,
    /// The size of its batches, or the mean of its list.
    pub(crate) first_bytes: u64,
    /// At least the size of the batches in all of them.
    pub(crate) total_bytes: u64,
}

impl ManifestView {
    pub(crate) fn new(
        manifest: Arc<Manifest>,
        keys: Arc<PartitionKeys>,
        lists: Arc<SealedLists>,
    ) -> Self {
        Self {
            manifest,
            keys,
            lists,
        }
    }

    /// Returns the manifest. Its number is 0 if nothing was committed yet.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Returns the first offset that readers may see.
    pub fn log_start_offset(&self) -> Offset {
        self.manifest.log_start_offset
    }

    /// Returns the base offset of the first segment, or `None` if nothing is tiered.
    pub fn base_offset(&self) -> Option<Offset> {
        self.manifest.base_offset()
    }

    /// Returns the offset after the last segment, or `None` if nothing is tiered.
    pub fn end_offset(&self) -> Option<Offset> {
        self.manifest.end_offset()
    }

    /// Returns the last offset in the cold tier, or `None` if nothing is tiered.
    pub fn highest_offset(&self) -> Option<Offset> {
        self.end_offset().map(|end| end - 1)
    }

    /// Returns the total size of the batches in the cold tier.
    pub fn size_in_bytes(&self) -> u64 {
        self.manifest.log_bytes()
    }

    /// Returns the number of segments in the cold tier.
    pub fn segment_count(&self) -> u64 {
        self.manifest.segment_count()
    }

    /// Returns the first segment's times, or `None` if nothing is tiered. For a sealed list of an
    /// older release, they are lower bounds.
    pub fn oldest_times(&self) -> Option<SegmentTimes> {
        let Some(list) = self.manifest.sealed.first() else {
            return Some(Summary::from(self.manifest.inline.first()?).times());
        };
        let bound = SegmentTimes {
            timestamp: list.min_timestamp.min(list.max_timestamp),
            arrival_ms: i64::MIN,
            next_offset: list.base_offset,
        };
        Some(list.first().map_or(bound, Summary::times))
    }

    /// Returns the start offsets of the leader epochs in the tiered range, oldest first (S-13).
    pub fn leader_epochs(&self) -> &[EpochStart] {
        &self.manifest.epochs
    }

    /// Returns the leader epoch of the record at `offset`, or `None` outside the tiered range.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        if !self.contains(offset) {
            return None;
        }
        let epochs = &self.manifest.epochs;
        let after = epochs.partition_point(|start| start.start_offset <= offset);
        epochs.get(after.checked_sub(1)?).map(|start| start.epoch)
    }

    /// Returns the greatest epoch at or below `epoch` and its end offset, or `None` if all tiered
    /// epochs are greater (O-21).
    ///
    /// An epoch ends where the next begins. For the last epoch this returns the end of the tiered
    /// range, although the epoch may continue in the local log.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let epochs = &self.manifest.epochs;
        let after = epochs.partition_point(|start| start.epoch <= epoch);
        let found = epochs.get(after.checked_sub(1)?)?;
        let next = epochs.get(after).map(|start| start.start_offset);
        Some((found.epoch, next.or_else(|| self.end_offset())?))
    }

    /// Returns `true` if `offset` is in the readable range of the cold tier.
    pub fn contains(&self, offset: Offset) -> bool {
        offset >= self.log_start_offset() && self.end_offset().is_some_and(|end| offset < end)
    }

    /// Returns `false` if the object `key`, which ends at `last_offset`, has expired or was replaced.
    pub fn references(&self, key: &str, last_offset: Offset) -> bool {
        let inline = first_ending_at(&self.manifest.inline, last_offset);
        let inline = inline.filter(|entry| entry.base_offset <= last_offset);
        self.contains(last_offset) && inline.is_none_or(|entry| self.keys.object(entry) == key)
    }

    /// Estimates the timestamp of the record at `offset` without a request to the bucket. Assumes
    /// that the records of a segment, or of a sealed list, arrived at a steady rate.
    pub fn estimate_timestamp(&self, offset: Offset) -> Option<i64> {
        let sealed = &self.manifest.sealed;
        let at = sealed.partition_point(|list| list.last_offset < offset);
        let (base, last, oldest, newest) = match sealed.get(at) {
            Some(s) => (
                s.base_offset,
                s.last_offset,
                s.min_timestamp,
                s.max_timestamp,
            ),
            None => {
                let s = first_ending_at(&self.manifest.inline, offset)?;
                (
                    s.base_offset,
                    s.last_offset,
                    s.min_timestamp,
                    s.max_timestamp,
                )
            }
        };
        let share = (offset - base).max(0) as f64 / (last - base).max(1) as f64;
        let later_ms = (newest.saturating_sub(oldest) as f64 * share) as i64;
        (oldest >= 0).then(|| oldest.saturating_add(later_ms))
    }

    /// Returns the sizes that are known without a request, or `None` if `offsets` start outside the tier.
    pub(crate) fn sizes_of(&self, offsets: Range<Offset>) -> Option<SegmentSizes> {
        let Range { start, end } = offsets;
        let lists = self.manifest.sealed.iter();
        let mut lists = lists.filter(|list| list.last_offset >= start && list.base_offset < end);
        let inline = self.manifest.inline.iter();
        let inline = inline.filter(|entry| entry.last_offset >= start && entry.base_offset < end);
        let sealed_bytes: u64 = lists.clone().map(|list| list.log_bytes).sum();
        let inline_bytes: u64 = inline.map(|entry| entry.log_bytes).sum();
        let list = lists.next();
        let first = match list {
            Some(list) => self
                .lists
                .cached_window(list, start)
                .and_then(|window| first_ending_at(&window.segments, start).cloned()),
            None => first_ending_at(&self.manifest.inline, start).cloned(),
        };
        let mean_bytes = list
            .map(|list| list.log_bytes / u64::from(list.count.saturating_sub(list.removed).max(1)));
        Some(SegmentSizes {
            first_bytes: first.as_ref().map(|entry| entry.log_bytes).or(mean_bytes)?,
            first,
            total_bytes: sealed_bytes + inline_bytes,
        })
    }

    /// Returns the first segment whose last offset is at or above `offset`, if any.
    pub async fn segment_for_offset(
        &self,
        offset: Offset,
    ) -> Result<Option<SegmentEntry>, TieringError> {
        let sealed = &self.manifest.sealed;
        let at = sealed.partition_point(|list| list.last_offset < offset);
        if let Some(pointer) = sealed.get(at) {
            let offset = offset.max(pointer.base_offset);
            let window = self.lists.window(&self.keys, pointer, offset).await?;
            return Ok(first_ending_at(&window.segments, offset).cloned());
        }
        Ok(first_ending_at(&self.manifest.inline, offset).cloned())
    }

    /// Returns the first segment that ends at or after `from` and has a timestamp at or above
    /// `timestamp` (S-16).
    pub(crate) async fn segment_for_timestamp(
        &self,
        timestamp: i64,
        from: Offset,
    ) -> Result<Option<SegmentEntry>, TieringError> {
        let fits =
            |entry: &&SegmentEntry| entry.max_timestamp >= timestamp && entry.last_offset >= from;
        for pointer in &self.manifest.sealed {
            if pointer.max_timestamp >= timestamp && pointer.last_offset >= from {
                let list = self.lists.get(&self.keys, pointer).await?;
                if let Some(found) = live(pointer, &list).iter().find(fits) {
                    return Ok(Some(found.clone()));
                }
            }
        }
        Ok(self.manifest.inline.iter().find(fits).cloned())
    }

    /// Returns the parts of `offsets` that are proven to have no record with one of the `times`, in
    /// order (S-9). A sealed list proves nothing if it is unreadable, or not worth its download.
    pub async fn offsets_outside(
        &self,
        times: &RangeInclusive<i64>,
        offsets: Range<Offset>,
    ) -> Vec<Range<Offset>> {
        let mut outside = Vec::<Range<Offset>>::new();
        let within = |base: Offset, last: Offset| {
            base.max(offsets.start)..last.saturating_add(1).min(offsets.end)
        };
        let is_proof =
            |known: Option<RecordTimes>| known.is_some_and(|known| known.excludes(times));
        let mut add = |part: Range<Offset>| match outside.last_mut() {
            _ if part.is_empty() => {}
            Some(last) if last.end == part.start => last.end = part.end,
            _ => outside.push(part),
        };
        let proven = |entry: &SegmentEntry| {
            is_proof(entry.record_times).then(|| within(entry.base_offset, entry.last_offset))
        };
        let mut loads = 0;
        for (at, pointer) in self.manifest.sealed.iter().enumerate() {
            let part = within(pointer.base_offset, pointer.last_offset);
            if part.is_empty() || is_proof(pointer.record_times()) {
                add(part);
                continue;
            }
            if self.lists.cached(pointer).is_none() {
                let next = self.manifest.sealed.get(at + 1);
                if loads == MAX_LOADS_FOR_PROOFS || !may_have_proofs(pointer, next, times) {
                    continue;
                }
                loads += 1;
            }
            if let Ok(list) = self.lists.get(&self.keys, pointer).await {
                live(pointer, &list)
                    .iter()
                    .filter_map(proven)
                    .for_each(&mut add);
            }
        }
        self.manifest.inline.iter().filter_map(proven).for_each(add);
        outside
    }

    /// Returns the first segment with the greatest timestamp, ignoring segments that start before
    /// `from` (O-9). Returns `None` if no segment has a timestamp.
    pub(crate) async fn segment_with_max_timestamp(
        &self,
        from: Offset,
    ) -> Result<Option<SegmentEntry>, TieringError> {
        let rank = |entry: &SegmentEntry| (entry.max_timestamp, Reverse(entry.base_offset));
        let best_of = |entries: &[SegmentEntry], known: Option<SegmentEntry>| {
            let fits = |entry: &&SegmentEntry| {
                entry.base_offset >= from && entry.records != Some(0) && entry.max_timestamp >= 0
            };
            entries
                .iter()
                .filter(fits)
                .chain(&known)
                .max_by_key(|entry| rank(entry))
                .cloned()
        };
        let mut best = best_of(&self.manifest.inline, None);
        // The newest timestamps come first, so that the older lists need no request.
        let bound = |list: &SealedPointer| (list.max_timestamp, Reverse(list.base_offset));
        let lists = self.manifest.sealed.iter();
        let mut lists: Vec<_> = lists
            .filter(|list| list.max_timestamp >= 0 && list.last_offset >= from)
            .collect();
        lists.sort_by_key(|list| Reverse(bound(list)));
        for pointer in lists {
            if best
                .as_ref()
                .is_some_and(|best| rank(best) > bound(pointer))
            {
                break;
            }
            let list = self.lists.get(&self.keys, pointer).await?;
            best = best_of(live(pointer, &list), best);
        }
        Ok(best)
    }

    /// Returns the first segment that has aborted transactions and ends at or after `from`.
    pub(crate) async fn segment_with_aborted(
        &self,
        from: Offset,
    ) -> Result<Option<SegmentEntry>, TieringError> {
        let fits = |entry: &&SegmentEntry, from| entry.has_aborted && entry.last_offset >= from;
        let lists = self.manifest.sealed.iter();
        for pointer in lists.filter(|list| list.has_aborted && list.last_offset >= from) {
            let from = from.max(pointer.base_offset);
            let window = self.lists.window(&self.keys, pointer, from).await?;
            if let Some(found) = window
                .segments
                .iter()
                .chain(&window.next_aborted)
                .find(|entry| fits(entry, from))
            {
                return Ok(Some(found.clone()));
            }
        }
        Ok(self
            .manifest
            .inline
            .iter()
            .find(|entry| fits(entry, from))
            .cloned())
    }

    /// Returns the segments that end at or after `from`, oldest first.
    pub(crate) async fn segments_from(
        &self,
        from: Offset,
    ) -> Result<Vec<SegmentEntry>, TieringError> {
        let mut entries = Vec::new();
        for pointer in &self.manifest.sealed {
            if pointer.last_offset >= from {
                entries.extend(self.live_segments(pointer).await?);
            }
        }
        entries.extend_from_slice(&self.manifest.inline);
        entries.retain(|entry| entry.last_offset >= from);
        Ok(entries)
    }

    /// Returns the segments of a sealed list that are still in the log.
    pub(crate) async fn live_segments(
        &self,
        pointer: &SealedPointer,
    ) -> Result<Vec<SegmentEntry>, TieringError> {
        let list = self.lists.get(&self.keys, pointer).await?;
        Ok(live(pointer, &list).to_vec())
    }
}

fn live<'a>(pointer: &SealedPointer, list: &'a [SegmentEntry]) -> &'a [SegmentEntry] {
    list.get(pointer.removed as usize..).unwrap_or_default()
}

fn first_ending_at(entries: &[SegmentEntry], offset: Offset) -> Option<&SegmentEntry> {
    let at = entries.partition_point(|entry| entry.last_offset < offset);
    entries.get(at)
}

/// Returns `true` if some segments of the list probably have bounds that exclude the `times`.
fn may_have_proofs(
    pointer: &SealedPointer,
    next: Option<&SealedPointer>,
    times: &RangeInclusive<i64>,
) -> bool {
    let has_bounds = |list: &SealedPointer| list.record_times().is_some();
    // Of the lists that older releases have begun, only the last one has segments with bounds.
    let may_have_bounds = has_bounds(pointer) || next.is_none_or(has_bounds);
    let is_inside =
        times.contains(&pointer.min_timestamp) && times.contains(&pointer.max_timestamp);
    may_have_bounds && !is_inside
}
