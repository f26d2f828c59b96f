//! Tests of retention that race with the writer, the cleaner and a deletion.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use strandline_records::{BatchBuilder, Compression};
use strandline_types::{BrokerId, TimestampType, TopicId, TopicName, TopicPartition};

use super::*;
use crate::cleaner::LogCleaner;
use crate::cleaner::options::CleanerOptions;
use crate::config::LogConfig;
use crate::dir_log::DirLog;
use crate::loader;
use crate::log::Log;
use crate::log_dir::{LogDir, LogDirOptions};
use crate::tail::TailBudget;
use crate::tests::batches::BatchSpec;

fn until(done: impl Fn() -> bool) {
    while !done() {
        std::thread::yield_now();
    }
}

// L-5, L-30, L-32
#[test]
fn retention_stops_waiting_for_a_roll_when_the_log_is_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let config = LogConfig {
        retention_bytes: 0,
        ..LogConfig::default()
    };
    let log = dir
        .create_log(partition, TopicId::random(), config)
        .unwrap();
    // Block the writer until `busy` is dropped.
    let (busy, writer) = mpsc::channel::<()>();
    let writer = Mutex::new(writer);
    log.writer().set_on_written(Box::new(move |written| {
        if written.is_ok() {
            let _ = writer.lock().recv();
        }
    }));
    log.appender()
        .append_as_leader(BatchSpec::default().build(), 0, 0)
        .unwrap();
    until(|| log.written_end_offset() == 1);
    log.set_high_watermark(1);
    let begin = |work: fn(&Log) -> bool| {
        let (done, outcome) = mpsc::channel();
        let log = Arc::clone(&log);
        std::thread::spawn(move || done.send(work(&log)));
        outcome
    };
    let retention = begin(|log| {
        let outcome = log.retention().apply(0, None);
        matches!(outcome, Err(LogError::Deleted(_)))
    });
    until(|| log.local.lock_state().has_waiters());
    let deletion = begin(|log| log.lifecycle().delete().is_ok());
    until(|| log.local.lock_state().queue().items.is_empty());
    drop(busy);
    let long = Duration::from_secs(20);
    assert_eq!(retention.recv_timeout(long), Ok(true));
    assert_eq!(deletion.recv_timeout(long), Ok(true));
}

// L-32, L-46
#[test]
fn retention_keeps_segments_added_while_it_waited_for_the_writer() {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let config = LogConfig {
        compact: true,
        min_cleanable_dirty_ratio: 0.0,
        retention_bytes: 0,
        ..LogConfig::default()
    };
    let log = dir
        .create_log(partition, TopicId::random(), config)
        .unwrap();
    let append = || {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        batch.append(1000, Some(b"k"), Some(b"v"), &[]).unwrap();
        log.appender()
            .append_as_leader(batch.build().unwrap(), 0, 0)
    };
    for next in 1..3 {
        append().unwrap();
        log.appender().roll(0).unwrap();
        until(|| log.local.lock_state().writer_base() == next);
    }
    // Block the writer after the third batch until `busy` is dropped.
    let (busy, writer) = mpsc::channel::<()>();
    let writer = Mutex::new(writer);
    log.writer().set_on_written(Box::new(move |_| {
        let _ = writer.lock().recv();
    }));
    append().unwrap();
    until(|| log.written_end_offset() == 3);
    log.set_high_watermark(3);
    std::thread::scope(|scope| {
        let retention = scope.spawn(|| log.retention().apply(0, None));
        until(|| log.local.lock_state().has_waiters());
        let cleaner = LogCleaner::new(CleanerOptions::default());
        let cleaned = cleaner.clean_dirtiest(&[Arc::clone(&log)], 0);
        assert!(cleaned.report().is_some());
        append().unwrap();
        log.appender().roll(0).unwrap();
        drop(busy);
        let outcome = retention.join().unwrap().unwrap();
        assert_eq!((outcome.deleted_segments, outcome.log_start_offset), (2, 3));
    });
}

// L-26, L-32: a power loss may restore the files.
#[test]
fn log_start_is_checkpointed_until_segment_deletion_is_durable() {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let log = dir.create_log(partition, TopicId::random(), LogConfig::default());
    let log = log.unwrap();
    log.appender()
        .append_as_leader(BatchSpec::default().build(), 0, 0)
        .unwrap();
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 1);
    log.set_high_watermark(1);
    log.start().delete_records_to(1).unwrap();
    let line = || log.checkpoint_offsets().log_start;
    assert_eq!(line(), Some(1));
    let removed = log
        .retention()
        .detach_segments(&mut log.local.lock_state(), 1, 0, Pass::Full)
        .unwrap();
    assert_eq!(line(), Some(1));
    log.retention().mark_deleted(&removed).unwrap();
    assert_eq!(line(), None);
}

// L-26, L-32
#[test]
fn crash_after_retention_leaves_no_outdated_start_in_the_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let log = dir.create_log(partition, TopicId::random(), LogConfig::default());
    let log = log.unwrap();
    for _ in 0..2 {
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
    }
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 2);
    log.set_high_watermark(2);
    log.start().delete_records_to(1).unwrap();
    log.start().persist().unwrap();
    let removed = log
        .retention()
        .detach_segments(&mut log.local.lock_state(), 1, 0, Pass::Full)
        .unwrap();
    log.retention().mark_deleted(&removed).unwrap();
    let path = folder.path().join(crate::checkpoint::LOG_START);
    assert!(
        std::fs::read_to_string(path)
            .unwrap()
            .ends_with("\nt 0 2\n")
    );
}

// L-32
#[test]
fn next_retention_pass_retries_failed_deletions() {
    let folder = tempfile::tempdir().unwrap();
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let config = LogConfig {
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    let log = dir.create_log(partition, TopicId::random(), config);
    let log = log.unwrap();
    for next in 1..4 {
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        log.appender().roll(0).unwrap();
        until(|| log.local.lock_state().writer_base() == next);
    }
    log.set_high_watermark(3);
    let files = || {
        let names = loader::names(&log.folder()).unwrap();
        let is_old = |name: &&String| name.starts_with(&format!("{:020}.", 0));
        names.iter().filter(is_old).count()
    };
    log.start().delete_records_to(1).unwrap();
    // A directory at the target path makes only the time index's rename fail.
    let path = SegmentFile::TimeIndex.path_with_suffix(&log.folder(), 0, DELETED);
    std::fs::create_dir(&path).unwrap();
    assert!(log.retention().apply(0, None).is_err());
    assert_eq!(log.local_log_start_offset(), 1);
    log.start().delete_records_to(2).unwrap();
    assert!(log.retention().apply_to_sealed(0, None).is_err());
    assert!(files() > 0 && !log.local.lock_state().deleting().is_empty());
    std::fs::remove_dir(path).unwrap();
    let outcome = log.retention().apply_to_sealed(0, None).unwrap();
    assert_eq!(outcome.deleted_segments, 2);
    assert_eq!(log.local.lock_state().deleting().len(), 0);
    until(|| files() == 0);
}

// X-58, L-32: a recreated topic reuses the paths.
#[test]
fn retention_does_not_touch_files_of_a_recreated_log() {
    let folder = tempfile::tempdir().unwrap();
    let options = || LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options()).unwrap();
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let config = LogConfig {
        remote: true,
        local_retention_bytes: 0,
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    let create = || {
        let log = dir.create_log(partition.clone(), TopicId::random(), config.clone());
        let log = log.unwrap();
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
            .unwrap();
        until(|| log.written_end_offset() == 1);
        log.set_high_watermark(1);
        log
    };
    let log = create();
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 1);
    std::thread::scope(|scope| {
        let shared = log.local.dir();
        let held = shared.hold_checkpoints();
        let retention = scope.spawn(|| log.retention().apply(0, Some(0)));
        until(|| log.segments().count() == 1);
        let recreate = scope.spawn(|| {
            log.lifecycle().delete().unwrap();
            create();
        });
        until(|| recreate.is_finished() || log.local.lock_state().has_waiters());
        drop(held);
        assert_eq!(retention.join().unwrap().unwrap().deleted_segments, 1);
        recreate.join().unwrap();
    });
    drop((log, dir));
    let dir = LogDir::open(folder.path(), options()).unwrap();
    let loaded = dir.load_logs(&|_, _| Some(config.clone())).unwrap();
    let log = loaded.logs.first().unwrap();
    let offsets = log.offsets();
    assert_eq!((offsets.local_log_start, offsets.log_end), (0, 1));
}

// L-31
#[test]
fn a_removal_of_uncommitted_records_halts_only_its_log_and_deletes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let options = || LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    let dir = LogDir::open(folder.path(), options()).unwrap();
    let [log, other] = [0, 1].map(|index| {
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), index);
        dir.create_log(partition, TopicId::random(), LogConfig::default())
            .unwrap()
    });
    let append = |log: &Log| {
        log.appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0)
    };
    append(&log).unwrap();
    log.appender().roll(0).unwrap();
    until(|| log.local.lock_state().writer_base() == 1);

    let removed = log
        .retention()
        .detach_segments(&mut log.local.lock_state(), 1, 0, Pass::Full);

    assert!(removed.is_err() && log.is_offline() && append(&log).is_err());
    assert_eq!((log.log_start_offset(), log.set_high_watermark(1)), (0, 0));
    assert!(log.lifecycle().delete().is_err());
    assert!(
        SegmentFile::Log
            .path(&log.folder(), 0)
            .metadata()
            .unwrap()
            .len()
            > 0
    );
    assert!(!dir.is_offline() && append(&other).is_ok());
    assert_eq!(dir.halted_logs(), 1);
    dir.close().unwrap();
    assert_eq!(other.recovery_point(), 1);
    // The next start must not trust the halted log's state.
    assert!(!crate::meta_properties::take_clean_marker(folder.path()).unwrap());
}
