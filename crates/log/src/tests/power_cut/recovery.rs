//! Tests power loss at specific points, such as during recovery (L-20) or after a new leader epoch
//!

use super::*;
use crate::checkpoint::CLEANED_TO;
use crate::segment::SegmentFile;
use crate::{LeaderEpochs, RemoteStart, sys};

/// Writes several flushed segments, corrupts the second, and returns their base offsets.
fn damaged(root: &Path, history: &mut History) -> Vec<Offset> {
    let dir = open(root);
    let id = TopicId::random();
    let config = config("plain");
    let log = dir.create_log(partition("plain"), id, config).unwrap();
    for offset in 0..40 {
        let pair = ("k".to_owned(), format!("v{offset}-{}", "x".repeat(100)));
        let batch = batch(std::slice::from_ref(&pair));
        log.appender().append_as_leader(batch, 0, 0).unwrap();
        history.insert(offset, pair);
    }
    while log.written_end_offset() < log.log_end_offset() {
        std::thread::yield_now();
    }
    let state = log.local.lock_state();
    let bases: Vec<Offset> = state.segments().iter().map(|s| s.base_offset).collect();
    drop(state);
    let path = SegmentFile::Log.path(&log.folder(), bases[1]);
    drop((log, dir));
    let file = sys::open(&path, false).unwrap();
    let middle = file.metadata().unwrap().len() / 2;
    sys::write_all_at(&file, &[0xee; 4], middle).unwrap();
    sys::sync_file_system(root).unwrap();
    bases
}

// L-20: a truncation also removes all later segments.
#[test]
fn power_loss_during_recovery_truncation_leaves_no_gap() {
    let root = TempDir::new().unwrap();
    let mut history = History::new();
    journal::begin(root.path());
    let bases = damaged(root.path(), &mut history);
    assert!(bases.len() > 4);
    journal::mark(root.path(), "damaged", 0);
    let dir = open(root.path());
    let end = load(&dir)[0].log_end_offset();
    assert!(bases[1] < end && end < bases[2]);
    drop(dir);
    let ops = journal::end(root.path());
    let is_mark = |op: &Op| matches!(op, Op::Mark("damaged", _));
    let begun = ops.iter().position(is_mark).unwrap();
    for at in begun..=ops.len() {
        let mut some = Rng(at as u64);
        let mut some = |end| some.below(end);
        let rngs: [&mut dyn FnMut(usize) -> usize; 3] =
            [&mut |_| 0, &mut |end| end.saturating_sub(1), &mut some];
        for rng in rngs {
            let target = TempDir::new().unwrap();
            let disk = Disk::after_cut(&ops, at, rng);
            disk.write_to(root.path(), target.path()).unwrap();
            let dir = open(target.path());
            let log = load(&dir).remove(0);
            let expected: History = history
                .range(..log.log_end_offset())
                .map(|(offset, pair)| (*offset, pair.clone()))
                .collect();
            assert_eq!(read(&log).0, expected, "a cut before {:?}", ops.get(at));
        }
    }
}

// P-60, L-32: shutdown rewrites a snapshot that was already flushed.
#[test]
fn a_producer_whose_batches_were_deleted_survives_a_power_cut_during_the_stop() {
    let root = TempDir::new().unwrap();
    journal::begin(root.path());
    let dir = open(root.path());
    let id = TopicId::random();
    let config = config("plain");
    let log = dir.create_log(partition("plain"), id, config).unwrap();
    let pair = ("k".to_owned(), "v".to_owned());
    for pid in PRODUCERS {
        let builder = builder().with_producer(pid, 0, 0);
        let batch = built(builder, std::slice::from_ref(&pair));
        log.appender().append_as_leader(batch, 0, 0).unwrap();
    }
    while log.written_end_offset() < 2 {
        std::thread::yield_now();
    }
    log.set_high_watermark(2);
    log.flusher().flush().unwrap();
    log.start().delete_records_to(2).unwrap();
    log.start().persist().unwrap();
    assert_eq!(log.retention().apply(0, None).unwrap().deleted_segments, 1);
    journal::mark(root.path(), "stop", 0);
    drop(log);
    dir.close().unwrap();
    drop(dir);
    let ops = journal::end(root.path());
    let is_mark = |op: &Op| matches!(op, Op::Mark("stop", _));
    let begun = ops.iter().position(is_mark).unwrap();
    for at in begun..=ops.len() {
        // Keep all directory entries but no unflushed data.
        let mut rng = |end: usize| if end == 2 { 0 } else { end.saturating_sub(1) };
        let target = TempDir::new().unwrap();
        let disk = Disk::after_cut(&ops, at, &mut rng);
        disk.write_to(root.path(), target.path()).unwrap();
        let log = load(&open(target.path())).remove(0);
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (2, 2));
        assert_eq!(log.producers().count(), 2, "a cut before {:?}", ops.get(at));
    }
}

// L-20: a segment's file may become durable before the end of the previous segment.
#[test]
fn segments_after_lost_unflushed_records_are_deleted() {
    for (name, left) in [("plain", 0), ("plain", 1), ("table", 0), ("table", 1)] {
        let root = TempDir::new().unwrap();
        let dir = open(root.path());
        let id = TopicId::random();
        let config = config(name);
        let log = dir.create_log(partition(name), id, config).unwrap();
        let pair = ("k".to_owned(), "v".to_owned());
        let send = |log: &Log, sequence: i32| {
            let builder = builder().with_producer(PRODUCERS[0], 0, sequence);
            log.appender()
                .append_as_leader(built(builder, std::slice::from_ref(&pair)), 0, 0)
        };
        send(&log, 0).unwrap();
        log.appender().roll(0).unwrap();
        log.flusher().flush_appended().unwrap();
        dir.checkpoint().unwrap();
        send(&log, 1).unwrap();
        let size = log.segments().size_in_bytes() / 2;
        send(&log, 2).unwrap();
        log.appender().roll(0).unwrap();
        send(&log, 3).unwrap();
        log.appender().roll(0).unwrap();
        while log.local.lock_state().writer_base() < 4 {
            std::thread::yield_now();
        }
        let folder = log.folder().to_path_buf();
        drop((log, dir));
        let file = sys::open(&SegmentFile::Log.path(&folder, 1), false).unwrap();
        file.set_len(left * size).unwrap();
        let dir = open(root.path());
        let log = load(&dir).remove(0);
        let end = 1 + left as i64;
        assert_eq!(log.log_end_offset(), end, "{name}");
        assert_eq!(log.segments().active_base_offset(), 1);
        let again = send(&log, end as i32).unwrap();
        assert!(!again.duplicate && again.base_offset == end);
    }
}

// L-32: an incomplete deletion by retention can leave a gap.
#[test]
fn gap_left_by_retention_loses_nothing() {
    assert_eq!(offsets_after_losing(&[1], 2), (2, 4));
}

// L-20: a replica that kept the later segments would never fetch the missing records.
#[test]
fn records_lost_at_the_log_start_end_the_log() {
    assert_eq!(offsets_after_losing(&[1], 1), (1, 1));
    assert_eq!(offsets_after_losing(&[1, 2], 2), (2, 2));
}

/// Writes four segments of one record each, deletes the records below `start`, and crashes. Returns
/// the log's start and end after a recovery without the `lost` segments.
fn offsets_after_losing(lost: &[Offset], start: Offset) -> (Offset, Offset) {
    let root = TempDir::new().unwrap();
    let dir = open(root.path());
    let id = TopicId::random();
    let config = config("plain");
    let log = dir.create_log(partition("plain"), id, config).unwrap();
    dir.checkpoint().unwrap();
    let pair = ("k".to_owned(), "v".to_owned());
    for end in 1..=4 {
        let batch = built(builder(), std::slice::from_ref(&pair));
        log.appender().append_as_leader(batch, 0, 0).unwrap();
        log.appender().roll(0).unwrap();
        while log.local.lock_state().writer_base() < end {
            std::thread::yield_now();
        }
    }
    log.set_high_watermark(4);
    log.start().delete_records_to(start).unwrap();
    log.start().persist().unwrap();
    let folder = log.folder().to_path_buf();
    drop((log, dir));
    for base in lost {
        std::fs::remove_file(SegmentFile::Log.path(&folder, *base)).unwrap();
    }
    let dir = open(root.path());
    let log = load(&dir).remove(0);
    (log.log_start_offset(), log.log_end_offset())
}

// L-27, L-32: until its deletion is durable, a segment can come back without its unflushed end.
#[test]
fn flushed_records_survive_a_power_loss_during_retention() {
    let root = TempDir::new().unwrap();
    journal::begin(root.path());
    let dir = open(root.path());
    let config = LogConfig {
        retention_bytes: 1,
        ..config("plain")
    };
    let log = dir.create_log(partition("plain"), TopicId::random(), config);
    let log = log.unwrap();
    log.local.dir().janitor.stop(); // it would flush the rolled segment
    let pair = [("k".to_owned(), "v".to_owned())];
    log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
    log.appender().roll(0).unwrap();
    log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
    while log.written_end_offset() < 2 {
        std::thread::yield_now();
    }
    log.set_high_watermark(2);
    // A directory in the way stops the deletion before it renames the segment.
    let deleted = SegmentFile::Log.path_with_suffix(&log.folder(), 0, crate::swap_steps::DELETED);
    std::fs::create_dir(deleted).unwrap();
    assert!(log.retention().apply(0, None).is_err());
    assert_eq!(log.log_start_offset(), 1);
    log.flusher().flush().unwrap();
    let ops = journal::end(root.path());
    for seed in 0..20 {
        let target = TempDir::new().unwrap();
        let mut rng = Rng(seed);
        let disk = Disk::after_cut(&ops, ops.len(), &mut |end| rng.below(end));
        disk.write_to(root.path(), target.path()).unwrap();
        let dir = open(target.path());
        assert_eq!(load(&dir)[0].log_end_offset(), 2, "seed {seed}");
    }
}

// a log with a recovery point but without its topic id would count as damaged.
#[test]
fn topic_id_is_flushed_even_if_retention_has_overtaken_the_first_flush() {
    let root = TempDir::new().unwrap();
    journal::begin(root.path());
    let dir = open(root.path());
    let config = LogConfig {
        retention_bytes: 1,
        ..config("plain")
    };
    let log = dir.create_log(partition("plain"), TopicId::random(), config);
    let log = log.unwrap();
    log.local.dir().janitor.stop(); // it would flush the rolled segment
    let pair = [("k".to_owned(), "v".to_owned())];
    log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
    log.appender().roll(0).unwrap();
    log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
    while log.written_end_offset() < 2 {
        std::thread::yield_now();
    }
    log.set_high_watermark(2);
    log.retention().apply(0, None).unwrap();
    log.flusher().flush_rolled(0, 1).unwrap();
    assert_eq!((log.log_start_offset(), log.recovery_point()), (1, 1));
    dir.checkpoint().unwrap();
    let ops = journal::end(root.path());
    for seed in 0..20 {
        let target = TempDir::new().unwrap();
        let mut rng = Rng(seed);
        let disk = Disk::after_cut(&ops, ops.len(), &mut |end| rng.below(end));
        disk.write_to(root.path(), target.path()).unwrap();
        assert_eq!(load(&open(target.path())).len(), 1, "seed {seed}");
    }
}

// L-42, L-20: cleaned segments are below the checkpointed recovery point, even after an incomplete
// round.
#[test]
fn compaction_gap_is_not_mistaken_for_data_loss() {
    compaction_gap_survives_kills_without(&[CLEANED_TO]);
}

// L-42, L-20: a partition that an operator copied into the directory has no checkpoint entries either.
#[test]
fn compaction_gap_survives_the_loss_of_the_checkpoints() {
    compaction_gap_survives_kills_without(&[CLEANED_TO, RECOVERY_POINT]);
}

fn compaction_gap_survives_kills_without(checkpoints: &[&str]) {
    let root = TempDir::new().unwrap();
    let dir = open(root.path());
    let id = TopicId::random();
    let config = config("table");
    let log = dir.create_log(partition("table"), id, config).unwrap();
    dir.checkpoint().unwrap();
    for (key, size) in [("a", 800), ("b", 1), ("b", 1200), ("c", 1000)] {
        let pair = (key.to_owned(), "x".repeat(size));
        log.appender()
            .append_as_leader(batch(std::slice::from_ref(&pair)), 0, 0)
            .unwrap();
    }
    while log.written_end_offset() < 4 {
        std::thread::yield_now();
    }
    log.set_high_watermark(4);
    let cleaner = LogCleaner::new(CleanerOptions::default());
    let logs = [Arc::clone(&log)];
    assert!(cleaner.clean_dirtiest(&logs, 0).report().is_some());
    let found = read(&log).0;
    assert_eq!(found.keys().copied().collect::<Vec<_>>(), [0, 2, 3]);
    drop((logs, log, dir));
    for name in checkpoints {
        std::fs::remove_file(root.path().join(name)).unwrap();
    }
    for kills in 1..=2 {
        let dir = open(root.path());
        assert!(read(&load(&dir)[0]).0 == found, "after {kills} kills");
    }
}

// L-20: the log rolls before the first periodic checkpoint.
#[test]
fn lost_records_of_a_new_log_are_not_mistaken_for_compaction() {
    // The topic may become compacted only after the roll.
    for first_config in [config("table"), config("plain")] {
        let root = TempDir::new().unwrap();
        let dir = open(root.path());
        let log = dir.create_log(partition("table"), TopicId::random(), first_config);
        let log = log.unwrap();
        let pair = [("k".to_owned(), "v".to_owned())];
        log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
        log.appender().roll(0).unwrap();
        log.appender().append_as_leader(batch(&pair), 0, 0).unwrap();
        while log.written_end_offset() < 2 {
            std::thread::yield_now();
        }
        let first = SegmentFile::Log.path(&log.folder(), 0);
        drop((log, dir));
        std::fs::write(first, []).unwrap();
        assert_eq!(load(&open(root.path()))[0].log_end_offset(), 0);
    }
}

// R-9, L-23: the epochs of deleted local segments cannot be rebuilt from batches.
#[test]
fn leader_epochs_of_flushed_records_survive_a_power_loss() {
    let root = TempDir::new().unwrap();
    journal::begin(root.path());
    let dir = open(root.path());
    let id = TopicId::random();
    let config = config("tiered");
    let log = dir.create_log(partition("tiered"), id, config).unwrap();
    let append = |epoch| {
        let pair = ("k".to_owned(), "v".to_owned());
        let batch = batch(std::slice::from_ref(&pair));
        log.appender().append_as_leader(batch, epoch, 0).unwrap();
        while log.written_end_offset() < log.log_end_offset() {
            std::thread::yield_now();
        }
        log.set_high_watermark(log.log_end_offset());
    };
    append(1);
    log.appender().roll(0).unwrap();
    while log.local.lock_state().writer_base() == 0 {
        std::thread::yield_now();
    }
    let outcome = log.retention().apply(0, Some(0)).unwrap();
    assert_eq!(
        (outcome.deleted_segments, outcome.local_log_start_offset),
        (1, 1)
    );
    append(3);
    log.flusher().flush().unwrap();
    let epochs = log.epochs().history();
    assert_eq!(epochs.entries().len(), 2);
    drop((log, dir));
    let ops = journal::end(root.path());
    let target = TempDir::new().unwrap();
    let disk = Disk::after_cut(&ops, ops.len(), &mut |_| 0);
    disk.write_to(root.path(), target.path()).unwrap();
    assert_eq!(load(&open(target.path()))[0].epochs().history(), epochs);
}

// P-60, L-32: once a producer's batches are deleted, only the snapshot has its state.
#[test]
fn a_producer_whose_batches_were_deleted_survives_a_power_cut() {
    for _ in 0..10 {
        let root = TempDir::new().unwrap();
        journal::begin(root.path());
        let dir = open(root.path());
        let id = TopicId::random();
        let config = config("plain");
        let log = dir.create_log(partition("plain"), id, config).unwrap();
        let pair = ("k".to_owned(), "v".to_owned());
        let batch = built(
            builder().with_producer(PRODUCERS[0], 0, 0),
            std::slice::from_ref(&pair),
        );
        log.appender().append_as_leader(batch, 0, 0).unwrap();
        while log.written_end_offset() < 1 {
            std::thread::yield_now();
        }
        log.set_high_watermark(1);
        log.flusher().flush().unwrap();
        log.start().delete_records_to(1).unwrap();
        log.start().persist().unwrap();
        assert_eq!(log.retention().apply(0, None).unwrap().deleted_segments, 1);
        drop((log, dir));
        let ops = journal::end(root.path());
        let target = TempDir::new().unwrap();
        let disk = Disk::after_cut(&ops, ops.len(), &mut |_| 0);
        disk.write_to(root.path(), target.path()).unwrap();
        let log = load(&open(target.path())).remove(0);
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (1, 1));
        assert!(log.producers().entries().contains_key(&PRODUCERS[0]));
    }
}

// S-31
#[test]
fn a_log_that_begins_at_the_tiered_end_survives_a_power_cut() {
    let root = TempDir::new().unwrap();
    let target = TempDir::new().unwrap();
    journal::begin(root.path());
    let start = RemoteStart {
        next_offset: 40,
        log_start_offset: 0,
        leader_epochs: LeaderEpochs::new([(0, 0)]),
        producer_snapshot: bytes::Bytes::new(),
    };
    let dir = open(root.path());
    dir.create_log_at(
        partition("tiered"),
        TopicId::random(),
        config("tiered"),
        &start,
    )
    .unwrap();
    let ops = journal::end(root.path());
    let disk = Disk::after_cut(&ops, ops.len(), &mut |_| 0);
    disk.write_to(root.path(), target.path()).unwrap();
    assert_eq!(load(&open(target.path()))[0].log_end_offset(), 40);
}
