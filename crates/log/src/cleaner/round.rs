//! One cleaning round: builds the offset map of the dirty part, then rewrites the segments
//! (L-41…L-45).

use std::collections::HashMap;
use std::sync::Arc;

use strandline_records::{
    Batch, BatchError, BatchHeader, Compacted, DecompressedBatch, DeleteHorizon,
    EndTransactionMarker,
};
use strandline_types::{Offset, ProducerId, TopicPartition};

use super::offset_map::OffsetMap;
use super::output::CleanedSegment;
use super::plan::{CleanPlan, GroupFacts, SealedView, can_merge, expires_by_arrival};
use super::retention::{BatchFacts, decide_batch, keeps_record, placeholder};
use super::source::SegmentSource;
use super::throttle::Throttle;
use super::transactions::CleanedTransactions;
use crate::cleaner::options::CleanerOptions;
use crate::cleaner::swap::replace_segments;
use crate::config::LogConfig;
use crate::error::LogError;
use crate::leader_epochs::LeaderEpochs;
use crate::local_log::FolderGuard;
use crate::log::{Log, ProducerPosition};
use crate::segment::SegmentId;
use crate::transaction_index::AbortedTransaction;

/// The reason why a round did not complete. Segments that it already replaced stay replaced.
#[derive(Debug)]
pub(crate) enum RoundError {
    /// The cleaner or the log was stopped.
    Stopped,
    /// The log changed concurrently. The next round uses the new state.
    Changed,
    /// The log could not be read or written.
    Failed(LogError),
}

pub(crate) struct Round<'r> {
    log: &'r Arc<Log>,
    /// Keeps the partition directory from being deleted. `None` before the round starts, while the
    /// round is throttled, and if the log was deleted.
    folder: Option<FolderGuard<'r>>,
    plan: CleanPlan,
    config: LogConfig,
    now_ms: i64,
    throttle: &'r Throttle,
    max_map_bytes: usize,
    load_factor: f64,
    /// The log's file generation at the start of the round. A truncation changes the generation.
    file_generation: u64,
    /// Size of the read buffer and of the write buffer.
    buffer_bytes: usize,
    max_decompressed_bytes: usize,
    report: CleanReport,
}

/// The state that decides which batches are kept during the rewrite.
struct Pass<'r> {
    map: &'r OffsetMap,
    transactions: CleanedTransactions,
    producers: HashMap<ProducerId, ProducerPosition>,
    epochs: LeaderEpochs,
    /// A batch was too large to decompress and was kept unchanged.
    has_oversized: bool,
    /// The offset after the last tombstone or marker that was removed.
    removed_end: Offset,
}

/// Segments that are merged into one.
struct Group {
    output: CleanedSegment,
    old: Vec<SegmentId>,
    old_bytes: u64,
    modified_ms: i64,
    has_late_segment: bool,
    /// At least one batch was rewritten or removed.
    is_changed: bool,
}

impl<'r> Round<'r> {
    pub(crate) fn new(
        log: &'r Arc<Log>,
        plan: CleanPlan,
        now_ms: i64,
        options: &CleanerOptions,
        throttle: &'r Throttle,
    ) -> Self {
        let threads = options.threads.max(1);
        Self {
            log,
            folder: None,
            plan,
            config: log.config(),
            now_ms,
            throttle,
            max_map_bytes: options.dedupe_buffer_bytes / threads,
            load_factor: options.load_factor,
            file_generation: log.local.files.generation(),
            buffer_bytes: options.io_buffer_bytes / threads / 2,
            max_decompressed_bytes: options.max_decompressed_bytes,
            report: CleanReport {
                partition: log.partition().clone(),
                read_bytes: 0,
                written_bytes: 0,
                replaced_bytes: 0,
                map_utilization: 0.0,
            },
        }
    }

    pub(crate) fn run(mut self) -> Result<CleanReport, RoundError> {
        let log = self.log;
        let _only_writer = log.compaction().lock_rewrites();
        // Cleaning needs free space, because it writes new segments before it deletes old ones.
        self.log.local.dir().check_space()?;
        let producers = self.log.compaction().producer_positions();
        // A record may only be removed once the record that supersedes it is durable. Removals also
        // depend on transaction markers and on each producer's last batch. These may be past the
        // plan's end, so flush the whole log.
        if let Err(error) = self.log.flusher().flush_appended() {
            if error.is_transient() {
                return Err(RoundError::Failed(error)); // the fsync itself did not fail
            }
            // The kernel reports a failed flush only once. A retry would succeed although data was
            // lost (L-27).
            self.log.local.fail_dir(error);
            return Err(RoundError::Stopped);
        }
        // Compaction creates offset gaps, and recovery treats a gap above the recovery point as
        // data loss. So checkpoint the recovery point first (L-20).
        self.log.local.dir().write_recovery_checkpoint()?;
        CleanedSegment::discard_all(self.folder.insert(self.log.local.use_folder()?))?;
        self.file_generation = self.log.local.files.generation();
        let segments = self.log.compaction().sealed_below(self.plan.end)?;
        let Some(first) = segments.first().map(|s| s.id.base_offset) else {
            return Err(RoundError::Changed);
        };
        let aborted = self
            .log
            .aborts()
            .aborted_transactions(first, self.plan.end)?;
        let (map, end) = self.build_map(&segments, &aborted)?;
        self.report.map_utilization = map.utilization();
        let pass = Pass {
            map: &map,
            transactions: CleanedTransactions::new(aborted),
            producers,
            epochs: self.log.epochs().history(),
            has_oversized: false,
            removed_end: 0,
        };
        self.clean(&segments, end, pass)?;
        self.folder = None;
        self.log.compaction().set_cleaned_to(end)?;
        Ok(self.report)
    }

    /// Builds the offset map of the dirty part. Also returns the end of the mapped range, which is
    /// before the end of the plan if the map fills up.
    fn build_map(
        &mut self,
        segments: &[SealedView],
        aborted: &[AbortedTransaction],
    ) -> Result<(OffsetMap, Offset), RoundError> {
        let first_dirty = self.plan.first_dirty;
        let dirty = || segments.iter().filter(|s| s.next_offset > first_dirty);
        let keys: i64 = dirty().map(|s| s.next_offset - s.id.base_offset).sum();
        let keys = u64::try_from(keys).unwrap_or(0);
        let mut map = OffsetMap::new(first_dirty, keys, self.max_map_bytes, self.load_factor);
        // Skip transactions that ended before the dirty part. This scan never sees their markers.
        let open = aborted.iter().filter(|a| a.last_offset >= first_dirty);
        let mut transactions = CleanedTransactions::new(open.copied().collect());
        for segment in dirty() {
            let mut source = self.source(segment)?;
            while let Some(batch) = self.read(&mut source)? {
                let header = batch.header();
                if header.last_offset() < first_dirty {
                    continue;
                }
                let is_data = if header.attributes.is_control() {
                    transactions.on_control(&header, self.marker(&batch)?);
                    false
                } else {
                    !transactions.on_data(&header)
                };
                if is_data && !self.put_keys(&mut map, batch)? {
                    let end = map.latest() + 1;
                    return Ok((map, end));
                }
                map.mark_scanned(header.last_offset());
            }
        }
        Ok((map, self.plan.end))
    }

    /// Adds the keys of `batch` to the map. Returns false if the map is full.
    fn put_keys(&self, map: &mut OffsetMap, batch: Batch) -> Result<bool, RoundError> {
        let first_dirty = self.plan.first_dirty;
        let mut has_room = true;
        let Some(open) = self.open(batch)? else {
            return Ok(true);
        };
        let walked = open.each(|record| {
            if let Some(key) = record
                .key
                .filter(|_| record.offset >= first_dirty && has_room)
            {
                has_room = map.put(key, record.offset);
            }
        });
        walked.map_err(|e| self.damaged(&open.batch().header(), &e))?;
        Ok(has_room)
    }

    fn clean(
        &mut self,
        segments: &[SealedView],
        end: Offset,
        mut pass: Pass<'_>,
    ) -> Result<(), RoundError> {
        let mut group: Option<Group> = None;
        for segment in segments.iter().take_while(|s| s.id.base_offset < end) {
            if let Some(full) = group.take_if(|g| !can_merge(&g.facts(), segment, &self.config)) {
                self.close(full, &pass)?;
            }
            let mut open = match group.take() {
                Some(open) => open,
                None => self.begin(segment)?,
            };
            if let Err(error) = self.clean_segment(segment, &mut open, &mut pass) {
                // If this fails, the next round or startup removes the files.
                let _ = self.discard(open.base());
                return Err(error);
            }
            open.old.push(segment.id);
            open.old_bytes += segment.size;
            open.has_late_segment |= expires_by_arrival(segment, &self.config);
            open.modified_ms = open.modified_ms.max(segment.modified_ms);
            group = Some(open);
        }
        group.map_or(Ok(()), |last| self.close(last, &pass))
    }

    fn begin(&self, segment: &SealedView) -> Result<Group, RoundError> {
        let output = CleanedSegment::create(
            &self.log.folder(),
            segment.id.base_offset,
            self.config.index_interval_bytes,
            self.buffer_bytes,
        )?;
        Ok(Group {
            output,
            old: Vec::new(),
            old_bytes: 0,
            modified_ms: segment.modified_ms,
            has_late_segment: false,
            is_changed: false,
        })
    }

    /// Replaces the group's old segments with its cleaned segment.
    fn close(&mut self, group: Group, pass: &Pass<'_>) -> Result<(), RoundError> {
        let base = group.base();
        let tombstones = self.log.compaction().tombstones();
        if let Err(error) = tombstones.raise(&self.log.folder(), pass.removed_end) {
            // If this fails, the next round or startup removes the files.
            let _ = self.discard(base);
            return Err(error.into());
        }
        if group.old.len() == 1 && !group.is_changed {
            return Ok(self.discard(base)?);
        }
        let segment = group.output.finish(group.modified_ms).inspect_err(|_| {
            // If this fails, the next round or startup removes the files.
            let _ = self.discard(base);
        })?;
        let size = segment.size;
        match replace_segments(&self.log.local, &group.old, segment) {
            Ok(true) => {
                self.report.written_bytes += size;
                self.report.replaced_bytes += group.old_bytes;
                Ok(())
            }
            Ok(false) => {
                self.discard(base)?;
                Err(RoundError::Changed)
            }
            Err(error) => {
                self.log.local.fail_dir(error);
                Err(RoundError::Stopped)
            }
        }
    }

    fn clean_segment(
        &mut self,
        segment: &SealedView,
        group: &mut Group,
        pass: &mut Pass<'_>,
    ) -> Result<(), RoundError> {
        let mut source = self.source(segment)?;
        while let Some(batch) = self.read(&mut source)? {
            let (output, aborted) = self.clean_batch(&batch, pass)?;
            let written = match output {
                Compacted::Unchanged => batch,
                Compacted::Rewritten(batch) => {
                    group.is_changed = true;
                    batch
                }
                Compacted::Nothing => {
                    group.is_changed = true;
                    continue;
                }
            };
            group.output.append(&written, segment.modified_ms)?;
            // Keep the index entry as long as the marker (L-44).
            if let Some(aborted) = aborted.filter(|_| written.header().record_count > 0) {
                group.output.note_aborted(aborted);
            }
            self.throttle_io(written.size_in_bytes())?;
        }
        Ok(())
    }

    fn discard(&self, base: Offset) -> Result<(), LogError> {
        let folder = self.folder.as_ref();
        folder.map_or(Ok(()), |folder| CleanedSegment::discard(folder, base))
    }

    /// Cleans one batch. For an abort marker, also returns its transaction index entry.
    fn clean_batch(
        &self,
        batch: &Batch,
        pass: &mut Pass<'_>,
    ) -> Result<(Compacted, Option<AbortedTransaction>), RoundError> {
        let header = batch.header();
        let is_control = header.attributes.is_control();
        let (is_discardable, aborted) = if is_control {
            let decision = pass.transactions.on_control(&header, self.marker(batch)?);
            (decision.is_orphan, decision.aborted)
        } else {
            (pass.transactions.on_data(&header), None)
        };
        let facts = BatchFacts {
            is_discardable,
            is_last_of_producer: pass.is_last_of_producer(&header),
            is_last_of_round: header.last_offset() == pass.map.latest(),
            follows_oversized: pass.has_oversized,
            is_awaited: header.last_offset() >= self.log.compaction().tombstones().kept_from(),
        };
        let decision = decide_batch(&header, facts, self.now_ms);
        let compacted = if decision.drops_all {
            Compacted::Nothing
        } else {
            let horizon = DeleteHorizon {
                at_ms: self.now_ms.saturating_add(self.config.delete_retention_ms),
                is_for_marker: decision.is_orphan_marker,
            };
            let horizon = header.delete_horizon_ms().is_none().then_some(horizon);
            let Some(open) = self.open(batch.clone())? else {
                pass.has_oversized = true;
                return Ok((Compacted::Unchanged, aborted));
            };
            let map = pass.map;
            let latest = pass.map.latest();
            let compacted = open.compact(
                |record| is_control || keeps_record(decision, record, |key| map.get(key), latest),
                horizon,
            );
            compacted.map_err(|e| self.damaged(&header, &e))?
        };
        let is_changed = header.record_count > 0 && !matches!(compacted, Compacted::Unchanged);
        if decision.is_past_horizon && is_changed {
            pass.removed_end = header.next_offset();
        }
        let output = match compacted {
            Compacted::Nothing if decision.keeps_if_empty => match header.record_count {
                0 => Compacted::Unchanged,
                _ => Compacted::Rewritten(batch.emptied()),
            },
            Compacted::Nothing if pass.epochs.changes_at(header.base_offset) => {
                match (header.record_count, header.producer_id) {
                    (0, -1) => Compacted::Unchanged,
                    _ => Compacted::Rewritten(placeholder(batch)),
                }
            }
            other => other,
        };
        Ok((output, aborted))
    }

    fn source(&self, segment: &SealedView) -> Result<SegmentSource, RoundError> {
        let is_gone = || !self.log.local.lock_state().segments().has(&[segment.id]);
        match SegmentSource::open(self.log, segment, self.buffer_bytes) {
            // Retention already deleted the segment.
            Err(e) if e.is_not_found() && is_gone() => Err(RoundError::Changed),
            other => Ok(other?),
        }
    }

    fn read(&mut self, source: &mut SegmentSource) -> Result<Option<Batch>, RoundError> {
        let Some((batch, read)) = source.next()? else {
            return Ok(None);
        };
        self.report.read_bytes += read as u64;
        if read > 0 {
            if self.log.compaction().must_release_folder() {
                return Err(RoundError::Changed);
            }
            self.throttle_io(read)?;
        }
        Ok(Some(batch))
    }

    /// Charges `bytes` to the throttle and waits if required.
    ///
    /// The wait may be long, so the round releases the partition directory first. If the log is
    /// deleted during the wait, that deletion also removes the partly written segment.
    fn throttle_io(&mut self, bytes: usize) -> Result<(), RoundError> {
        if let Some(until) = self.throttle.charge(bytes) {
            self.folder = None;
            self.throttle.wait_until(until);
            self.folder = Some(self.log.local.use_folder()?);
            // A truncation replaced the files.
            if self.log.local.files.generation() != self.file_generation {
                return Err(RoundError::Changed);
            }
        }
        if self.throttle.is_stopped() {
            return Err(RoundError::Stopped);
        }
        Ok(())
    }

    /// Decompresses a batch. Returns `None` if it is too large.
    fn open(&self, batch: Batch) -> Result<Option<DecompressedBatch>, RoundError> {
        let header = batch.header();
        match DecompressedBatch::new(batch, self.max_decompressed_bytes) {
            Ok(open) => Ok(Some(open)),
            Err(BatchError::DecompressedTooLarge { .. }) => Ok(None),
            Err(error) => Err(self.damaged(&header, &error)),
        }
    }

    fn marker(&self, batch: &Batch) -> Result<Option<EndTransactionMarker>, RoundError> {
        EndTransactionMarker::of_batch(batch).map_err(|e| self.damaged(&batch.header(), &e))
    }

    fn damaged(&self, header: &BatchHeader, error: &BatchError) -> RoundError {
        let reason = format!("the batch at offset {}: {error}", header.base_offset);
        RoundError::Failed(LogError::corrupt(&*self.log.folder(), reason))
    }
}

impl Group {
    fn base(&self) -> Offset {
        self.facts().base_offset
    }

    fn facts(&self) -> GroupFacts {
        self.output.facts(self.has_late_segment)
    }
}

impl Pass<'_> {
    /// Returns true for the batch from which recovery rebuilds the producer's state (L-42).
    fn is_last_of_producer(&self, header: &BatchHeader) -> bool {
        let last = self.producers.get(&header.producer_id);
        last.is_some_and(|last| match last.last_offset {
            Some(offset) => offset == header.last_offset(),
            None => header.attributes.is_control() && header.producer_epoch == last.epoch,
        })
    }
}

/// Statistics of one cleaning round.
#[derive(Debug, Clone, PartialEq)]
pub struct CleanReport {
    /// The log that was cleaned.
    pub partition: TopicPartition,
    /// Bytes read. The dirty part is read twice.
    pub read_bytes: u64,
    /// Bytes of the cleaned segments.
    pub written_bytes: u64,
    /// Bytes of the replaced segments.
    pub replaced_bytes: u64,
    /// Utilization of the offset map, 0 to 1.
    pub map_utilization: f64,
}

#[cfg(test)]
mod tests {
    use strandline_env::Clock;
    use strandline_records::{BatchBuilder, Compression};
    use strandline_types::{BrokerId, TimestampType, TopicId, TopicName, TopicPartition};

    use super::*;
    use crate::cleaner::{Cleaning, LogCleaner};
    use crate::log_dir::{LogDir, LogDirOptions};
    use crate::segment::SegmentFile;
    use crate::tail::TailBudget;
    use crate::tests::batches::BatchSpec;

    fn open(folder: &tempfile::TempDir) -> Arc<LogDir> {
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        LogDir::open(folder.path(), options).unwrap()
    }

    fn compacted(dir: &LogDir) -> Arc<Log> {
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig {
            compact: true,
            ..LogConfig::default()
        };
        dir.create_log(partition, TopicId::random(), config)
            .unwrap()
    }

    /// Writes two sealed segments, each with a record of the same key.
    fn write_a_key_twice(log: &Log) {
        for end in 1..=2 {
            let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
            batch.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
            log.appender()
                .append_as_leader(batch.build().unwrap(), 0, 0)
                .unwrap();
            log.appender().roll(0).unwrap();
            while log.local.lock_state().writer_base() < end {
                std::thread::yield_now();
            }
        }
    }

    // X-58, L-45: a recreated topic reuses the paths. Deletion does not wait for a throttled round.
    #[test]
    fn round_does_not_touch_files_of_a_recreated_log() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(&folder);
        let log = compacted(&dir);
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        log.appender().roll(0).unwrap();
        while log.local.lock_state().writer_base() == 0 {
            std::thread::yield_now();
        }
        // Nothing is dirty, so the round is first throttled while it rewrites a segment.
        let plan = CleanPlan {
            first_dirty: 1,
            end: 1,
            clean_bytes: 1,
            dirty_bytes: 0,
            overdue_ms: 0,
        };
        let throttle = Throttle::new(1.0, Clock::system());
        let options = CleanerOptions::default();
        let cleaned =
            SegmentFile::Log.path_with_suffix(&log.folder(), 0, crate::swap_steps::CLEANED);
        std::thread::scope(|scope| {
            let round = Round::new(&log, plan, 0, &options, &throttle);
            let round = scope.spawn(|| round.run());
            while throttle.charge(0).is_none() {
                std::thread::yield_now();
            }
            assert!(cleaned.try_exists().unwrap());
            log.lifecycle().delete().unwrap();
            compacted(&dir);
            assert!(!cleaned.try_exists().unwrap());
            std::fs::write(&cleaned, b"of the new one").unwrap();
            throttle.stop();
            assert!(matches!(round.join().unwrap(), Err(RoundError::Stopped)));
        });
        assert!(cleaned.try_exists().unwrap());
    }

    // A follower truncates records that its new leader does not have.
    #[test]
    fn truncation_aborts_a_running_round() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(&folder);
        let log = compacted(&dir);
        write_a_key_twice(&log);
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        log.set_high_watermark(2);
        let cleaner = LogCleaner::new(CleanerOptions {
            max_bytes_per_second: 100.0,
            ..CleanerOptions::default()
        });
        let logs = [Arc::clone(&log)];
        std::thread::scope(|scope| {
            let cleaning = scope.spawn(|| cleaner.clean_dirtiest(&logs, 0));
            while cleaner.throttle.charge(0).is_none() {
                std::thread::yield_now();
            }
            assert_eq!(log.truncator().truncate_to(2).unwrap(), 2);
            cleaner.throttle.change(f64::MAX);
            assert_eq!(cleaning.join().unwrap(), Cleaning::Interrupted);
        });
        assert!(!dir.is_offline());
        let again = cleaner.clean_dirtiest(&logs, 0);
        assert!(matches!(again, Cleaning::Done(_)), "{again:?}");
    }

    // L-40: errors caused by the deletion need no operator attention.
    #[test]
    fn deletion_during_cleaning_is_not_a_failure() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(&folder);
        let log = compacted(&dir);
        write_a_key_twice(&log);
        log.set_high_watermark(2);
        let cleaner = LogCleaner::new(CleanerOptions {
            max_bytes_per_second: 100.0,
            ..CleanerOptions::default()
        });
        let logs = [Arc::clone(&log)];
        std::thread::scope(|scope| {
            let cleaning = scope.spawn(|| cleaner.clean_dirtiest(&logs, 0));
            // Wait until the cleaner has read the first segment.
            while cleaner.throttle.charge(0).is_none() {
                std::thread::yield_now();
            }
            log.lifecycle().delete().unwrap();
            assert_eq!(cleaning.join().unwrap(), Cleaning::Interrupted);
        });
        assert!(cleaner.inner.lock().failures.is_empty());
        assert_eq!(cleaner.clean_dirtiest(&logs, 0), Cleaning::NothingDue);
    }
}
