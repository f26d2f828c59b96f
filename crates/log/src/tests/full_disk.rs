//! Tests that a full disk rejects new batches and that queued batches are written in order once
//! there is space (L-27).

use std::path::Path;
use std::sync::Arc;
use std::thread::yield_now;

use strandline_records::{BatchBuilder, Compression};
use strandline_types::{BrokerId, Offset, TimestampType, TopicId, TopicName, TopicPartition};
use tempfile::TempDir;

use crate::checkpoint::{self, RECOVERY_POINT};
use crate::error::{AppendError, LogError};
use crate::segment::SegmentFile;
use crate::sys::tests::full_disk::{FullDisk, fail_flushes_below};
use crate::tests::batches::{BatchSpec, marker_batch};
use crate::transaction_index;
use crate::{
    CleanerOptions, Cleaning, Log, LogCleaner, LogConfig, LogDir, LogDirOptions, TailBudget,
};

fn until(done: impl Fn() -> bool) {
    while !done() {
        yield_now();
    }
}

fn open(folder: &Path) -> Arc<LogDir> {
    let mut options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    // The reserve makes the disk count as full until the test drops its `FullDisk`.
    options.reserve_bytes = 1 << 16;
    LogDir::open(folder, options).unwrap()
}

fn create(dir: &LogDir, index: i32, config: LogConfig) -> Arc<Log> {
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), index);
    dir.create_log(partition, TopicId::random(), config)
        .unwrap()
}

fn begin(config: LogConfig) -> (TempDir, Arc<LogDir>, Arc<Log>) {
    let folder = TempDir::new().unwrap();
    let dir = open(folder.path());
    let log = create(&dir, 0, config);
    (folder, dir, log)
}

fn append(log: &Log) -> Result<Offset, AppendError> {
    let appended = log
        .appender()
        .append_as_leader(BatchSpec::default().build(), 0, 0)?;
    Ok(appended.base_offset)
}

fn written(log: &Log, end: Offset) {
    until(|| log.written_end_offset() == end);
}

/// Reads the first segment's file, excluding preallocated blocks.
fn file(log: &Log) -> Vec<u8> {
    std::fs::read(SegmentFile::Log.path(&log.folder(), 0)).unwrap()
}

/// Returns the log end offset after crash recovery.
fn offsets_after_restart(folder: &Path) -> Offset {
    let dir = open(folder);
    let loaded = dir.load_logs(&|_, _| Some(LogConfig::default())).unwrap();
    assert!(loaded.failed.is_empty());
    loaded.logs[0].log_end_offset()
}

#[test]
fn queued_batches_are_written_in_order_once_there_is_space() {
    let one = BatchSpec::default().build().size_in_bytes();
    // Space for no batch, half a batch, and one and a half batches.
    for room in [0, one / 2, one + one / 2] {
        let (folder, dir, log) = begin(LogConfig::default());
        let full = FullDisk::below(folder.path(), room);
        let mut queued = 0;
        let refused = loop {
            match append(&log) {
                Ok(offset) => {
                    assert_eq!(offset, queued);
                    queued += 1;
                }
                Err(error) => break error,
            }
        };
        assert!(matches!(refused, AppendError::Log(LogError::DiskFull(_))));
        assert!(!dir.is_offline() && dir.is_full());
        assert!(log.written_end_offset() < queued);
        drop(full);
        written(&log, queued);
        assert!(!dir.is_full());
        assert_eq!(append(&log).unwrap(), queued);
        written(&log, queued + 1);
        assert_eq!(file(&log).len(), one * (queued as usize + 1));
        drop((log, dir));
        assert_eq!(offsets_after_restart(folder.path()), queued + 1);
    }
}

#[test]
fn batches_are_written_once_if_the_index_write_hits_a_full_disk() {
    let (folder, dir, log) = begin(LogConfig {
        index_interval_bytes: 0,
        ..LogConfig::default()
    });
    let one = BatchSpec::default().build().size_in_bytes();
    // The next entry fills the index buffer.
    let before = 128;
    for _ in 0..before {
        append(&log).unwrap();
    }
    written(&log, before);
    let full = FullDisk::below(folder.path(), one + 4);
    append(&log).unwrap();
    written(&log, before + 1);
    until(|| dir.is_full());
    drop(full);
    until(|| !dir.poll_disk_full());
    append(&log).unwrap();
    written(&log, before + 2);
    assert_eq!(file(&log).len(), one * (before as usize + 2));
    dir.close().unwrap();
    drop((log, dir));
    assert_eq!(offsets_after_restart(folder.path()), before + 2);
}

#[test]
fn aborted_transaction_is_indexed_once_after_a_partial_write() {
    let (folder, _dir, log) = begin(LogConfig::default());
    let batch = BatchSpec {
        producer: Some((7, 0, 0)),
        transactional: true,
        ..BatchSpec::default()
    };
    log.appender()
        .append_as_leader(batch.build(), 0, 0)
        .unwrap();
    written(&log, 1);
    let full = FullDisk::below(folder.path(), 10);
    // Create the index file directly, because the simulated full disk rejects new files.
    std::fs::File::create(SegmentFile::TransactionIndex.path(&log.folder(), 0)).unwrap();
    log.appender()
        .append_as_leader(marker_batch(7, 0, true, 0), 0, 0)
        .unwrap();
    until(|| log.local.lock_state().queue().is_waiting_for_space);
    drop(full);
    written(&log, 2);
    let index = SegmentFile::TransactionIndex.path(&log.folder(), 0);
    assert_eq!(transaction_index::read(&index).unwrap().len(), 1);
}

#[test]
fn roll_waits_for_space() {
    let (folder, dir, log) = begin(LogConfig::default());
    append(&log).unwrap();
    written(&log, 1);
    let full = FullDisk::below(folder.path(), 0);
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().queue().is_waiting_for_space);
    assert!(!dir.is_offline());
    assert_eq!(log.local.lock_state().writer_base(), 0);
    drop(full);
    until(|| log.local.lock_state().writer_base() == 1 && log.recovery_point() == 1);
}

#[test]
fn log_that_waits_for_space_can_be_deleted() {
    let (folder, dir, log) = begin(LogConfig::default());
    let other = create(&dir, 1, LogConfig::default());
    let full = FullDisk::below(folder.path(), 0);
    append(&log).unwrap();
    until(|| log.local.lock_state().queue().is_waiting_for_space);
    log.lifecycle().delete().unwrap();
    drop(full);
    until(|| !dir.poll_disk_full());
    append(&other).unwrap();
    written(&other, 1);
    assert_eq!(dir.backlog_bytes(), 0);
}

#[test]
fn retention_removes_written_segments_while_batches_wait_for_space() {
    let (folder, dir, log) = begin(LogConfig {
        retention_bytes: 0,
        ..LogConfig::default()
    });
    append(&log).unwrap();
    written(&log, 1);
    log.set_high_watermark(1);
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 1);
    let full = FullDisk::below(folder.path(), 0);
    append(&log).unwrap();
    until(|| log.local.lock_state().queue().is_waiting_for_space);
    let outcome = log.retention().apply(0, None).unwrap();
    assert_eq!((outcome.deleted_segments, outcome.log_start_offset), (1, 1));
    drop(full);
    written(&log, 2);
    assert!(!dir.is_offline());
}

#[test]
fn full_disk_removes_tiered_segments_and_deleted_files_at_once() {
    let (folder, dir, log) = begin(LogConfig {
        remote: true,
        ..LogConfig::default()
    });
    for end in 1..=2 {
        append(&log).unwrap();
        written(&log, end);
        log.set_high_watermark(end);
        log.appender().roll(0).unwrap();
        until(|| log.local.lock_state().writer_base() == end);
    }
    let retain = || {
        let outcome = log.retention().apply_to_sealed(0, Some(0)).unwrap();
        outcome.deleted_segments
    };
    assert_eq!(retain(), 0);
    let full = FullDisk::below(&folder.path().join("reserved-space"), 0);
    log.local.dir().reserve.release();
    assert_eq!(retain(), 1);
    assert_eq!(log.local_log_start_offset(), 1);
    let deleted = SegmentFile::Log.path_with_suffix(&log.folder(), 0, ".deleted");
    assert!(deleted.try_exists().unwrap());
    assert!(dir.poll_disk_full());
    until(|| !deleted.try_exists().unwrap());
    drop(full);
}

// The disk can also fill up at any byte of a roll, index, snapshot or epoch checkpoint.
#[test]
fn nothing_is_lost_or_written_twice_wherever_the_disk_gets_full() {
    let one = BatchSpec::default().build().size_in_bytes();
    for room in (0..1500).step_by(71) {
        let (folder, dir, log) = begin(LogConfig {
            segment_bytes: 4 * one as u64,
            index_interval_bytes: 0,
            ..LogConfig::default()
        });
        let full = FullDisk::below(folder.path(), room);
        let mut end = 0;
        while end < 20
            && let Ok(offset) =
                log.appender()
                    .append_as_leader(BatchSpec::default().build(), end as i32 / 7, 0)
        {
            assert_eq!(offset.base_offset, end);
            end += 1;
        }
        until(|| {
            log.local.lock_state().queue().is_waiting_for_space || log.written_end_offset() == end
        });
        drop(full);
        written(&log, end);
        until(|| !dir.poll_disk_full());
        append(&log).unwrap();
        written(&log, end + 1);
        assert!(!dir.is_offline());
        let expected = one as u64 * (end as u64 + 1);
        assert_eq!(log.segments().size_in_bytes(), expected);
        drop((log, dir));
        let dir = open(folder.path());
        let loaded = dir.load_logs(&|_, _| Some(LogConfig::default())).unwrap();
        assert_eq!(loaded.logs[0].log_end_offset(), end + 1, "room for {room}");
        assert_eq!(
            loaded.logs[0].segments().size_in_bytes(),
            expected,
            "room for {room}"
        );
    }
}

#[test]
fn compaction_waits_for_space() {
    let (folder, dir, log) = begin(LogConfig {
        compact: true,
        min_cleanable_dirty_ratio: 0.0,
        ..LogConfig::default()
    });
    for end in 1..=2 {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        batch.append(0, Some(b"key"), Some(b"value"), &[]).unwrap();
        log.appender()
            .append_as_leader(batch.build().unwrap(), 0, 0)
            .unwrap();
        written(&log, end);
    }
    log.set_high_watermark(2);
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 2);
    let cleaner = LogCleaner::new(CleanerOptions::default());
    let clean = |now_ms| cleaner.clean_dirtiest(std::slice::from_ref(&log), now_ms);
    let full = FullDisk::below(&folder.path().join("reserved-space"), 0);
    log.local.dir().reserve.release();
    assert!(matches!(clean(1), Cleaning::Interrupted));
    drop(full);
    assert!(!dir.poll_disk_full());
    assert!(matches!(clean(1 << 40), Cleaning::Done(_)));
}

#[test]
fn shutdown_on_a_full_disk_completes_and_keeps_acknowledged_records() {
    let (folder, dir, log) = begin(LogConfig::default());
    append(&log).unwrap();
    written(&log, 1);
    let full = FullDisk::below(folder.path(), 0);
    append(&log).unwrap();
    until(|| log.local.lock_state().queue().is_waiting_for_space);
    assert!(dir.close().unwrap_err().is_disk_full());
    drop((log, dir));
    drop(full);
    assert_eq!(offsets_after_restart(folder.path()), 1);
}

#[test]
fn checkpoint_is_written_once_there_is_space() {
    let (folder, dir, log) = begin(LogConfig::default());
    append(&log).unwrap();
    written(&log, 1);
    log.flusher().flush().unwrap();
    let full = FullDisk::below(folder.path(), 0);
    assert!(dir.checkpoint().unwrap_err().is_disk_full());
    drop(full);
    assert!(!dir.is_offline());
    dir.checkpoint().unwrap();
    let written = checkpoint::read(&folder.path().join(RECOVERY_POINT)).unwrap();
    assert_eq!(written.get(log.partition()), Some(&1));
}

// L-27: after any failed flush, it is unknown which data was lost.
#[test]
fn flush_failure_on_a_full_disk_takes_the_directory_offline() {
    let (folder, dir, log) = begin(LogConfig {
        flush_messages: 1,
        ..LogConfig::default()
    });
    append(&log).unwrap();
    written(&log, 1);
    assert!(!dir.is_offline());
    fail_flushes_below(folder.path());
    let _ = append(&log);
    until(|| dir.is_offline());
    assert!(append(&log).is_err());
}

#[test]
fn recovery_waits_for_space() {
    let (folder, dir, log) = begin(LogConfig::default());
    append(&log).unwrap();
    written(&log, 1);
    drop((log, dir));
    let dir = open(folder.path());
    let full = parking_lot::Mutex::new(None);
    // The disk is full during the first attempt only.
    let loaded = dir.load_logs(&|partition, _| {
        let mut full = full.lock();
        if full.take().is_none() {
            *full = Some(FullDisk::below(
                &folder.path().join(partition.to_string()),
                0,
            ));
        }
        Some(LogConfig::default())
    });
    assert_eq!(loaded.unwrap().logs[0].log_end_offset(), 1);
    assert!(full.lock().is_none(), "the first attempt succeeded");
}

// a replica moves away and comes back.
#[test]
fn a_new_log_does_not_get_the_checkpointed_offsets_of_a_deleted_one() {
    let (folder, dir, log) = begin(LogConfig::default());
    append(&log).unwrap();
    written(&log, 1);
    log.set_high_watermark(1);
    log.start().advance_to(1).unwrap();
    dir.checkpoint().unwrap();
    log.lifecycle().delete().unwrap();
    drop((create(&dir, 0, LogConfig::default()), log, dir));
    assert_eq!(offsets_after_restart(folder.path()), 0);
}
