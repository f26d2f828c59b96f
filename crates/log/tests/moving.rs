//! Tests of moves between log directories.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use strandline_log::{
    CleanerOptions, Log, LogCleaner, LogConfig, LogDir, LogError, LogMove, LogRange,
};
use tempfile::TempDir;

use crate::support::{Fixture, Spec, bytes_of, partition, small};

/// Opens a second log directory that shares the fixture's tail budget.
/// The log directory to which a log moves.
struct Target {
    temp: TempDir,
    dir: Arc<LogDir>,
}

fn second(fixture: &Fixture) -> Target {
    let temp = TempDir::new().unwrap();
    let mut options = fixture.options();
    options.tail = Arc::clone(fixture.dir().tail());
    // Readers then open files all the time, including during a switch.
    options.open_files = 1;
    let dir = LogDir::open(temp.path(), options).unwrap();
    Target { temp, dir }
}

fn caught_up(log: &Arc<Log>, target: &Arc<LogDir>) -> LogMove {
    let mut running = LogMove::start(Arc::clone(log), Arc::clone(target)).unwrap();
    while !running.step(5000).unwrap().is_caught_up {}
    running
}

fn contents(log: &Arc<Log>) -> Vec<u8> {
    let mut from = log.log_start_offset();
    let mut bytes = Vec::new();
    while let Some(range) = LogRange::of(log, from, i64::MAX).unwrap() {
        let read = log.reader().read(from, usize::MAX, range.next_offset, true);
        bytes.extend(bytes_of(&read.unwrap()));
        from = range.next_offset;
    }
    bytes
}

fn fill(fixture: &Fixture, batches: usize, value_size: usize) {
    let spec = Spec {
        value_size,
        ..Spec::default()
    };
    for _ in 0..batches {
        fixture.put(spec.build());
    }
    fixture.sealed();
}

/// Finishes the move, crashes, and checks that the target has the same log.
fn finish_and_check(mut fixture: Fixture, running: LogMove, target: Target) {
    let before = contents(fixture.log());
    let offsets = fixture.log().offsets();
    running.finish().unwrap();
    assert_eq!(contents(fixture.log()), before);
    assert!(!fixture.folder().exists() && fixture.dir().log(&partition()).is_none());
    assert!(target.dir.log(&partition()).is_some());
    fixture.crash();
    drop(target.dir);
    fixture.temp = target.temp;
    fixture.load();
    assert_eq!(fixture.log().offsets(), offsets);
    assert_eq!(contents(fixture.log()), before);
}

#[test]
fn a_move_includes_appends_and_deletions_after_the_last_step() {
    let fixture = Fixture::new(small(), 0);
    fill(&fixture, 60, 10);
    let target = second(&fixture);
    let running = caught_up(fixture.log(), &target.dir);
    fill(&fixture, 30, 10);
    fixture.log().start().delete_records_to(31).unwrap();
    let outcome = fixture.log().retention().apply(0, None).unwrap();
    assert!(outcome.deleted_segments > 0);
    finish_and_check(fixture, running, target);
}

#[test]
fn a_move_does_not_keep_truncated_records() {
    let fixture = Fixture::new(small(), 0);
    fill(&fixture, 60, 10);
    let target = second(&fixture);
    let running = caught_up(fixture.log(), &target.dir);
    fixture.log().truncator().truncate_to(20).unwrap();
    fill(&fixture, 60, 11);
    finish_and_check(fixture, running, target);
}

#[test]
fn a_move_copies_a_compacted_segment_again() {
    let config = LogConfig {
        compact: true,
        delete: false,
        ..small()
    };
    let fixture = Fixture::new(config, 0);
    fill(&fixture, 60, 10);
    let target = second(&fixture);
    let running = caught_up(fixture.log(), &target.dir);
    let cleaner = LogCleaner::new(CleanerOptions::default());
    let cleaning = cleaner.clean_dirtiest(std::slice::from_ref(fixture.log()), 5000);
    assert!(cleaning.report().is_some());
    finish_and_check(fixture, running, target);
}

#[test]
fn appends_and_reads_never_fail_during_moves() {
    let mut fixture = Fixture::new(small(), 0);
    fill(&fixture, 40, 600);
    let Target {
        temp: _temp,
        dir: other,
    } = second(&fixture);
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let mover = scope.spawn(|| {
            for target in [&other, fixture.dir()].repeat(5) {
                let mut running = LogMove::start(Arc::clone(fixture.log()), Arc::clone(target))?;
                running.step(u64::MAX / 2)?;
                running.finish()?;
            }
            Ok::<_, LogError>(())
        });
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                (0..40).for_each(|from| assert!(!bytes_of(&fixture.read(from, 100)).is_empty()));
            }
        });
        // Each batch takes a flush, so that the log does not outgrow the moves.
        while !mover.is_finished() {
            fixture.put(Spec::default().build());
            fixture.log().flusher().flush().unwrap();
        }
        is_done.store(true, Ordering::Relaxed);
        mover.join().unwrap().unwrap();
    });
    let before = contents(fixture.log());
    assert_eq!(other.backlog_bytes(), 0);
    fixture.reopen_cleanly();
    assert_eq!(contents(fixture.log()), before);
}

// Without a snapshot at its end, a range lists the directory and replays the log.
#[test]
fn ranges_for_uploads_stay_readable_during_moves() {
    let fixture = Fixture::new(small(), 0);
    fill(&fixture, 40, 10);
    let Target {
        temp: _temp,
        dir: other,
    } = second(&fixture);
    std::thread::scope(|scope| {
        let mover = scope.spawn(|| {
            for target in [&other, fixture.dir()].repeat(5) {
                caught_up(fixture.log(), target).finish().unwrap();
            }
        });
        while !mover.is_finished() {
            let range = LogRange::of(fixture.log(), 0, 5).unwrap().unwrap();
            range.producer_snapshot().unwrap();
            range.aborted_transactions().unwrap();
            assert_eq!(range.find_damage().unwrap(), None);
        }
    });
}

// The writer flushes each rolled segment itself, also while a move waits for it.
#[test]
fn a_move_does_not_block_a_writer_that_flushes() {
    let config = LogConfig {
        flush_messages: 2,
        ..small()
    };
    let fixture = Fixture::new(config, 0);
    let Target {
        temp: _temp,
        dir: other,
    } = second(&fixture);
    let spec = Spec {
        value_size: 600,
        ..Spec::default()
    };
    for target in [&other, fixture.dir()].repeat(3) {
        let running = caught_up(fixture.log(), target);
        for _ in 0..30 {
            fixture.append(spec.build()).unwrap();
        }
        // Let the writer begin its turn.
        while fixture.log().written_end_offset() < fixture.log().log_end_offset() - 24 {
            std::thread::yield_now();
        }
        running.finish().unwrap();
        fixture.written();
    }
}

#[test]
fn an_unresolved_move_keeps_its_checkpoints_and_is_recovered() {
    let mut fixture = Fixture::new(small(), 0);
    fill(&fixture, 30, 10);
    fixture.log().start().delete_records_to(3).unwrap();
    fixture.dir().checkpoint().unwrap();
    let offsets = fixture.log().offsets();
    fixture.crash();
    std::fs::rename(
        fixture.folder(),
        fixture.temp.path().join("flights-3.1-moved"),
    )
    .unwrap();
    for exists in [None, Some(false)] {
        fixture.open_dir();
        assert!(!fixture.dir().was_closed_cleanly());
        fixture.dir().resolve_moves(&|_| exists).unwrap();
        let loaded = fixture.dir().load_logs(&|_, _| Some(small())).unwrap();
        assert_eq!(
            loaded.logs.first().map(|log| log.offsets()),
            exists.map(|_| offsets)
        );
        drop(loaded);
        fixture.close();
    }
}

#[test]
fn a_failed_switch_leaves_the_log_in_use() {
    let fixture = Fixture::new(small(), 0);
    fill(&fixture, 30, 10);
    let Target { temp, dir: target } = second(&fixture);
    let running = caught_up(fixture.log(), &target);
    std::fs::write(temp.path().join("flights-3"), "in the way").unwrap();
    assert!(running.finish().is_err());
    fill(&fixture, 30, 10);
    assert_eq!(&*fixture.log().folder(), fixture.folder());
    assert!(!fixture.dir().is_offline() && target.log(&partition()).is_none());
}

#[test]
fn a_deleted_log_does_not_move() {
    let fixture = Fixture::new(small(), 0);
    let Target { temp, dir: target } = second(&fixture);
    let running = caught_up(fixture.log(), &target);
    fixture.log().lifecycle().delete().unwrap();
    assert!(matches!(running.finish(), Err(LogError::Deleted(_))));
    assert!(!temp.path().join("flights-3").exists());
}
