//! What a log directory needs of its logs. The directory's code knows them only through this trait.

use std::any::Any;
use std::path::Path;

use strandline_types::{Offset, TopicPartition};

use crate::error::LogError;
use crate::pending_writes::WriteItem;
use crate::resume::point::{Position, ResumePoint};

/// A log, as the threads and the checkpoints of its directory see it.
pub(crate) trait DirLog: Any + Send + Sync {
    /// Returns a number that is unique within the process.
    fn number(&self) -> u64;

    fn partition(&self) -> &TopicPartition;

    fn checkpoint_offsets(&self) -> CheckpointOffsets;

    /// Records that the recovery point checkpoint lists the log.
    fn mark_listed(&self);

    /// Writes one turn of the pending items. `items` is the calling thread's reusable buffer.
    fn write_turn(&self, items: &mut Vec<WriteItem>);

    /// Returns `true` if the next turn only copies a few batches to the page cache.
    fn has_short_turn(&self) -> bool;

    /// Returns `true` if the last turn took long, so that other logs should not wait for the next.
    fn is_slow(&self) -> bool;

    fn set_slow(&self, is_slow: bool);

    /// Runs a flush that the log has scheduled.
    fn run_flush(&self, flush: Flush);

    /// Returns a newer resume point than the saved one, if it is worth saving.
    fn resume_point(&self, request: PointRequest<'_>) -> Option<ResumePoint>;

    /// Drops the batches that will never be written, because the directory has failed or stopped.
    fn drop_pending(&self, why: &LogError);
}

/// A log's entries in the checkpoint files of its directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CheckpointOffsets {
    pub(crate) recovery_point: Offset,
    pub(crate) high_watermark: Offset,
    /// `None` if recovery must derive the start from the files.
    pub(crate) log_start: Option<Offset>,
    /// `None` before the first cleaning.
    pub(crate) cleaned_to: Option<Offset>,
}

/// A directory's request for a resume point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PointRequest<'r> {
    pub(crate) dir: &'r Path,
    /// The point that the directory has.
    pub(crate) saved: Option<Position>,
    /// The new point must spare a start this many times its size.
    pub(crate) min_gain: u64,
}

/// A flush that runs in the background.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flush {
    /// Of the rolled segment `base..next`, and all earlier ones.
    Rolled { base: Offset, next: Offset },
    /// Of a log that has had unflushed data for `flush.ms`.
    Due,
    /// Of the checkpoint with the log's start.
    Start,
}
