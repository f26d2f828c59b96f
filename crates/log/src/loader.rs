//! Loads a partition directory, and recovers it after a crash (L-20…L-26, L-28).

mod epochs;
mod listing;
mod recover;
mod removal;
mod resume;
mod swap;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use strandline_types::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::error::LogError;
use crate::leader_epochs::LeaderEpochs;
use crate::log_parts::LogParts;
use crate::offsets::LogOffsets;
use crate::producer_state::ProducerState;
use crate::replay::{self, Extent};
use crate::resume::point::ResumePoint;
use crate::segment::{Segment, SegmentFile};
use crate::segments::Segments;
use crate::stop_summary::StopSummary;
use crate::sys;
use epochs::EpochSpans;
use recover::{Checked, Progress, Recovery};
use resume::{KnownPart, Resumption};

pub(crate) use listing::{modified_ms, names, segment_bases};
pub(crate) use removal::{remove_segments, truncate_segment};

/// The inputs for loading a partition.
pub(crate) struct LoadRequest<'r> {
    pub(crate) partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) folder: Arc<Path>,
    pub(crate) config: LogConfig,
    /// The directory was closed cleanly.
    pub(crate) is_clean: bool,
    /// Any part of the unflushed writes may be missing.
    pub(crate) power_was_lost: bool,
    /// Truncate the log at a corrupt batch. If false, a corrupt header is an error and checksums
    /// are left to readers.
    pub(crate) may_truncate: bool,
    /// Fail instead of accepting or removing batches that a crash cannot explain.
    pub(crate) is_strict: bool,
    /// The segment metadata saved at a clean shutdown. Empty otherwise.
    pub(crate) stop_summary: &'r StopSummary,
    /// The point that a killed process has saved in this boot.
    pub(crate) resume_point: Option<ResumePoint>,
    /// The checkpointed recovery point, or 0 if there is none.
    pub(crate) recovery_point: Offset,
    pub(crate) is_recovery_point_known: bool,
    pub(crate) log_start: Option<Offset>,
    pub(crate) high_watermark: Option<Offset>,
    /// Where the last cleaning ended.
    pub(crate) cleaned_to: Option<Offset>,
    /// Counts the segments that had to be recovered.
    pub(crate) recovered: &'r AtomicUsize,
}

/// The cause of an offset gap between two segments.
enum Gap {
    /// Compaction removed the records (L-42).
    Cleaned,
    /// The missing records had been flushed, or are below the log start. Later segments are kept.
    Unexplained,
    /// A power loss dropped unflushed records, but the next segment's file survived (L-20).
    Lost,
}

impl LoadRequest<'_> {
    /// Classifies the gap between `end` of the previous segment and `base`.
    fn gap_before(&self, base: Offset, end: Offset) -> Gap {
        let was_cleaned = self.cleaned_to.is_some_and(|to| base <= to);
        let is_unflushed =
            !self.is_clean && end >= self.recovery_point && base > self.recovery_point;
        // An interrupted retention pass can leave a gap below the log start, which is no reason to
        // remove later segments. A gap that extends past the log start lacks live records.
        let is_remnant = self.log_start.is_some_and(|start| base <= start);
        // Compaction cannot explain a gap above the checkpointed recovery point, because the
        // cleaner writes that checkpoint before it replaces any segment. The writer adds a log to
        // the checkpoint before its first roll, so a log without an entry was copied here or has
        // lost its entry.
        let may_be_cleaned = self.config.compact && !(is_unflushed && self.is_recovery_point_known);
        if was_cleaned || may_be_cleaned {
            Gap::Cleaned
        } else if is_unflushed && !is_remnant {
            Gap::Lost
        } else {
            Gap::Unexplained
        }
    }
}

/// Loads one partition. Fails on a read error or on corruption below the recovery point. Only this
/// partition then goes offline.
pub(crate) fn load(mut request: LoadRequest<'_>) -> Result<LogParts, LogError> {
    let folder = Arc::clone(&request.folder);
    removal::flush_interrupted(&folder)?;
    swap::finish_swaps(&folder)?;
    let bases = listing::segment_bases(&folder)?;
    let point = request.resume_point.take();
    let resumption = point.and_then(|point| Resumption::of(point, &folder, &request.config));
    let mut loaded = load_segments(&request, &bases, resumption)?;
    let closed_at =
        (request.is_clean && request.is_recovery_point_known).then_some(request.recovery_point);
    if request.is_strict && closed_at.is_some_and(|end| end != loaded.log_end) {
        let why = "the log does not end where it was closed";
        return Err(LogError::corrupt(&*folder, why));
    }
    let checkpointed = request.log_start.unwrap_or(0);
    if loaded.log_end < checkpointed && !bases.is_empty() {
        tracing::warn!(
            partition = %request.partition, log_end = loaded.log_end, log_start = checkpointed,
            "the log ends below its start offset; replacing it with an empty log at that offset" // L-22
        );
        remove_segments(&folder, &bases)?;
        loaded = start_empty(&folder, checkpointed)?;
    } else if bases.is_empty() {
        loaded = start_empty(&folder, checkpointed)?;
    }
    let log_end = loaded.log_end;
    let first_base = loaded.segments.first_base();
    let log_start = if request.config.remote {
        request.log_start.unwrap_or(first_base) // L-26
    } else {
        checkpointed.max(first_base)
    };
    let local_log_start = log_start.max(first_base);
    let is_log_start_known =
        !request.config.remote || request.log_start.is_some() || log_start == 0;
    let hidden_start = request.log_start.filter(|start| *start < log_start);
    let producers = load_producers(&request, &mut loaded)?;
    loaded.note_transactions(&producers, &bases);
    let epochs = load_epochs(&request, &loaded, hidden_start.unwrap_or(log_start))?;
    // The point has forgotten the transactions that ended below its own high watermark.
    let high_watermark = request
        .high_watermark
        .max(loaded.known.map(|known| known.high_watermark))
        .unwrap_or(local_log_start)
        .clamp(local_log_start, log_end);
    let offsets = LogOffsets {
        log_start,
        local_log_start,
        last_stable: high_watermark,
        high_watermark,
        written_end: log_end,
        log_end,
    };
    Ok(LogParts {
        partition: request.partition,
        topic_id: request.topic_id,
        folder,
        config: request.config,
        segments: loaded.segments,
        producers,
        epochs,
        offsets,
        recovery_point: request.recovery_point.min(log_end),
        cleaned_to: request.cleaned_to.filter(|to| *to <= log_end), // L-49
        is_changed: loaded.was_recovered || request.recovery_point != log_end || !request.is_clean,
        is_log_start_known,
        hidden_start,
    })
}

struct LoadedSegments {
    segments: Segments,
    log_end: Offset,
    /// The log was truncated or validated batch by batch.
    was_recovered: bool,
    /// The producer state at the log end, if the last segment was recovered.
    producers: Option<ProducerState>,
    /// What a resume point has spared the recovery.
    known: Option<KnownPart>,
    /// The recovery has scanned all batches from this offset.
    scanned_from: Offset,
    scanned_epochs: EpochSpans,
}

impl LoadedSegments {
    fn note_transactions(&mut self, producers: &ProducerState, bases: &[Offset]) {
        let has_markers = producers
            .entries()
            .values()
            .any(|producer| producer.coordinator_epoch >= 0);
        for base in bases {
            if let Some(segment) = self.segments.at_mut(*base) {
                segment.had_transactions = has_markers;
            }
        }
    }

    fn extents(&self) -> Vec<Extent> {
        self.segments
            .with_ends(self.log_end)
            .map(|(segment, end)| Extent::of(segment, end))
            .collect()
    }
}

fn start_empty(folder: &Path, base: Offset) -> Result<LoadedSegments, LogError> {
    let path = SegmentFile::Log.path(folder, base);
    sys::open(&path, true).map_err(|e| LogError::io("create", path, e))?;
    let segments = Segments::new(
        VecDeque::new(),
        Segment::new(base, listing::modified_ms(folder), 0),
    );
    Ok(LoadedSegments {
        segments,
        log_end: base,
        was_recovered: true,
        producers: None,
        known: None,
        scanned_from: base,
        scanned_epochs: EpochSpans::default(),
    })
}

/// Checks or recovers each segment in order. Stops at a segment that had to be truncated (L-20).
fn load_segments(
    request: &LoadRequest<'_>,
    bases: &[Offset],
    resumption: Option<Resumption>,
) -> Result<LoadedSegments, LogError> {
    let mut loading = Loading {
        request,
        bases,
        segments: VecDeque::new(),
        log_end: 0,
        was_recovered: false,
        producers: None,
        resumption,
        known: None,
        scanned_from: request.recovery_point,
        scanned_epochs: EpochSpans::default(),
    };
    for (at, base) in bases.iter().copied().enumerate() {
        if !loading.check_continuity(at, base)? || !loading.load(at, base)? {
            break;
        }
    }
    Ok(loading.finish())
}

/// The state of a load in progress: the segments and the log end offset so far.
struct Loading<'r> {
    request: &'r LoadRequest<'r>,
    bases: &'r [Offset],
    segments: VecDeque<Segment>,
    log_end: Offset,
    was_recovered: bool,
    /// The producer state and the offset up to which it is valid.
    producers: Option<(ProducerState, Offset)>,
    resumption: Option<Resumption>,
    known: Option<KnownPart>,
    scanned_from: Offset,
    scanned_epochs: EpochSpans,
}

impl Loading<'_> {
    /// Checks the segment's base offset against the end of the previous segment. Returns false if
    /// this segment and all later ones had to be removed.
    fn check_continuity(&mut self, at: usize, base: Offset) -> Result<bool, LogError> {
        let request = self.request;
        let log_end = self.log_end;
        if at == 0 || base == log_end {
            return Ok(true);
        }
        if base < log_end {
            let path = SegmentFile::Log.path(&request.folder, base);
            let why = format!("it begins before offset {log_end}");
            return Err(LogError::corrupt(path, why));
        }
        match request.gap_before(base, log_end) {
            Gap::Cleaned => Ok(true),
            Gap::Unexplained if request.is_strict => {
                let why = format!("the offsets {log_end} to {base} (exclusive) are missing");
                Err(LogError::corrupt(&*request.folder, why))
            }
            Gap::Unexplained => {
                tracing::warn!(
                    partition = %request.partition, log_end, base,
                    "found an offset gap between two segments; keeping both"
                );
                Ok(true)
            }
            Gap::Lost => {
                tracing::warn!(
                    partition = %request.partition, base, log_end,
                    reason = "the end of the previous segment was not flushed",
                    deleted_segments = self.bases.len() - at,
                    "truncated the log after its last valid batch"
                );
                remove_segments(&request.folder, self.bases.get(at..).unwrap_or(&[]))?;
                self.was_recovered = true;
                Ok(false)
            }
        }
    }

    /// Loads a segment. Returns false if it was truncated, which ends the log.
    fn load(&mut self, at: usize, base: Offset) -> Result<bool, LogError> {
        let request = self.request;
        let next_base = self.bases.get(at + 1).copied();
        let is_unflushed = next_base.is_none_or(|next| next > request.recovery_point);
        let mut may_truncate = request.may_truncate && is_unflushed;
        let resumption = self.resumption.as_mut().filter(|_| is_unflushed);
        if let Some((progress, known)) = resumption.and_then(|point| point.take_progress(base)) {
            self.known = Some(known);
            self.skip_to(known.end);
            return self.recover(at, base, Some(progress), may_truncate);
        }
        let outline = (self.resumption.as_ref()).and_then(|point| point.sealed(base));
        let checked = recover::check_segment(
            &request.folder,
            base,
            next_base,
            request.stop_summary.segment(&request.partition, base),
            outline,
            &request.config,
        )?;
        let reason = match checked {
            // The killed process has completed the segment's files.
            Checked::Good(segment, end)
                if is_unflushed && outline.is_some_and(|known| known.describes(&segment)) =>
            {
                recover::release_preallocated(&request.folder, base)?;
                self.accept(segment, end);
                return Ok(true);
            }
            // The segment has data that was not flushed when the broker stopped.
            Checked::Good(_, end)
                if !request.is_clean && is_unflushed && end != request.recovery_point =>
            {
                "the broker was not stopped cleanly".into()
            }
            // Only flushed records are left, but the indexes may have torn entries of lost ones.
            Checked::Good(..) if !request.is_clean && is_unflushed && request.power_was_lost => {
                may_truncate = false;
                "the machine lost power".into()
            }
            Checked::Good(segment, end) => {
                self.accept(segment, end);
                return Ok(true);
            }
            Checked::Damaged(reason) => reason,
        };
        tracing::debug!(partition = %request.partition, base, reason, "recovering a segment");
        self.recover(at, base, None, may_truncate)
    }

    /// Adds a segment that needs no recovery.
    fn accept(&mut self, segment: Segment, end: Offset) {
        if segment.size > 0 {
            self.skip_to(end);
        }
        self.segments.push_back(segment);
        self.log_end = end;
    }

    /// Records that the batches before `end` are not scanned.
    fn skip_to(&mut self, end: Offset) {
        self.scanned_from = self.scanned_from.max(end);
        self.scanned_epochs = EpochSpans::default();
    }

    /// Recovers a segment. Returns false if it was truncated.
    fn recover(
        &mut self,
        at: usize,
        base: Offset,
        resumed: Option<Progress>,
        may_truncate: bool,
    ) -> Result<bool, LogError> {
        let request = self.request;
        let next_base = self.bases.get(at + 1).copied();
        request.recovered.fetch_add(1, Ordering::Relaxed);
        let before: Vec<Extent> = self
            .segments
            .iter()
            .zip(self.bases.iter().skip(1).copied())
            .map(|(segment, end)| Extent::of(segment, end))
            .collect();
        let recovery = Recovery {
            folder: &request.folder,
            before: &before,
            base,
            next_base,
            later: self.bases.get(at + 1..).unwrap_or(&[]),
            config: &request.config,
            recovery_point: request.recovery_point,
            may_truncate,
            // After a power loss, unflushed bytes can have any content.
            strict_below: match (request.is_strict, request.power_was_lost) {
                (false, _) => 0,
                (true, true) => request.recovery_point,
                (true, false) => Offset::MAX,
            },
        };
        let recovered = recovery.run(resumed, &mut self.scanned_epochs)?;
        self.was_recovered = true;
        self.log_end = recovered.next_offset;
        self.producers = Some((recovered.producers, self.log_end));
        self.segments.push_back(recovered.segment);
        if let Some(reason) = &recovered.truncation_reason {
            tracing::warn!(
                partition = %request.partition, base, log_end = self.log_end, reason,
                deleted_segments = self.bases.len() - at - 1,
                "truncated the log after its last valid batch"
            );
        }
        Ok(recovered.truncation_reason.is_none())
    }

    fn finish(mut self) -> LoadedSegments {
        let log_end = self.log_end;
        let producers = self.producers;
        let active = self.segments.pop_back();
        LoadedSegments {
            segments: Segments::new(
                self.segments,
                active.unwrap_or_else(|| Segment::new(0, 0, 0)),
            ),
            log_end,
            was_recovered: self.was_recovered,
            producers: producers.filter(|(_, at)| *at == log_end).map(|(p, _)| p),
            known: self.known,
            scanned_from: self.scanned_from,
            scanned_epochs: self.scanned_epochs,
        }
    }
}

/// Rebuilds the producer state from the latest valid snapshot and the batches after it (L-24).
fn load_producers(
    request: &LoadRequest<'_>,
    loaded: &mut LoadedSegments,
) -> Result<ProducerState, LogError> {
    let extents = loaded.extents();
    let bases: Vec<Offset> = extents.iter().map(|e| e.base).collect();
    let snapshot = listing::newest_snapshot(&request.folder, loaded.log_end, &bases)?;
    match loaded.producers.take() {
        Some(producers) => Ok(producers),
        None => replay::producers_at(&request.folder, &extents, snapshot, loaded.log_end),
    }
}

/// Loads the leader epoch checkpoint and corrects it from the recovered batches (L-23).
fn load_epochs(
    request: &LoadRequest<'_>,
    loaded: &LoadedSegments,
    log_start: Offset,
) -> Result<LeaderEpochs, LogError> {
    let folder = &request.folder;
    let mut stored = LeaderEpochs::read(folder)?;
    // A power loss may have undone an increase of the log start offset. The file then lacks the
    // oldest epochs and must be rebuilt.
    let first = log_start.max(loaded.segments.first_base());
    let begins_late = |epochs: &LeaderEpochs| {
        let begins = epochs.entries().first().map(|entry| entry.start_offset);
        begins.is_some_and(|begins| begins > first)
    };
    let mut changed = !request.is_clean && stored.as_ref().is_some_and(begins_late);
    if changed {
        stored = None;
    }
    let unchecked_end = if loaded.was_recovered {
        request.recovery_point.min(loaded.log_end)
    } else {
        loaded.log_end
    };
    // The writer saves an epoch before its first batch, and a resume point has the last batch's epoch.
    let known = loaded.known.filter(|known| {
        let last_epoch = |epochs: &LeaderEpochs| epochs.epoch_for_offset(known.end - 1);
        known.last_epoch.is_some() && stored.as_ref().and_then(last_epoch) == known.last_epoch
    });
    let is_contradicted = |stored: &LeaderEpochs| {
        epochs::is_contradicted(stored, folder, &loaded.extents(), unchecked_end)
    };
    if known.is_none() && stored.as_ref().is_some_and(is_contradicted) {
        tracing::warn!(partition = %request.partition, "repairing a damaged leader-epoch-checkpoint from the batches");
        stored = None;
        changed = true;
    }
    let known_end = known.map_or(0, |known| known.end);
    let from = match stored {
        None => loaded.segments.first_base(),
        Some(_) => unchecked_end
            .max(known_end)
            .max(loaded.segments.first_base()),
    };
    let is_strict = request.is_strict && !request.power_was_lost && stored.is_some();
    let mut epochs = stored.unwrap_or_default();
    changed |= epochs.truncate_from_end(loaded.log_end);
    let correction = if from >= loaded.scanned_from {
        loaded.scanned_epochs.correct(&mut epochs, from)
    } else {
        EpochSpans::read(folder, &loaded.extents(), from)?.correct(&mut epochs, from)
    };
    changed |= correction.is_changed;
    if is_strict && correction.has_other_epoch {
        let why = "a leader epoch differs from the log's history";
        return Err(LogError::corrupt(&**folder, why));
    }
    // If a tiered log has no checkpointed start offset, older records may be in the bucket. Keep
    // their epochs (L-26, S-13).
    if !request.config.remote || request.log_start.is_some() {
        changed |= epochs.truncate_from_start(log_start);
    }
    if changed {
        let path = folder.join(crate::leader_epochs::FILE_NAME);
        sys::replace_file(&path, epochs.encode().as_bytes(), false)?;
    }
    Ok(epochs)
}
