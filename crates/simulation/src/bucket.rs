//! A simulated bucket that stores the tiered records and rejects leaders of earlier epochs.

use std::cell::Cell;
use std::rc::Rc;

use strandline_partition::ChainHandle;
use strandline_partition::tiering::Expiry;
use strandline_types::{LeaderEpoch, Offset};

use crate::disk::{Disk, len, offset};
use crate::events::Entry;
use crate::settings::timestamp;

/// `strandline.tier.delete.delay.ms`.
const DELETE_DELAY_MS: i64 = 600_000;

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    /// All records that were ever tiered.
    pub(crate) entries: Vec<Entry>,
    /// The records below this offset have expired.
    pub(crate) log_start: usize,
    /// The end of each segment that has not expired.
    segment_ends: Vec<usize>,
    /// When the objects of the expired segments may be deleted, while the manifest lists them.
    deletes_due_ms: Option<i64>,
    /// Epoch of the last leader that wrote to the bucket.
    epoch: LeaderEpoch,
}

/// The offsets that a manifest lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Manifest {
    pub(crate) log_start: usize,
    pub(crate) end: usize,
    /// The largest timestamp of the first segment.
    pub(crate) oldest_ms: Option<i64>,
    pub(crate) deletes_due_ms: Option<i64>,
}

/// A broker's handle for the chain. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Handle {
    pub(crate) cached: Rc<Cell<Option<Manifest>>>,
    write_epoch: Rc<Cell<Option<LeaderEpoch>>>,
}

impl Bucket {
    /// Loads the newest manifest. Returns `true` if the handle had it already.
    pub(crate) fn load(&self, handle: &Handle) -> bool {
        let newest = Some(Manifest {
            log_start: self.log_start,
            end: self.entries.len(),
            oldest_ms: self.oldest_ms(),
            deletes_due_ms: self.deletes_due_ms,
        });
        handle.cached.replace(newest) == newest
    }

    /// Applies a change that began in `epoch`. Returns `false` if the writer is fenced or stale.
    pub(crate) fn commit(
        &mut self,
        handle: &Handle,
        epoch: LeaderEpoch,
        change: impl FnOnce(&mut Self),
    ) -> bool {
        let is_accepted =
            handle.write_epoch() == Some(epoch) && self.load(handle) && epoch >= self.epoch;
        if is_accepted {
            change(self);
            self.epoch = epoch;
            self.load(handle);
        }
        is_accepted
    }

    pub(crate) fn oldest_ms(&self) -> Option<i64> {
        self.segment_ends
            .first()
            .map(|end| timestamp(&self.entries[end - 1]))
    }

    /// Adds a segment that starts at `from`.
    pub(crate) fn append(&mut self, from: usize, entries: &[Entry]) {
        assert_eq!(
            from,
            self.entries.len(),
            "an upload must continue the chain"
        );
        self.entries.extend(entries);
        self.segment_ends.push(self.entries.len());
    }

    /// Expires whole segments, and forgets the objects that are due.
    pub(crate) fn expire(&mut self, limits: Expiry, record_bytes: u64, now_ms: i64) {
        self.deletes_due_ms.take_if(|ms| *ms <= now_ms);
        while let Some((&end, oldest_ms)) = self.segment_ends.first().zip(self.oldest_ms()) {
            let left_bytes =
                (self.entries.len() - end) as u64 * record_bytes + limits.untiered_bytes;
            let is_too_large =
                u64::try_from(limits.retention_bytes).is_ok_and(|limit| left_bytes >= limit);
            let is_too_old = (0..=now_ms - oldest_ms).contains(&limits.retention_ms);
            if !is_too_large && !is_too_old && end > len(limits.log_start) {
                break;
            }
            self.log_start = self.segment_ends.remove(0);
            self.deletes_due_ms = Some(now_ms + DELETE_DELAY_MS);
        }
    }

    /// Fences earlier leaders. If the new leader lacks tiered records, restores its log from the
    /// bucket.
    pub(crate) fn take_over(&mut self, leader: &mut Disk, epoch: i32) {
        self.epoch = epoch;
        if !leader.log[..leader.written].starts_with(&self.entries) {
            leader.restart_after(&self.entries);
        }
    }
}

impl ChainHandle for Handle {
    fn fresh(&self) -> Self {
        Self::default()
    }

    fn set_write_epoch(&self, epoch: Option<LeaderEpoch>) {
        self.write_epoch.set(epoch);
    }

    fn write_epoch(&self) -> Option<LeaderEpoch> {
        self.write_epoch.get()
    }

    fn tiered_end(&self) -> Option<Offset> {
        Some(offset(self.cached.get()?.end))
    }
}
