//! The local (hot) log of each partition, stored in Kafka's file formats.
//!
//! A [`LogDir`] is one log directory with its threads, and a [`Log`] is one partition. An append gets its offsets
//! under the log's lock, and enters the in-memory tail at once. A writer thread writes batches in groups, and then
//! notifies the log's owner. Reads return whole batches, from memory or as file ranges.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod abort_check;
mod checkpoint;
mod cleaner;
mod config;
mod corruption;
mod dir;
mod dir_log;
mod dir_options;
mod disk_operations;
mod disk_status;
mod disk_watch;
mod early_read;
mod error;
mod fetch;
mod files;
mod folder_names;
mod index;
mod invariants;
mod janitor;
mod last_run;
mod leader_epochs;
mod loader;
mod local_log;
mod log;
mod log_dir;
mod log_parts;
mod log_range;
mod meta_properties;
mod next_producer_id;
mod offset_index;
mod offsets;
mod partition_metadata;
mod pending_writes;
mod producer_snapshot;
mod producer_state;
mod replay;
mod reserve;
mod resume;
mod retention;
mod roll;
mod scan;
mod segment;
mod segments;
mod stop_summary;
mod swap_steps;
mod sys;
mod tail;
#[cfg(test)]
mod tests;
mod time_index;
mod tombstones;
mod transaction_index;
mod verification;
mod write_queue;
mod writers;

pub use cleaner::options::CleanerOptions;
pub use cleaner::refill::Refill;
pub use cleaner::round::CleanReport;
pub use cleaner::splice::{refill_for, splice};
pub use cleaner::{CleanerStatus, Cleaning, LogCleaner};
pub use config::LogConfig;
pub use corruption::{CorruptRange, Damage, Fit, Patch};
pub use dir::OnOffline;
pub use disk_status::DiskStatus;
pub use disk_watch::DiskWatch;
pub use early_read::EarlyRead;
pub use error::{AppendError, LogError, StorageFault};
pub use fetch::{FetchPart, FileSlice, LogRead};
pub use folder_names::COPIES_FOLDER;
pub use leader_epochs::{EpochEnd, EpochStart, LeaderEpochs};
pub use log::{
    AbortIndexes, Appended, Appender, Log, LogArrivals, LogChecker, LogCompaction, LogEpochs,
    LogFlusher, LogLifecycle, LogPosition, LogProducers, LogReader, LogRetention, LogSegments,
    LogStart, LogSuffix, LogTruncator, LogWriter, OnWritten, RetentionOutcome, SegmentStatus,
    Succession, TimeLookup, TimestampedOffset,
};
pub use log_dir::{
    FailedLog, KeptLog, LoadedLogs, LogDir, LogDirOptions, LogMove, MoveProgress, OpenKeptLog,
    RemoteStart, Strays,
};
pub use log_range::LogRange;
pub use offsets::LogOffsets;
pub use producer_snapshot::{SnapshotProducer, first_open_offset};
pub use producer_state::{BatchMetadata, IMPORTED_PRODUCER, OpenTransactions, ProducerEntry};
pub use reserve::DiskReserve;
pub use tail::TailBudget;
pub use tombstones::Tombstones;
pub use transaction_index::{AbortedTransaction, decode_transaction_index};
pub use verification::{AppendChecks, VerificationGuard, VerificationRequest};
