//! Rewrites a compacted segment with other batches in place of its flaws. Rules: H-14.
//!
//! **Crash safety**: the segment is swapped like a cleaned one (L-45).

use strandline_records::Batch;

use super::output::CleanedSegment;
use super::plan::SealedView;
use super::refill::{Compaction, Refill};
use super::source::SegmentSource;
use crate::error::LogError;
use crate::flaw::Flaw;
use crate::log::Log;

const BUFFER_BYTES: usize = 256 << 10;

/// Prepares the repair of a flaw. Returns `None` unless the cleaner may have rewritten its segment.
/// Blocks.
pub fn refill_for(log: &Log, flaw: &Flaw) -> Result<Option<Refill>, LogError> {
    let facts = log.cleaner_view().filter(|_| log.cleanings().is_some());
    let Some(facts) = facts.filter(|it| flaw.damage.to <= it.active_base) else {
        return Ok(None);
    };
    let cleaned_to = facts.cleaned_to.unwrap_or(0);
    let producers = log.producer_positions().into_values();
    let kept = producers
        .filter_map(|it| it.last_offset)
        .chain([cleaned_to - 1]);
    let compaction = Compaction {
        cleaned_to,
        removed_end: log.tombstones().removed_end(),
        kept_batches: kept.filter(|it| flaw.offsets().contains(it)).collect(),
        abort_markers: log
            .aborts_in(flaw)?
            .iter()
            .map(|it| it.last_offset)
            .collect(),
    };
    Ok(Some(Refill::new(flaw.clone(), compaction)))
}

/// Rewrites each segment that has a refill for all its flaws, unless the cleaner is at work. Returns
/// the repaired flaws. Blocks.
pub fn splice(log: &Log, refills: &[Refill]) -> Result<Vec<Flaw>, LogError> {
    let Some(_only_writer) = log.rewrite_lock.try_lock() else {
        return Ok(Vec::new());
    };
    let end = refills.iter().map(|it| it.flaw.damage.to).max();
    let folder = log.use_folder()?;
    let mut repaired = Vec::new();
    log.check_space()?;
    for segment in log.sealed_below(end.unwrap_or(0))? {
        let offsets = segment.id.base_offset..segment.next_offset;
        if !refills
            .iter()
            .any(|it| offsets.contains(&it.flaw.damage.from))
        {
            continue;
        }
        let refill_of = |flaw: &Flaw| {
            let own = |it: &&Refill| {
                (&it.flaw.damage, it.flaw.generation) == (&flaw.damage, flaw.generation)
            };
            refills.iter().find(own)
        };
        let flaws = log.find_flaws(offsets)?;
        let Some(own) = flaws.iter().map(refill_of).collect::<Option<Vec<_>>>() else {
            continue;
        };
        CleanedSegment::discard_all(&folder)?;
        let written = rewrite(log, &segment, &own).and_then(|it| it.finish(segment.modified_ms));
        // If this fails, the next round or startup removes the files.
        let discard = || drop(CleanedSegment::discard_all(&folder));
        match log.replace_segments(&[segment.id], written.inspect_err(|_| discard())?) {
            Ok(true) => repaired.extend(flaws),
            Ok(false) => discard(),
            Err(error) => {
                log.fail_dir(error);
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
    let mut aborted = log.aborted_transactions(base, segment.next_offset)?;
    aborted.sort_unstable_by_key(|it| it.last_offset);
    let mut append = |batch: &Batch| {
        let header = batch.header();
        if let Ok(at) = aborted.binary_search_by_key(&header.last_offset(), |it| it.last_offset)
            && header.record_count > 0
        {
            output.note_aborted(aborted[at]);
        }
        output.append(batch, segment.modified_ms)
    };
    let mut position = 0;
    for refill in refills.iter().map(Some).chain([None]) {
        let damaged = refill.map_or(segment.size..segment.size, |it| {
            it.flaw.damage.bytes.clone()
        });
        source.select(position..damaged.start);
        while let Some((batch, _)) = source.next()? {
            append(&batch)?;
        }
        refill
            .iter()
            .flat_map(|it| &it.batches)
            .try_for_each(&mut append)?;
        position = damaged.end;
    }
    Ok(output)
}
