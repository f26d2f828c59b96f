//! The log of one partition: its offsets and settings, and the parts that do its work.
//!
//! Each part owns the state that only it needs, and names the other parts that it uses. They all share
//! one [`LocalLog`].

mod abort_indexes;
mod appender;
mod arrivals;
mod checker;
mod compaction;
mod epochs;
mod flusher;
mod hidden_start;
mod index_files;
mod index_repair;
mod lifecycle;
mod producers;
mod reader;
mod resume_points;
mod retention;
mod segment_reader;
mod segments;
mod start;
#[cfg(test)]
mod tests;
mod time_lookup;
mod truncator;
mod writer;

use std::any::Any;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Weak};

use strandline_types::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::dir::DirShared;
use crate::dir_log::{CheckpointOffsets, DirLog, Flush, PointRequest};
use crate::disk_status::DiskStatus;
use crate::error::LogError;
use crate::local_log::{LocalLog, Status};
use crate::log_parts::LogParts;
use crate::offsets::LogOffsets;
use crate::pending_writes::WriteItem;
use crate::resume::point::ResumePoint;
use crate::tombstones::Tombstones;
use resume_points::ResumePoints;

pub use abort_indexes::AbortIndexes;
pub use appender::{Appended, Appender};
pub use arrivals::LogArrivals;
pub use checker::LogChecker;
pub use compaction::LogCompaction;
pub(crate) use compaction::ProducerPosition;
pub use epochs::LogEpochs;
pub use flusher::LogFlusher;
pub use lifecycle::{LogLifecycle, Succession};
pub use producers::LogProducers;
pub use reader::{LogPosition, LogReader};
pub use retention::{LogRetention, RetentionOutcome};
pub use segments::{LogSegments, LogSuffix, SegmentStatus};
pub use start::LogStart;
pub use time_lookup::{TimeLookup, TimestampedOffset};
pub use truncator::LogTruncator;
pub use writer::{LogWriter, OnWritten};

/// The local log of one partition. It is shared and locked internally. Unless documented otherwise,
/// no method holds the lock during disk I/O.
pub struct Log {
    pub(crate) local: Arc<LocalLog>,
    appender: Appender,
    reader: LogReader,
    time_lookup: TimeLookup,
    segments: LogSegments,
    epochs: LogEpochs,
    producers: LogProducers,
    aborts: Arc<AbortIndexes>,
    start: Arc<LogStart>,
    retention: LogRetention,
    arrivals: LogArrivals,
    compaction: LogCompaction,
    checker: LogChecker,
    truncator: LogTruncator,
    writer: Arc<LogWriter>,
    flusher: Arc<LogFlusher>,
    lifecycle: LogLifecycle,
    resume_points: ResumePoints,
}

impl Log {
    pub(crate) fn assemble(parts: LogParts, dir: &Arc<DirShared>) -> Arc<Self> {
        let tombstones = Arc::new(Tombstones::load(&parts.folder, parts.cleaned_to));
        let is_start_known = parts.is_log_start_known;
        let hidden_start = parts.hidden_start;
        Arc::new_cyclic(|log: &Weak<Self>| {
            let local = Arc::new(LocalLog::new(parts, dir, log.clone()));
            let reader = LogReader::new(local.clone());
            let checker = LogChecker::new(local.clone());
            let aborts = Arc::new(AbortIndexes::new(local.clone(), checker.clone()));
            let start = Arc::new(LogStart::new(local.clone(), is_start_known, hidden_start));
            let flusher = Arc::new(LogFlusher::new(local.clone()));
            let writer = Arc::new(LogWriter::new(local.clone(), flusher.clone()));
            Self {
                appender: Appender::new(local.clone()),
                time_lookup: TimeLookup::new(local.clone(), reader.clone()),
                arrivals: LogArrivals::new(local.clone()),
                segments: LogSegments::new(local.clone()),
                epochs: LogEpochs::new(local.clone()),
                producers: LogProducers::new(local.clone(), aborts.clone()),
                retention: LogRetention::new(local.clone(), start.clone(), tombstones.clone()),
                compaction: LogCompaction::new(local.clone(), tombstones),
                truncator: LogTruncator::new(local.clone(), start.clone(), flusher.clone()),
                lifecycle: LogLifecycle::new(
                    local.clone(),
                    start.clone(),
                    writer.clone(),
                    flusher.clone(),
                ),
                resume_points: ResumePoints::new(local.clone()),
                reader,
                checker,
                aborts,
                start,
                flusher,
                writer,
                local,
            }
        })
    }

    /// Returns the log that a directory lists as `entry`. Only a test can list another type.
    pub(crate) fn of_entry(entry: Arc<dyn DirLog>) -> Option<Arc<Self>> {
        let entry: Arc<dyn Any + Send + Sync> = entry;
        entry.downcast().ok()
    }

    /// Returns the partition.
    pub fn partition(&self) -> &TopicPartition {
        &self.local.partition
    }

    /// Returns the topic id.
    pub fn topic_id(&self) -> TopicId {
        self.local.topic_id
    }

    /// Returns the partition's directory.
    pub fn folder(&self) -> Arc<Path> {
        self.local.folder()
    }

    /// Returns the log directory that contains this log.
    pub fn log_dir(&self) -> Arc<Path> {
        Arc::clone(&self.local.dir().path)
    }

    /// Returns `true` if the log is in this log directory.
    pub fn is_in(&self, log_dir: &Path) -> bool {
        *self.local.dir().path == *log_dir
    }

    /// Returns a consistent view of all offsets (F-9).
    pub fn offsets(&self) -> LogOffsets {
        self.local.offsets.view()
    }

    /// Returns the first offset across both tiers (inclusive).
    pub fn log_start_offset(&self) -> Offset {
        self.local.offsets.log_start()
    }

    /// Returns the first offset on the local disk (inclusive).
    pub fn local_log_start_offset(&self) -> Offset {
        self.local.offsets.local_log_start()
    }

    /// Returns the offset of the next record.
    pub fn log_end_offset(&self) -> Offset {
        self.local.offsets.log_end()
    }

    /// Returns the end of the written batches (exclusive). Batches below it may be acknowledged.
    pub fn written_end_offset(&self) -> Offset {
        self.local.offsets.written_end()
    }

    /// Returns the high watermark, below which all records are replicated.
    pub fn high_watermark(&self) -> Offset {
        self.local.offsets.high_watermark()
    }

    /// Returns the last stable offset, below which no transaction is open.
    pub fn last_stable_offset(&self) -> Offset {
        self.local.offsets.view().last_stable
    }

    /// Returns the recovery point, below which all records are flushed (L-27).
    pub fn recovery_point(&self) -> Offset {
        self.local.offsets.recovery_point()
    }

    /// Raises the high watermark, at most to the log end offset, and returns its new value. Ignores
    /// an `offset` below the current high watermark. Also updates the last stable offset.
    pub fn set_high_watermark(&self, offset: Offset) -> Offset {
        if offset <= self.local.offsets.high_watermark() {
            return self.local.offsets.high_watermark();
        }
        let mut state = self.local.lock_state();
        let target = offset.min(self.local.offsets.log_end());
        if target > self.local.offsets.high_watermark() && state.status() != Status::Halted {
            let last_stable = state.producers_mut().last_stable_offset(target);
            if let Err(violation) = self.local.offsets.committed(target, last_stable) {
                self.local.halt(&mut state, &violation);
            }
            self.local.dir().note_change();
        }
        self.local.offsets.high_watermark()
    }

    /// Returns the current settings.
    pub fn config(&self) -> LogConfig {
        self.local.config()
    }

    /// Replaces the settings.
    pub fn update_config(&self, config: LogConfig) {
        let flush_ms = config.flush_ms;
        {
            let mut state = self.local.lock_state();
            if config.remote {
                self.start
                    .start_tiered_at(self.start.stored_offset(), &config);
            }
            state.set_config(config);
            self.local.dir().note_change(); // the settings decide whether the log start is checkpointed
        }
        if self.local.offsets.recovery_point() < self.local.offsets.written_end() {
            self.flusher.schedule_flush(flush_ms); // there may be no further append to trigger it
        }
    }

    /// Returns true if the log is not open or its directory has failed.
    pub fn is_offline(&self) -> bool {
        self.local.dir().fault().is_some() || self.local.lock_state().status() != Status::Open
    }

    /// Takes the log offline until the next start, because its user has found a broken invariant. Its files stay.
    pub fn halt(&self, why: &dyn std::fmt::Display) {
        self.local.halt(&mut self.local.lock_state(), why);
    }

    /// Returns true if the log was deleted or set aside.
    pub fn is_deleted(&self) -> bool {
        self.local.is_deleted()
    }

    /// Returns the space and the write backlog of the log's directory.
    pub fn disk(&self) -> DiskStatus {
        DiskStatus::new(self.local.dir())
    }

    /// Returns the part that appends batches, and rolls segments.
    pub fn appender(&self) -> &Appender {
        &self.appender
    }

    /// Returns the part that reads batches by offset.
    pub fn reader(&self) -> &LogReader {
        &self.reader
    }

    /// Returns the part that finds records by timestamp.
    pub fn time_lookup(&self) -> &TimeLookup {
        &self.time_lookup
    }

    /// Returns the part that describes the segments.
    pub fn segments(&self) -> &LogSegments {
        &self.segments
    }

    /// Returns the part that has the leader epochs.
    pub fn epochs(&self) -> &LogEpochs {
        &self.epochs
    }

    /// Returns the part that has the producer state.
    pub fn producers(&self) -> &LogProducers {
        &self.producers
    }

    /// Returns the part that lists aborted transactions.
    pub fn aborts(&self) -> &AbortIndexes {
        &self.aborts
    }

    /// Returns the part that moves the start offsets.
    pub fn start(&self) -> &LogStart {
        &self.start
    }

    /// Returns the part that knows when records arrived.
    pub fn arrivals(&self) -> &LogArrivals {
        &self.arrivals
    }

    /// Returns the part that deletes old segments.
    pub fn retention(&self) -> &LogRetention {
        &self.retention
    }

    /// Returns the part that has the state of compaction.
    pub fn compaction(&self) -> &LogCompaction {
        &self.compaction
    }

    /// Returns the part that finds and repairs damage.
    pub fn checker(&self) -> &LogChecker {
        &self.checker
    }

    /// Returns the part that removes divergent records.
    pub fn truncator(&self) -> &LogTruncator {
        &self.truncator
    }

    /// Returns the part that writes the appended batches.
    pub fn writer(&self) -> &LogWriter {
        &self.writer
    }

    /// Returns the part that flushes the files.
    pub fn flusher(&self) -> &LogFlusher {
        &self.flusher
    }

    /// Returns the part that deletes or replaces the log.
    pub fn lifecycle(&self) -> &LogLifecycle {
        &self.lifecycle
    }
}

impl DirLog for Log {
    fn number(&self) -> u64 {
        self.local.number
    }

    fn partition(&self) -> &TopicPartition {
        &self.local.partition
    }

    fn checkpoint_offsets(&self) -> CheckpointOffsets {
        let state = self.local.lock_state();
        CheckpointOffsets {
            recovery_point: self.recovery_point(),
            high_watermark: self.offsets().high_watermark,
            log_start: self.start.checkpoint_entry(&state),
            cleaned_to: state.cleaning().cleaned_to,
        }
    }

    fn mark_listed(&self) {
        self.writer.mark_listed();
    }

    fn write_turn(&self, items: &mut Vec<WriteItem>) {
        self.writer.write_turn(items);
    }

    fn has_short_turn(&self) -> bool {
        self.writer.has_short_turn()
    }

    fn is_slow(&self) -> bool {
        self.writer.is_slow()
    }

    fn set_slow(&self, is_slow: bool) {
        self.writer.set_slow(is_slow);
    }

    fn run_flush(&self, flush: Flush) {
        self.flusher.run_in_background(flush, &self.start);
    }

    fn resume_point(&self, request: PointRequest<'_>) -> Option<ResumePoint> {
        self.resume_points.next(request)
    }

    fn drop_pending(&self, why: &LogError) {
        self.writer.drop_pending(why);
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("partition", self.partition())
            .field("offsets", &self.offsets())
            .finish_non_exhaustive()
    }
}
