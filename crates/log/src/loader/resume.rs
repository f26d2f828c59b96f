//! Compares a resume point with the files of its log, and turns it into the beginning of a recovery (L-28).

use std::fs::File;
use std::path::Path;

use strandline_types::{LeaderEpoch, Offset};

use super::recover::{self, Progress};
use crate::config::LogConfig;
use crate::index::{self, Index, IndexEntry};
use crate::resume::point::{FileStamp, Outline, PartialSegment, ResumePoint};
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::{offset_index, sys, time_index, transaction_index};

const WINDOW_BYTES: usize = 4096;

/// A resume point that matches the files.
pub(super) struct Resumption {
    /// `None` once the recovery of the point's segment has taken it.
    progress: Option<Progress>,
    sealed: Vec<Outline>,
    known: KnownPart,
}

/// The part of a log that a resume point covers.
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownPart {
    pub(super) end: Offset,
    pub(super) last_epoch: Option<LeaderEpoch>,
    pub(super) high_watermark: Offset,
}

impl Resumption {
    /// Returns `None` if a file differs or cannot be read. The full check then handles that.
    pub(super) fn of(point: ResumePoint, folder: &Path, config: &LogConfig) -> Option<Self> {
        let outline = point.segment.outline;
        let read = |kind: SegmentFile| {
            let bytes = sys::read_if_exists(&kind.path(folder, outline.base));
            bytes.ok().map(Option::unwrap_or_default)
        };
        let file = sys::open(&SegmentFile::Log.path(folder, outline.base), false).ok()?;
        let metadata = file.metadata().ok()?;
        if !point.file.is_continued_by(FileStamp::of(&metadata)) {
            return None;
        }
        // A recovery that began inside a batch would remove intact records.
        if metadata.len() != outline.size && end_of(&point.segment, &file)? != point.end {
            return None;
        }
        let span = point.end.abs_diff(outline.base);
        let offsets = entries(
            &point.segment.offset_index,
            &read(SegmentFile::OffsetIndex)?,
        )?;
        let times = entries(&point.segment.time_index, &read(SegmentFile::TimeIndex)?)?;
        let aborted = read(SegmentFile::TransactionIndex)?;
        let aborted = transaction_index::decode_below(&aborted, point.end)?;
        if !offset_index::is_sane(&offsets, outline.size, span)
            || !time_index::is_sane(&times, span)
            || !outline.aborts.matches(&aborted)
        {
            return None;
        }
        let mut segment = recover::empty_segment(folder, outline.base, config);
        point.segment.fill(&mut segment);
        Some(Self {
            progress: Some(Progress {
                segment,
                next_offset: point.end,
                producers: point.producers,
                aborted,
            }),
            sealed: point.sealed,
            known: KnownPart {
                end: point.end,
                last_epoch: point.last_epoch,
                high_watermark: point.high_watermark,
            },
        })
    }

    /// Returns what the point knows about an earlier segment.
    pub(super) fn sealed(&self, base: Offset) -> Option<Outline> {
        let at = self.sealed.binary_search_by_key(&base, |known| known.base);
        self.sealed.get(at.ok()?).copied()
    }

    /// Returns the progress at the point, if that is in the segment at `base`.
    pub(super) fn take_progress(&mut self, base: Offset) -> Option<(Progress, KnownPart)> {
        let is_here = |progress: &mut Progress| progress.segment.base_offset == base;
        Some((self.progress.take_if(is_here)?, self.known))
    }
}

/// Returns the offset after the batch that ends at the point. If one read covers all batches before the
/// point, this also verifies them.
fn end_of(segment: &PartialSegment, file: &File) -> Option<Offset> {
    let is_short = segment.outline.size <= WINDOW_BYTES as u64;
    let last_entry = segment.offset_index.last().filter(|_| !is_short);
    let start = last_entry.map_or(0, |entry| u64::from(entry.position));
    let mut walk = BatchWalk::new(file, start, segment.outline.size, WINDOW_BYTES);
    let mut end = segment.outline.base;
    while let Some(batch) = walk.next().ok()? {
        if is_short {
            walk.verify(&batch).ok()?;
        }
        end = batch.header.next_offset();
    }
    Some(end)
}

/// Returns all entries of an index up to the point. Its file may have later ones.
fn entries<E: IndexEntry + PartialEq>(index: &Index<E>, file: &[u8]) -> Option<Vec<E>> {
    let buffered = index.encode_buffered(|_| true);
    let in_file = file.get(..usize::try_from(buffered.position).ok()?)?;
    let mut all = index::decode_all::<E>(in_file)?;
    all.extend(index::decode_all::<E>(&buffered.bytes)?);
    (all.last().copied() == index.last()).then_some(all)
}
