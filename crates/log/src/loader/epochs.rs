//! Compares a stored history of leader epochs with the batches, because it has no checksum.

use std::path::Path;

use strandline_records::BatchHeader;
use strandline_types::{LeaderEpoch, Offset};

use crate::corruption::has_epoch_of;
use crate::error::LogError;
use crate::leader_epochs::LeaderEpochs;
use crate::replay::{self, Extent};
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::sys;

const WINDOW_BYTES: usize = 4096;

/// Consecutive batches with the same leader epoch.
#[derive(Debug, Clone, Copy)]
struct Span {
    epoch: LeaderEpoch,
    base_offset: Offset,
    next_offset: Offset,
}

/// The leader epochs of scanned batches.
#[derive(Debug, Default)]
pub(super) struct EpochSpans(Vec<Span>);

/// The result of [`EpochSpans::correct`].
#[derive(Debug, Default)]
pub(super) struct Correction {
    pub(super) is_changed: bool,
    /// The history had another epoch for a batch.
    pub(super) has_other_epoch: bool,
}

impl EpochSpans {
    /// Scans the batches whose last offset is at least `from`.
    pub(super) fn read(folder: &Path, extents: &[Extent], from: Offset) -> Result<Self, LogError> {
        let mut spans = Self::default();
        replay::walk_from(folder, extents, from, |_, batch| {
            spans.add(&batch.header);
            Ok(())
        })?;
        Ok(spans)
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        let epoch = header.partition_leader_epoch;
        match &mut self.0[..] {
            // An epoch's first batch has a span of its own, so that a later mismatch keeps the epoch's start.
            [.., first, rest] if first.epoch == epoch && rest.epoch == epoch => {
                rest.next_offset = header.next_offset();
            }
            _ => self.0.push(Span {
                epoch,
                base_offset: header.base_offset,
                next_offset: header.next_offset(),
            }),
        }
    }

    /// Makes the history agree with the batches, which begin at `from`.
    pub(super) fn correct(&self, epochs: &mut LeaderEpochs, from: Offset) -> Correction {
        let mut correction = Correction::default();
        let mut checked_to = from;
        for span in &self.0 {
            // A power loss can bring back the epochs of truncated records, so the batches decide.
            let differs = |offset| {
                let stored = epochs.epoch_for_offset(offset);
                stored.is_some_and(|epoch| epoch != span.epoch)
            };
            if differs(span.base_offset) || differs(span.next_offset - 1) {
                correction.is_changed |= epochs.truncate_from_end(checked_to);
                correction.has_other_epoch = true;
            }
            correction.is_changed |= epochs.assign(span.epoch, span.base_offset);
            checked_to = span.next_offset;
        }
        correction
    }
}

/// Returns `true` if the last batch before `end` and another one contradict the history. The other
/// replicas would then truncate their logs by it. A single such batch may be damaged itself.
pub(super) fn is_contradicted(
    epochs: &LeaderEpochs,
    folder: &Path,
    extents: &[Extent],
    end: Offset,
) -> bool {
    let count = |from: Offset, to: Offset| {
        let mut extents = extents[..extents.partition_point(|extent| extent.base < to)].to_vec();
        if let Some(last) = extents.last_mut().filter(|last| last.end > to) {
            last.size = position_of(folder, last, to).unwrap_or(last.size);
        }
        let mut found = 0;
        // Readers report other damage.
        let walked = replay::walk_from(folder, &extents, from, |_, batch| {
            found +=
                usize::from(batch.header.base_offset < to && !has_epoch_of(epochs, &batch.header));
            Ok(())
        });
        walked.map_or(0, |()| found)
    };
    count(end - 1, end) > 0 && count(0, end) > 1
}

/// Returns the position of the first batch that begins at or after `offset`.
fn position_of(folder: &Path, extent: &Extent, offset: Offset) -> Option<u64> {
    let file = sys::open(&SegmentFile::Log.path(folder, extent.base), false).ok()?;
    let start = replay::index_position(folder, extent, offset, &file);
    let mut walk = BatchWalk::new(&file, start, extent.size, WINDOW_BYTES);
    let mut batches = std::iter::from_fn(|| walk.next().ok()?);
    let found = batches.find(|batch| batch.header.base_offset >= offset)?;
    Some(found.position)
}
