//! A simulated bucket that stores the tiered records and rejects leaders of earlier epochs.

use std::cell::Cell;
use std::rc::Rc;

use strandline_partition::ChainHandle;
use strandline_types::{LeaderEpoch, Offset};

use crate::disk::{Disk, offset};
use crate::events::Entry;

#[derive(Debug, Default)]
pub(crate) struct Bucket {
    /// All records that were ever tiered.
    pub(crate) entries: Vec<Entry>,
    /// The records below this offset have expired.
    pub(crate) log_start: usize,
    /// Epoch of the last leader that wrote to the bucket.
    epoch: LeaderEpoch,
}

/// The offsets that a manifest lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Manifest {
    pub(crate) log_start: usize,
    pub(crate) end: usize,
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
