//! Decides between a restored manifest and that of a later leader, or joins them. This module does no I/O.

use std::ops::Range;

use strandline_types::Offset;

use crate::invariants;
use crate::manifest::{Manifest, SegmentEntry};

/// One side of a fork.
pub(super) struct Side<'a> {
    pub(super) manifest: &'a Manifest,
    /// Its gaps and the offsets of its missing objects, in order.
    pub(super) holes: Vec<Range<Offset>>,
}

impl Side<'_> {
    /// Returns the end of the last hole within `offsets` of which `other` has records.
    fn lacks_until(&self, other: &Self, offsets: Range<Offset>) -> Option<Offset> {
        let holes = self.holes.iter();
        let within = holes.map(|hole| hole.start.max(offsets.start)..hole.end.min(offsets.end));
        within
            .filter(|hole| !other.lacks_all(hole))
            .map(|hole| hole.end)
            .max()
    }

    fn lacks_all(&self, offsets: &Range<Offset>) -> bool {
        let skip = |at, hole: &Range<Offset>| if hole.contains(&at) { hole.end } else { at };
        self.holes.iter().fold(offsets.start, skip) >= offsets.end
    }
}

/// Returns `true` if `restored` was lost, and the uploads of a later leader have reached its end.
pub(super) fn was_passed(restored: &Manifest, later: &Manifest) -> bool {
    // A sweep may have deleted the first uploads of those records.
    let is_repeated = |last: &SegmentEntry| {
        !last.is_gap()
            && restored.leader_epoch < last.leader_epoch
            && restored.end_offset() == Some(last.next_offset())
    };
    !restored.deleted
        && restored.leader_epoch < later.leader_epoch
        && (restored.end_offset() < later.end_offset()
            || later.inline.last().is_some_and(is_repeated))
}

/// Returns a state with the records of both sides, if there is one.
///
/// Unless `later` is known to have been the head, only its own segments count. The deletion of its other objects may be in progress.
pub(super) fn choose(restored: &Side<'_>, later: &Side<'_>, was_head: bool) -> Option<Manifest> {
    let old = restored.manifest;
    let new = later.manifest;
    let start = old.log_start_offset.max(new.log_start_offset);
    let end = old.end_offset().unwrap_or(start);
    let from = match (was_head, later.lacks_until(restored, start..end)) {
        (true, None) => {
            let mut next = new.clone();
            if Some(start) < new.end_offset() {
                next.log_start_offset = start;
            }
            return Some(next);
        }
        (true, Some(offset)) => offset,
        (false, _) => later.holes.last().map_or(0, |hole| hole.end),
    };
    // A compacted side may lack the tombstones for the other side's records.
    let from = from.max(old.cleaned_end()).max(new.cleaned_end());
    let is_boundary = |at| at == end || old.inline.iter().any(|entry| entry.base_offset == at);
    let entries = new.inline.iter().map(|entry| shortened(entry, end));
    let tail = Vec::from_iter(entries.skip_while(|entry| {
        entry.leader_epoch <= old.leader_epoch
            || entry.base_offset < from
            || !is_boundary(entry.base_offset)
    }));
    let at = tail.first()?.base_offset;
    let is_complete = restored.lacks_until(later, start..at).is_none();
    joined(old, new, at, tail).filter(|_| is_complete)
}

/// Lets a gap that contains `start` begin there.
fn shortened(entry: &SegmentEntry, start: Offset) -> SegmentEntry {
    let mut entry = entry.clone();
    if entry.is_gap() && (entry.base_offset..entry.next_offset()).contains(&start) {
        let earlier = entry
            .epochs
            .partition_point(|epoch| epoch.start_offset <= start);
        entry.epochs.drain(..earlier.saturating_sub(1));
        entry.base_offset = start;
    }
    entry
}

/// Returns `old` with the `tail` of `new` from offset `at`, and with its place in the chain.
fn joined(old: &Manifest, new: &Manifest, at: Offset, tail: Vec<SegmentEntry>) -> Option<Manifest> {
    let mut next = Manifest {
        number: new.number,
        writer_id: new.writer_id,
        broker_id: new.broker_id,
        leader_epoch: new.leader_epoch,
        created_ms: new.created_ms,
        superseded: new.superseded.clone(),
        log_start_offset: old.log_start_offset.max(new.log_start_offset),
        oldest_reader: old.oldest_reader.max(new.oldest_reader),
        ..old.clone()
    };
    next.inline.retain(|entry| entry.base_offset < at);
    next.inline.extend(tail);
    // SE-11: the tail may have other records.
    next.set_runs(Vec::new());
    next.epochs.retain(|start| start.start_offset < at);
    let last = next.epochs.last().map(|start| start.epoch);
    next.epochs
        .extend(new.epochs.iter().filter(|start| Some(start.epoch) > last));
    let parts = new.producer_parts();
    next.pending_deletes
        .retain(|pending| parts.iter().all(|part| part.relative() != pending.relative));
    next.set_producer_parts(&parts, new.created_ms);
    invariants::check(&next).is_ok().then_some(next)
}
