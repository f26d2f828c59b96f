//! A simulated replica's log. It keeps deleted records too, so that an offset is an index.

use strandline_partition::ReplicaLog;
use strandline_replication::{EpochPosition, LogEnd};
use strandline_types::{LeaderEpoch, Offset};

use crate::events::{DiskEvent, Entry};

/// `segment.bytes`, in records.
const SEGMENT_RECORDS: usize = 8;

pub(crate) fn offset(len: usize) -> Offset {
    Offset::try_from(len).unwrap()
}

pub(crate) fn len(offset: Offset) -> usize {
    usize::try_from(offset).unwrap()
}

#[derive(Debug, Default)]
pub(crate) struct Disk {
    pub(crate) log: Vec<Entry>,
    pub(crate) events: Vec<DiskEvent>,
    /// Number of records that reached the page cache. The first `synced` of them are flushed.
    pub(crate) written: usize,
    pub(crate) synced: usize,
    pub(crate) high_watermark: usize,
    /// The records below this offset have expired.
    pub(crate) log_start: usize,
    /// The records below this offset count as deleted from this disk.
    pub(crate) local_start: usize,
    /// The end of each sealed segment.
    segment_ends: Vec<usize>,
    /// The only epoch in which a leader's append succeeds.
    pub(crate) append_epoch: Option<LeaderEpoch>,
}

impl Disk {
    pub(crate) fn log_end(&self) -> LogEnd {
        let written = &self.log[..self.written];
        LogEnd {
            epoch: written.last().map_or(-1, |entry| entry.epoch),
            offset: offset(written.len()),
        }
    }

    pub(crate) fn last_epoch(&self) -> i32 {
        self.log.last().map_or(-1, |entry| entry.epoch)
    }

    /// Returns where an epoch ends in the log (O-21).
    pub(crate) fn end_of(&self, epoch: i32) -> EpochPosition {
        let end = self.log.partition_point(|entry| entry.epoch <= epoch);
        let found = end.checked_sub(1).map_or(-1, |last| self.log[last].epoch);
        EpochPosition {
            epoch: found,
            end_offset: offset(end),
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        self.log.push(entry);
        self.events.push(DiskEvent::Append(entry));
        self.roll_below((self.log.len() + 1).saturating_sub(SEGMENT_RECORDS));
    }

    /// Seals the active segment if it has records below `end`.
    pub(crate) fn roll_below(&mut self, end: usize) {
        if self.segment_ends.last().map_or(0, |last_end| *last_end) < end.min(self.log.len()) {
            self.segment_ends.push(self.log.len());
        }
    }

    /// Returns the end of the segment with this offset, if that is sealed.
    pub(crate) fn segment_end(&self, at: usize) -> Option<usize> {
        self.segment_ends.iter().copied().find(|end| *end > at)
    }

    pub(crate) fn flush(&mut self) {
        if self.synced < self.written {
            self.synced = self.written;
            self.events.push(DiskEvent::Flush(self.high_watermark));
        }
    }

    /// Replaces the log with the tiered records.
    pub(crate) fn restart_after(&mut self, tiered: &[Entry]) {
        if self.log != tiered {
            self.events.push(DiskEvent::Recreate(tiered.to_vec()));
        }
        self.log = tiered.to_vec();
        self.segment_ends = vec![tiered.len()];
        self.log_start = 0;
        self.local_start = tiered.len();
        self.written = tiered.len();
        self.synced = tiered.len();
        self.high_watermark = tiered.len();
    }

    pub(crate) fn truncate(&mut self, end: usize) {
        self.log.truncate(end);
        self.segment_ends.retain(|segment_end| *segment_end <= end);
        self.events.push(DiskEvent::Truncate(end));
        for at in [
            &mut self.written,
            &mut self.synced,
            &mut self.high_watermark,
            &mut self.log_start,
            &mut self.local_start,
        ] {
            *at = end.min(*at);
        }
    }

    /// Deletes the committed records below `end`, as zero local retention does.
    pub(crate) fn delete_below(&mut self, end: Offset) {
        self.local_start = self.local_start.max(len(end).min(self.high_watermark));
    }
}

impl ReplicaLog for Disk {
    fn halt(&mut self, violation: strandline_partition::Violation) {
        panic!("{violation:?}");
    }

    fn end_offset(&self) -> Offset {
        offset(self.log.len())
    }

    fn accept_appends(&mut self, epoch: LeaderEpoch) {
        self.append_epoch = Some(epoch);
    }

    fn reject_appends(&mut self, epoch: LeaderEpoch) {
        self.append_epoch.take_if(|accepted| *accepted <= epoch);
    }

    /// This log knows only the epochs of its records.
    fn forget_empty_epochs(&mut self) {}
}
