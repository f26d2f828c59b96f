//! Rewrites a compacted segment with other batches in place of its corrupt ranges. Rules: H-14.
//!
//! **Crash safety**: the segment is swapped like a cleaned one (L-45).

use strandline_records::Batch;

use super::output::CleanedSegment;
use super::plan::SealedView;
use super::refill::{Compaction, Refill};
use super::source::SegmentSource;
use crate::cleaner::swap::replace_segments;
use crate::corruption::CorruptRange;
use crate::error::LogError;
use crate::log::Log;

const BUFFER_BYTES: usize = 256 << 10;

/// Prepares the repair of a corrupt range. Returns `None` unless the cleaner may have rewritten its segment.
/// Blocks.
pub fn refill_for(log: &Log, corrupt: &CorruptRange) -> Result<Option<Refill>, LogError> {
    let facts = log
        .compaction()
        .cleaner_view()
        .filter(|_| log.compaction().cleanings().is_some());
    let Some(facts) = facts.filter(|facts| corrupt.damage.to <= facts.active_base) else {
        return Ok(None);
    };
    let cleaned_to = facts.cleaned_to.unwrap_or(0);
    let producers = log.compaction().producer_positions().into_values();
    let kept = producers
        .filter_map(|producer| producer.last_offset)
        .chain([cleaned_to - 1]);
    let compaction = Compaction {
        cleaned_to,
        removed_end: log.compaction().tombstones().removed_end(),
        kept_batches: kept
            .filter(|offset| corrupt.offsets().contains(offset))
            .collect(),
        abort_markers: log
            .aborts()
            .aborts_in(corrupt)?
            .iter()
            .map(|aborted| aborted.last_offset)
            .collect(),
    };
    Ok(Some(Refill::new(corrupt.clone(), compaction)))
}

/// Rewrites each segment that has a refill for all its corrupt ranges, unless the cleaner is at work. Returns
/// the repaired corrupt ranges. Blocks.
pub fn splice(log: &Log, refills: &[Refill]) -> Result<Vec<CorruptRange>, LogError> {
    let Some(_only_writer) = log.compaction().try_lock_rewrites() else {
        return Ok(Vec::new());
    };
    let end = refills.iter().map(|refill| refill.corrupt.damage.to).max();
    let folder = log.local.use_folder()?;
    let mut repaired = Vec::new();
    log.local.dir().check_space()?;
    for segment in log.compaction().sealed_below(end.unwrap_or(0))? {
        let offsets = segment.id.base_offset..segment.next_offset;
        if !refills
            .iter()
            .any(|refill| offsets.contains(&refill.corrupt.damage.from))
        {
            continue;
        }
        let refill_of = |corrupt: &CorruptRange| {
            let own = |refill: &&Refill| {
                (&refill.corrupt.damage, refill.corrupt.generation)
                    == (&corrupt.damage, corrupt.generation)
            };
            refills.iter().find(own)
        };
        let corrupt_ranges = log.checker().find_corruption(offsets)?;
        let Some(own) = corrupt_ranges
            .iter()
            .map(refill_of)
            .collect::<Option<Vec<_>>>()
        else {
            continue;
        };
        CleanedSegment::discard_all(&folder)?;
        let written =
            rewrite(log, &segment, &own).and_then(|cleaned| cleaned.finish(segment.modified_ms));
        // If this fails, the next round or startup removes the files.
        let discard = || drop(CleanedSegment::discard_all(&folder));
        match replace_segments(
            &log.local,
            &[segment.id],
            written.inspect_err(|_| discard())?,
        ) {
            Ok(true) => repaired.extend(corrupt_ranges),
            Ok(false) => discard(),
            Err(error) => {
                log.local.fail_dir(error);
                return Err(LogError::Closed);
            }
        }
    }
    Ok(repaired)
}

fn rewrite(
    log: &Log,
    segment: &SealedView,
    refills: &[&Refill],
) -> Result<CleanedSegment, LogError> {
    let base = segment.id.base_offset;
    let interval = log.config().index_interval_bytes;
    let mut output = CleanedSegment::create(&log.folder(), base, interval, BUFFER_BYTES)?;
    let mut source = SegmentSource::open(log, segment, BUFFER_BYTES)?;
    let mut aborted = log
        .aborts()
        .aborted_transactions(base, segment.next_offset)?;
    aborted.sort_unstable_by_key(|abort| abort.last_offset);
    let mut append = |batch: &Batch| {
        let header = batch.header();
        if let Ok(at) =
            aborted.binary_search_by_key(&header.last_offset(), |abort| abort.last_offset)
            && header.record_count > 0
        {
            output.note_aborted(aborted[at]);
        }
        output.append(batch, segment.modified_ms)
    };
    let mut position = 0;
    for refill in refills.iter().map(Some).chain([None]) {
        let damaged = refill.map_or(segment.size..segment.size, |refill| {
            refill.corrupt.damage.bytes.clone()
        });
        source.select(position..damaged.start);
        while let Some((batch, _)) = source.next()? {
            append(&batch)?;
        }
        refill
            .iter()
            .flat_map(|refill| &refill.batches)
            .try_for_each(&mut append)?;
        position = damaged.end;
    }
    Ok(output)
}
