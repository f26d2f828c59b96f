//! Tests power loss at every point of a move between log directories.

use super::*;
use crate::LogMove;

const DIRS: [&str; 2] = ["source", "target"];

/// Appends and flushes `count` records.
fn fill(log: &Log, history: &mut History, count: usize) {
    for _ in 0..count {
        let offset = log.log_end_offset();
        let pair = ("k".to_owned(), format!("v{offset}-{}", "x".repeat(200)));
        let batch = batch(std::slice::from_ref(&pair));
        log.appender().append_as_leader(batch, 0, 0).unwrap();
        history.insert(offset, pair);
    }
    log.flusher().flush_appended().unwrap();
}

/// Moves a log that grows before, during and after the move. Marks each durable end offset.
fn moved(root: &Path, history: &mut History) {
    let [source, target] = DIRS.map(|name| open(&root.join(name)));
    let id = TopicId::random();
    let config = config("plain");
    let log = source.create_log(partition("plain"), id, config).unwrap();
    fill(&log, history, 8);
    log.set_high_watermark(8);
    log.start().delete_records_to(2).unwrap();
    log.start().persist().unwrap();
    journal::mark(root, "durable", 8);
    let mut running = LogMove::start(Arc::clone(&log), Arc::clone(&target)).unwrap();
    running.step(1000).unwrap();
    fill(&log, history, 4);
    journal::mark(root, "durable", 12);
    running.finish().unwrap();
    fill(&log, history, 1);
    journal::mark(root, "durable", 13);
    drop((source, target));
}

#[test]
fn a_power_loss_during_a_move_leaves_one_log_with_all_durable_records() {
    let root = TempDir::new().unwrap();
    let mut history = History::new();
    journal::begin(root.path());
    moved(root.path(), &mut history);
    let ops = journal::end(root.path());
    let mut durable = None;
    for (at, op) in ops.iter().enumerate() {
        if let Op::Mark("durable", end) = op {
            durable = Some(*end);
        }
        // Unflushed writes change nothing that a cut before the next flush does not also show.
        let Some(durable) = durable.filter(|_| !matches!(op, Op::Write(..) | Op::Create(..)))
        else {
            continue;
        };
        let mut some = Rng(at as u64);
        let rngs: [&mut dyn FnMut(usize) -> usize; 2] = [&mut |_| 0, &mut |end| some.below(end)];
        for rng in rngs {
            let after = TempDir::new().unwrap();
            let disk = Disk::after_cut(&ops, at, rng);
            disk.write_to(root.path(), after.path()).unwrap();
            let dirs = DIRS.map(|name| open(&after.path().join(name)));
            let exists = |partition: &_| {
                Some(
                    dirs.iter()
                        .any(|dir| dir.has_folder(partition) == Some(true)),
                )
            };
            let logs = dirs.iter().flat_map(|dir| {
                dir.resolve_moves(&exists).unwrap();
                load(dir)
            });
            let [log] = &logs.collect::<Vec<_>>()[..] else {
                panic!("a cut before {op:?} must leave exactly one log");
            };
            let end = log.log_end_offset();
            assert!(end >= durable, "a cut before {op:?} left only {end}");
            assert_eq!(log.log_start_offset(), 2, "a cut before {op:?}");
            let expected = history
                .range(2..end)
                .map(|(at, record)| (*at, record.clone()));
            assert_eq!(read(log).0, expected.collect(), "a cut before {op:?}");
        }
    }
}
