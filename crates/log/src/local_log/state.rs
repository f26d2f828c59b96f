//! The parts of a log that change together, under its lock.

use strandline_types::Offset;

use crate::config::LogConfig;
use crate::local_log::epoch_cache::EpochCache;
use crate::local_log::producer_history::ProducerHistory;
use crate::pending_writes::PendingWrites;
use crate::producer_state::ProducerState;
use crate::segment::SegmentId;
use crate::segments::Segments;
use crate::transaction_index::AbortedTransaction;

/// The state guarded by the log's lock.
pub(crate) struct LogState {
    pub(crate) config: LogConfig,
    pub(crate) segments: Segments,
    /// Base offset of the writer's current segment.
    pub(crate) writer_base: Offset,
    pub(crate) queue: PendingWrites,
    pub(crate) status: Status,
    pub(crate) producers: ProducerState,
    /// Earlier states of `producers`. Only a tiered log has them.
    pub(crate) producer_history: ProducerHistory,
    pub(crate) epochs: EpochCache,
    /// Aborted transactions that are not in their segment's file yet.
    pub(crate) unwritten_aborts: Vec<AbortedTransaction>,
    /// Number of threads that wait for the condition variable `LocalLog::progress`.
    pub(crate) waiters: usize,
    /// Number of threads that access the log's files by path. Deletion waits for them.
    pub(crate) folder_users: usize,
    /// A move to another log directory needs the files to stay unchanged.
    pub(crate) is_moving: bool,
    /// Removed segments whose deletion is not durable yet, with their end offsets.
    pub(crate) deleting: Vec<(SegmentId, Offset)>,
    /// No transactional batch is at or above this offset. `None` until the first append.
    pub(crate) transactions_end: Option<Offset>,
    /// The log was appended to or recovered since the last clean shutdown.
    pub(crate) is_changed: bool,

    pub(crate) cleaning: Cleaning,
}

impl LogState {
    pub(crate) fn is_truncating(&self) -> bool {
        self.status == Status::Truncating
    }
}

/// The compaction state of a log.
#[derive(Debug, Default)]
pub(crate) struct Cleaning {
    /// Where the last cleaning ended, `None` before the first (L-49).
    pub(crate) cleaned_to: Option<Offset>,
    /// Number of segment swaps so far.
    pub(crate) swaps: u32,
    /// A swap is in progress. No other segment may be removed until it completes.
    pub(crate) is_swapping: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Open,
    /// A truncation is in progress. Reads and appends fail until it completes.
    Truncating,
    Closed,
    Deleted,
}
