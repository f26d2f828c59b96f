//! The field of a manifest that lists the runs of the index, and the rule that drops them. Rules: SE-11, SE-12, SE-13.
//!
//! A run is valid while no record is added to its offsets. A writer that does not know runs would copy
//! the field without checking that. So the field names its manifest, and counts in no other.

use std::ops::Range;

use bytes::{BufMut, BytesMut};
use strandline_types::{LeaderEpoch, Offset};
use uuid::Uuid;

use super::{Manifest, PendingDelete};
use crate::wire::{DecodeError, Reader, put_string};

pub(crate) const RUNS_TAG: u16 = 6;
/// The most slices in one run. A merge holds their offsets in memory.
pub(crate) const MAX_SLICES: u32 = 1 << 20;
/// No run comes near this number of entries or bytes. Below it, sums of sizes cannot overflow.
const MAX_SIZE: u64 = 1 << 32;
const FOLDER: &str = "runs/";
const MIN_ENTRY_BYTES: usize = 99;

/// What a run has hashed, and how. The cold tier only compares it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RunFields {
    /// Names the way in which values became terms.
    pub terms_version: u8,
    /// The fields in their canonical text, and the registry that has decoded them.
    pub text: String,
}

/// A reference to a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RunEntry {
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) uuid: Uuid,
    pub(crate) offsets: Range<Offset>,
    pub(crate) fields: RunFields,
    pub(crate) entries: u64,
    pub(crate) slices: u32,
    pub(crate) shape: RunShape,
    /// The estimated size of its records when they were indexed.
    pub(crate) log_bytes: u64,
    pub(crate) times: RunTimes,
}

/// What is known of a run's object only after its last page.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RunShape {
    pub(crate) object_bytes: u64,
    /// The size of the pages with the entries.
    pub(crate) hash_bytes: u64,
    /// A hash is at most this many pages before the page that uniform hashes would give it.
    pub(crate) pages_before: u32,
    /// The same for later pages.
    pub(crate) pages_after: u32,
}

/// The timestamps of a range of records, in ms. Negative values stand for none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RunTimes {
    pub(crate) first_ms: i64,
    pub(crate) max_ms: i64,
}

impl RunTimes {
    pub(crate) const NONE: Self = Self::at(-1);

    pub(crate) const fn at(timestamp_ms: i64) -> Self {
        Self {
            first_ms: timestamp_ms,
            max_ms: timestamp_ms,
        }
    }

    /// Returns the times of this range and the `later` one together.
    pub(crate) fn join(self, later: Self) -> Self {
        Self {
            first_ms: match self.first_ms {
                ..0 => later.first_ms,
                known => known,
            },
            max_ms: self.max_ms.max(later.max_ms),
        }
    }
}

impl RunEntry {
    /// Returns the name relative to the partition's prefix.
    pub(crate) fn relative(&self) -> String {
        format!("{FOLDER}{:010}-{}", self.leader_epoch, self.uuid)
    }

    /// Returns the epoch of the leader that wrote an object, if it has the name of a run.
    pub(crate) fn epoch_in_name(relative: &str) -> Option<LeaderEpoch> {
        let (epoch, uuid) = relative.strip_prefix(FOLDER)?.split_once('-')?;
        uuid.parse::<Uuid>().ok()?;
        epoch.parse().ok()
    }

    pub(crate) fn overlaps(&self, offsets: &Range<Offset>) -> bool {
        self.offsets.start.max(offsets.start) < self.offsets.end.min(offsets.end)
    }

    pub(crate) fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.leader_epoch);
        out.put_slice(self.uuid.as_bytes());
        out.put_i64(self.offsets.start);
        out.put_i64(self.offsets.end);
        out.put_u8(self.fields.terms_version);
        put_string(out, &self.fields.text);
        out.put_u64(self.entries);
        out.put_u32(self.slices);
        out.put_u64(self.shape.object_bytes);
        out.put_u64(self.shape.hash_bytes);
        out.put_u32(self.shape.pages_before);
        out.put_u32(self.shape.pages_after);
        out.put_u64(self.log_bytes);
        out.put_i64(self.times.first_ms);
        out.put_i64(self.times.max_ms);
    }

    pub(crate) fn decode(r: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let what = "a run";
        let run = Self {
            leader_epoch: r.i32(what)?,
            uuid: r.uuid(what)?,
            offsets: r.i64(what)?..r.i64(what)?,
            fields: RunFields {
                terms_version: r.u8(what)?,
                text: r.string(what)?,
            },
            entries: r.u64(what)?,
            slices: r.u32(what)?,
            shape: RunShape {
                object_bytes: r.u64(what)?,
                hash_bytes: r.u64(what)?,
                pages_before: r.u32(what)?,
                pages_after: r.u32(what)?,
            },
            log_bytes: r.u64(what)?,
            times: RunTimes {
                first_ms: r.i64(what)?,
                max_ms: r.i64(what)?,
            },
        };
        let sizes = [run.entries, run.shape.hash_bytes, run.shape.object_bytes];
        let is_valid = (0..run.offsets.end).contains(&run.offsets.start)
            && (1..=MAX_SLICES).contains(&run.slices)
            && sizes.iter().all(|size| *size <= MAX_SIZE)
            && (run.entries == 0) == (run.shape.hash_bytes == 0);
        let invalid = || DecodeError::Invalid("a run has impossible sizes".into());
        is_valid.then_some(run).ok_or_else(invalid)
    }
}

/// The content of the field.
struct RunList {
    manifest_number: u64,
    runs: Vec<RunEntry>,
}

impl Manifest {
    /// Returns the valid runs, by their first offset. Runs can overlap.
    pub(crate) fn runs(&self) -> Vec<RunEntry> {
        let list = self.run_list();
        let own = list.filter(|list| list.manifest_number == self.number);
        own.map_or_else(Vec::new, |list| list.runs)
    }

    /// Returns the size of the objects of the index.
    pub fn index_bytes(&self) -> u64 {
        self.runs().iter().map(|run| run.shape.object_bytes).sum()
    }

    /// Replaces the runs. The commit schedules the deletion of those that are left out.
    pub(crate) fn set_runs(&mut self, mut runs: Vec<RunEntry>) {
        runs.sort_by_key(|run| run.offsets.start);
        self.write_runs(self.number, &runs);
    }

    /// Completes an edit of `before`, which is about to get the next number. It drops the runs that have
    /// `replaced` offsets or no record of the log, and schedules the deletion of all that have left.
    pub(super) fn settle_runs(&mut self, before: &Self, replaced: &[Range<Offset>], due_ms: i64) {
        let log = self.log_start_offset..self.end_offset().unwrap_or(0);
        let mut kept = self.runs();
        kept.retain(|run| {
            run.overlaps(&log)
                && run.offsets.end <= log.end
                && !replaced.iter().any(|offsets| run.overlaps(offsets))
        });
        // The deletion of a partition lists its objects.
        if let Some(old) = before.run_list().filter(|_| !self.deleted) {
            let is_gone = |old: &&RunEntry| kept.iter().all(|run| run.uuid != old.uuid);
            let names = old.runs.iter().filter(is_gone).map(RunEntry::relative);
            self.pending_deletes
                .extend(names.map(|relative| PendingDelete { relative, due_ms }));
        }
        self.write_runs(before.number + 1, &kept);
    }

    /// Returns the offsets of the segments and lists that `after` lacks, although they have not expired.
    pub(super) fn replaced_in(&self, after: &Self) -> Vec<Range<Offset>> {
        let lists = self.sealed.iter().filter(|old| {
            let at = (after.sealed).partition_point(|new| new.last_offset < old.last_offset);
            after.sealed.get(at).is_none_or(|new| new.uuid != old.uuid)
        });
        let segments = self.inline.iter().filter(|old| {
            let at = (after.inline).partition_point(|new| new.last_offset < old.last_offset);
            after.inline.get(at).is_none_or(|new| {
                // All gaps have the same UUID.
                new.uuid != old.uuid || new.last_offset != old.last_offset
            })
        });
        lists
            .map(|list| list.base_offset..list.last_offset + 1)
            .chain(segments.map(|entry| entry.base_offset..entry.next_offset()))
            .filter(|offsets| offsets.end > after.log_start_offset)
            .collect()
    }

    /// A field that cannot be read lists no runs, because the log does not depend on it.
    fn run_list(&self) -> Option<RunList> {
        let mut r = Reader::new(self.tagged.get(RUNS_TAG)?);
        let what = "the runs";
        Some(RunList {
            manifest_number: r.u64(what).ok()?,
            runs: r.list(MIN_ENTRY_BYTES, what, RunEntry::decode).ok()?,
        })
    }

    fn write_runs(&mut self, manifest_number: u64, runs: &[RunEntry]) {
        self.tagged.remove(RUNS_TAG);
        if !runs.is_empty() {
            let mut field = BytesMut::new();
            field.put_u64(manifest_number);
            field.put_u32(runs.len() as u32);
            runs.iter().for_each(|run| run.encode(&mut field));
            self.tagged.set(RUNS_TAG, field.freeze());
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::manifest::tests_support::{entry, manifest};

    pub(crate) fn run(offsets: Range<Offset>, entries: u64) -> RunEntry {
        RunEntry {
            leader_epoch: 2,
            uuid: Uuid::from_u128(offsets.start as u128),
            offsets,
            fields: RunFields {
                terms_version: 1,
                text: String::new(),
            },
            entries,
            slices: 1,
            shape: RunShape {
                hash_bytes: entries,
                ..RunShape::default()
            },
            log_bytes: 0,
            times: RunTimes::NONE,
        }
    }

    fn indexed() -> Manifest {
        let mut manifest = manifest();
        manifest.pending_deletes.clear();
        manifest.set_runs(vec![run(0..10, 1), run(10..20, 1), run(20..30, 1)]);
        manifest
    }

    /// Returns the first offsets of the runs that remain after a commit.
    fn after_edit(before: &Manifest, edit: impl Fn(&mut Manifest)) -> Vec<Offset> {
        let mut next = before.clone();
        edit(&mut next);
        next.settle_runs(before, &before.replaced_in(&next), 0);
        next.number += 1;
        assert_eq!(next.runs().len() + next.pending_deletes.len(), 3);
        next.runs().iter().map(|run| run.offsets.start).collect()
    }

    // SE-11, SE-13
    #[test]
    fn any_other_segment_drops_its_runs_but_uploads_and_expiry_keep_the_rest() {
        let before = indexed();
        let upload = |next: &mut Manifest| next.inline.push(entry(30, 39));
        assert_eq!(after_edit(&before, upload), [0, 10, 20]);
        let repair = |next: &mut Manifest| next.inline[0].uuid = Uuid::max();
        assert_eq!(after_edit(&before, repair), [0, 20]);
        let repair_in_list = |next: &mut Manifest| next.sealed[0].uuid = Uuid::max();
        assert_eq!(after_edit(&before, repair_in_list), [10, 20]);
        let truncate = |next: &mut Manifest| next.inline.truncate(1);
        assert_eq!(after_edit(&before, truncate), [0, 10]);
        let expire = |next: &mut Manifest| {
            next.sealed.clear();
            next.log_start_offset = 19;
        };
        assert_eq!(after_edit(&before, expire), [10, 20]);
    }

    // SE-12
    #[test]
    fn runs_that_an_older_release_has_copied_are_void() {
        let mut copied = Manifest::decode("k", &indexed().encode()).unwrap();
        assert_eq!(copied.runs().len(), 3);
        copied.number += 1;
        assert_eq!(copied.runs(), []);
        assert!(after_edit(&copied, |_| {}).is_empty());
    }
}
