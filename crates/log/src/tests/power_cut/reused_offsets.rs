//! Tests that new records inherit no state from removed records at their offsets (L-20, L-23, L-24).

use std::fs;
use std::path::PathBuf;

use super::*;
use crate::segment::SegmentFile;
use crate::sys::tests::full_disk::{allow_flushes_below, fail_flushes_below};
use crate::{LeaderEpochs, producer_snapshot, sys};

const OLD_PRODUCER: i64 = 7;
const NEW_PRODUCER: i64 = 8;

fn segment(root: &Path) -> PathBuf {
    SegmentFile::Log.path(&root.join("plain-0"), 0)
}

fn append(log: &Log, offset: Offset, epoch: i32, producer: i64, count: usize) {
    let builder = builder().with_producer(producer, 0, offset as i32);
    let mut batch = built(builder, &vec![("k".to_owned(), "v".to_owned()); count]);
    batch.set_offset_and_epoch(offset, epoch);
    log.appender().append_as_follower(batch, 0).unwrap();
    while log.written_end_offset() < log.log_end_offset() {
        std::thread::yield_now();
    }
}

/// Creates a log with one record for each of `epochs`, and starts the journal.
fn filled(root: &Path, epochs: &[i32]) -> (Arc<LogDir>, Arc<Log>) {
    journal::begin(root);
    let dir = open(root);
    let log = dir.create_log(partition("plain"), TopicId::random(), config("plain"));
    let log = log.unwrap();
    for (offset, epoch) in (0..).zip(epochs) {
        append(&log, offset, *epoch, OLD_PRODUCER, 1);
    }
    (dir, log)
}

/// Returns a copy of `root` that has all written records, but no other unflushed change.
fn lose_power(root: &Path) -> TempDir {
    let ops = journal::end(root);
    let target = TempDir::new().unwrap();
    let disk = Disk::after_cut(&ops, ops.len(), &mut |_| 0);
    disk.write_to(root, target.path()).unwrap();
    let file = sys::open(&segment(target.path()), false).unwrap();
    sys::write_all_at(&file, &fs::read(segment(root)).unwrap(), 0).unwrap();
    target
}

#[test]
fn truncated_epochs_do_not_describe_new_records() {
    // The truncated epoch 5 starts at offset 2. That is the start or the middle of the new batch.
    for (end, epoch) in [(2, 1), (2, 3), (2, 6), (1, 1), (1, 3), (1, 5), (1, 6)] {
        let root = TempDir::new().unwrap();
        let (dir, log) = filled(root.path(), &[1, 1, 5]);
        log.flusher().flush_appended().unwrap();
        dir.checkpoint().unwrap();
        log.truncator().truncate_to(end).unwrap();
        append(&log, end, epoch, NEW_PRODUCER, 3);
        let target = lose_power(root.path());
        let found = load(&open(target.path()))[0].epochs().history();
        assert_eq!(found, LeaderEpochs::new([(1, 0), (epoch, end)]));
    }
}

// O-21: only the checkpoint knows where an epoch began if its first records are gone.
#[test]
fn recovery_keeps_an_epoch_that_starts_in_an_offset_gap() {
    let root = TempDir::new().unwrap();
    let (_dir, log) = filled(root.path(), &[1]);
    log.epochs().begin_leadership(2).unwrap();
    append(&log, 5, 2, OLD_PRODUCER, 1);
    sys::sync_file_system(root.path()).unwrap();
    let target = lose_power(root.path());
    let found = load(&open(target.path()))[0].epochs().history();
    assert_eq!(found, LeaderEpochs::new([(1, 0), (2, 1)]));
}

#[test]
fn a_snapshot_of_truncated_records_does_not_return() {
    let root = TempDir::new().unwrap();
    // A clean stop writes a producer snapshot at the log end.
    filled(root.path(), &[1, 1]).0.close().unwrap();
    let dir = open(root.path());
    let log = load(&dir).remove(0);
    log.truncator().truncate_to(1).unwrap();
    append(&log, 1, 2, NEW_PRODUCER, 1);
    let target = lose_power(root.path());
    let dir = open(target.path());
    // An upload stores this snapshot in the bucket.
    let range = crate::LogRange::of(&load(&dir)[0], 0, 2).unwrap().unwrap();
    let producers = producer_snapshot::decode(&range.producer_snapshot().unwrap()).unwrap();
    assert!(producers.entries().contains_key(&NEW_PRODUCER));
}

#[test]
fn records_that_recovery_removed_do_not_return() {
    let root = TempDir::new().unwrap();
    drop(filled(root.path(), &[1, 1, 1]));
    let file = sys::open(&segment(root.path()), false).unwrap();
    let middle = file.metadata().unwrap().len() / 2;
    sys::write_all_at(&file, &[0xee; 4], middle).unwrap();
    sys::sync_file_system(root.path()).unwrap();
    let dir = open(root.path());
    let log = load(&dir).remove(0);
    // The new batch has the size of the damaged one, so it ends where the third one began.
    append(&log, 1, 2, NEW_PRODUCER, 1);
    let target = lose_power(root.path());
    assert_eq!(load(&open(target.path()))[0].log_end_offset(), 2);
}

#[test]
fn records_do_not_return_after_a_kill_during_their_truncation() {
    // The truncation either shortens the segment or removes a second one.
    for has_rolled in [false, true] {
        let root = TempDir::new().unwrap();
        let (dir, log) = filled(root.path(), &[1, 1]);
        if has_rolled {
            log.local.dir().janitor.stop(); // its flush would fail before the truncation
            log.appender().roll(0).unwrap();
        }
        append(&log, 2, 1, OLD_PRODUCER, 1);
        sys::sync_file_system(root.path()).unwrap();
        // A failed flush stops the truncation where a kill could.
        fail_flushes_below(&log.folder());
        log.truncator().truncate_to(1).unwrap_err();
        allow_flushes_below(&log.folder());
        drop((log, dir));
        let end = load(&open(root.path()))[0].log_end_offset();
        assert_eq!(end, if has_rolled { 2 } else { 1 });
        let target = lose_power(root.path());
        assert_eq!(load(&open(target.path()))[0].log_end_offset(), end);
    }
}

#[test]
fn old_checkpoints_do_not_cover_new_records() {
    type Checkpoint = (fn(&Log), fn(&Log) -> Offset);
    let checkpoints: [Checkpoint; 3] = [
        (|log| _ = log.set_high_watermark(5), Log::high_watermark),
        (
            |log| log.flusher().flush_to(2).unwrap(),
            Log::recovery_point,
        ),
        (
            |log| log.compaction().set_cleaned_to(5).unwrap(),
            |log| log.local.lock_state().cleaning().cleaned_to.unwrap_or(0),
        ),
    ];
    let found = checkpoints.map(|(raise, get)| {
        let root = TempDir::new().unwrap();
        let (dir, log) = filled(root.path(), &[1]);
        append(&log, 1, 1, OLD_PRODUCER, 4);
        raise(&log);
        dir.checkpoint().unwrap();
        sys::sync_file_system(root.path()).unwrap();
        assert_eq!(log.truncator().truncate_to(3).unwrap(), 1);
        append(&log, 1, 2, NEW_PRODUCER, 9);
        let target = lose_power(root.path());
        get(&load(&open(target.path()))[0])
    });
    assert!(found.iter().all(|offset| *offset <= 1), "{found:?}");
}

// O-5: a lookup by time would skip the new records below the entry's offset.
#[test]
fn recovery_removes_a_time_index_entry_of_a_lost_record() {
    let root = TempDir::new().unwrap();
    let (dir, log) = filled(root.path(), &[1]);
    log.flusher().flush_appended().unwrap();
    dir.checkpoint().unwrap();
    let target = lose_power(root.path());
    let entry = [&2000_i64.to_be_bytes()[..], &1_u32.to_be_bytes()].concat();
    fs::write(segment(target.path()).with_extension("timeindex"), entry).unwrap();
    fs::write(segment(target.path()).with_extension("index"), []).unwrap();
    let log = load(&open(target.path())).remove(0);
    assert_eq!(
        log.local.lock_state().segments().active().max_timestamp,
        1000
    );
}

// F-31: zeros replace the entry's offsets, so it seems to belong to the flushed records.
#[test]
fn recovery_removes_a_torn_transaction_index_entry() {
    let root = TempDir::new().unwrap();
    filled(root.path(), &[1]).0.close().unwrap();
    let _running = open(root.path());
    let target = lose_power(root.path());
    fs::write(target.path().join("boot-id"), "another").unwrap();
    let entry = [&[0; 2][..], &NEW_PRODUCER.to_be_bytes(), &[0; 24]].concat();
    fs::write(segment(target.path()).with_extension("txnindex"), entry).unwrap();
    let dir = open(target.path());
    assert_eq!(
        load(&dir)[0].aborts().aborted_transactions(0, 1).unwrap(),
        []
    );
}

#[test]
fn a_late_flush_does_not_trim_a_segment_that_is_active_again() {
    let root = TempDir::new().unwrap();
    let (_dir, log) = filled(root.path(), &[1, 1]);
    log.appender().roll(0).unwrap();
    log.truncator().truncate_to(1).unwrap();
    append(&log, 1, 2, NEW_PRODUCER, 1);
    log.flusher().flush_appended().unwrap();
    log.local
        .lock_state()
        .segment_mut(0)
        .unwrap()
        .preallocated_to = 1 << 20;
    // The writer has written these bytes, but has not yet updated the segment's size.
    let file = sys::open(&segment(root.path()), false).unwrap();
    let size = file.metadata().unwrap().len();
    sys::write_all_at(&file, &[1; 8], size).unwrap();
    log.flusher().flush_rolled(0, 2).unwrap();
    journal::end(root.path());
    assert_eq!(file.metadata().unwrap().len(), size + 8);
}

//
#[test]
fn every_new_log_waits_until_the_checkpoints_forget_deleted_logs() {
    let root = TempDir::new().unwrap();
    let dir = open(root.path());
    let create = |name| dir.create_log(partition(name), TopicId::random(), config(name));
    let logs = NAMES.map(|name| create(name).unwrap());
    dir.checkpoint().unwrap();
    logs.iter()
        .for_each(|log| log.lifecycle().delete().unwrap());
    let (created, results) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let shared = logs[0].local.dir();
        let _slow_disk = shared.hold_checkpoints();
        for name in NAMES {
            let created = &created;
            scope.spawn(move || created.send(create(name).unwrap()).unwrap());
        }
        let early = results.recv_timeout(std::time::Duration::from_millis(200));
        assert!(early.is_err(), "a log did not wait");
    });
}
