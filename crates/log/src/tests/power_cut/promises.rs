//! Checks the durability guarantees after a simulated power loss.

use super::*;

/// Returns all readable records, and the subset that a `read_committed` consumer sees.
pub(super) fn read(log: &Log) -> (History, History) {
    let mut at = log.log_start_offset().max(log.local_log_start_offset());
    let mut found = History::new();
    let end = log.log_end_offset();
    let mut committed = History::new();
    let stable = log.last_stable_offset();
    let aborted = log.aborts().aborted_transactions(0, end).unwrap();
    while at < log.log_end_offset() {
        let read = log.reader().read(at, 500, Offset::MAX, true).unwrap();
        assert!(read.end_offset > at, "{} lacks {at}", log.partition());
        for batch in read.batches().unwrap() {
            assert!(batch.verify_crc().is_ok());
            let header = batch.header();
            if header.attributes.is_control() {
                continue;
            }
            let is_hidden = aborted.iter().any(|a| {
                let span = a.first_offset..=a.last_offset;
                a.producer_id == header.producer_id && span.contains(&header.base_offset)
            });
            for record in records(&batch, 1 << 20).unwrap() {
                let record = record.unwrap();
                let text =
                    |b: Option<bytes::Bytes>| String::from_utf8(b.unwrap().to_vec()).unwrap();
                let pair = (text(record.key), text(record.value));
                if !is_hidden && record.offset < stable {
                    committed.insert(record.offset, pair.clone());
                }
                found.insert(record.offset, pair);
            }
        }
        at = read.end_offset;
    }
    (found, committed)
}

fn table<'h>(
    history: impl Iterator<Item = (&'h Offset, &'h (String, String))>,
) -> BTreeMap<&'h str, &'h str> {
    history
        .map(|(_, (key, value))| (key.as_str(), value.as_str()))
        .collect()
}

/// Checks recovery from a power loss before op `at`. `rng` chooses which unflushed changes
/// survive.
pub(super) fn check(
    root: &Path,
    ops: &[Op],
    done: &[LogModel; 4],
    at: usize,
    rng: &mut dyn FnMut(usize) -> usize,
) {
    let promised = |name: &str| {
        let marks = ops[..at].iter().filter_map(|op| match op {
            Op::Mark(what, end) if *what == name => Some(*end),
            _ => None,
        });
        marks.max().unwrap_or(0)
    };
    let target = TempDir::new().unwrap();
    let disk = Disk::after_cut(ops, at, rng);
    disk.write_to(root, target.path()).unwrap();
    std::fs::write(target.path().join("boot-id"), "another").unwrap();
    let dir = open(target.path());
    for log in load(&dir) {
        let name = log.partition().topic.to_string();
        let which = NAMES.iter().position(|n| *n == name).unwrap();
        let end = log.log_end_offset();
        let done = &done[which];
        log.set_high_watermark(end);
        let (mut found, mut committed) = read(&log);
        let start = log.log_start_offset();
        assert!(
            start >= promised(STARTS[which]),
            "{name} begins at {start}, but offsets below {} were deleted",
            promised(STARTS[which])
        );
        // The first batch may include records below the log start.
        found.retain(|offset, _| *offset >= start);
        committed.retain(|offset, _| *offset >= start);
        assert!(
            end >= promised(&name),
            "{name} ends at {end}, but was durable up to {}",
            promised(&name)
        );
        let appended = || done.history.range(start..end);
        for (offset, record) in &found {
            assert_eq!(
                done.history.get(offset),
                Some(record),
                "{name}, offset {offset}"
            );
            let epoch = log.epochs().epoch_for_offset(*offset);
            let expected = done.epoch(*offset);
            assert_eq!(epoch, Some(expected), "R-9: {name}, offset {offset}");
        }
        if name == "table" {
            // Compare committed data only. For an open transaction, both the old and the new value
            // exist.
            let expected = done.committed(end);
            assert_eq!(
                table(committed.iter()),
                table(expected.iter()),
                "{name} up to {end}"
            );
        } else {
            assert_eq!(found.len(), appended().count(), "{name} up to {end}");
            let mut expected = done.committed(end);
            expected.retain(|offset, _| *offset >= start);
            assert_eq!(committed, expected, "{name} up to {end}");
            let aborted = log
                .aborts()
                .aborted_transactions(0, end)
                .unwrap()
                .into_iter();
            let aborted = aborted.map(|a| (a.producer_id, a.first_offset, a.last_offset));
            let aborted: Vec<_> = aborted.filter(|(_, first, _)| *first >= start).collect();
            let mut expected = done.aborted(end);
            expected.retain(|(_, first, _)| *first >= start);
            assert_eq!(aborted, expected, "F-31: {name} up to {end}");
        }
        assert_eq!(
            log.last_stable_offset(),
            done.stable(end),
            "F-30: {name} up to {end}"
        );
        check_producers(&log, done, end);
        // The log accepts new appends.
        let end = log.log_end_offset();
        let pairs = [("k".to_owned(), "v".to_owned())];
        let next = log
            .appender()
            .append_as_leader(batch(&pairs), 0, 0)
            .unwrap();
        assert_eq!(next.base_offset, end);
    }
    for name in NAMES {
        // A log that was never flushed may be lost entirely.
        assert!(
            dir.log(&partition(name)).is_some() || promised(name) == 0,
            "{name} is gone"
        );
    }
}

/// Checks that each producer can only continue with its next sequence (P-53, P-60).
fn check_producers(log: &Log, done: &LogModel, end: Offset) {
    let pairs = [("k".to_owned(), "v".to_owned())];
    for pid in PRODUCERS {
        let next = done.next_sequence(pid, end);
        if next == 0 {
            continue;
        }
        let send = |sequence: i32| {
            let builder = builder().with_producer(pid, 0, sequence).transactional();
            log.appender()
                .append_as_leader(built(builder, &pairs), 0, 0)
        };
        let gap = send(next + 1);
        assert!(
            matches!(gap, Err(AppendError::OutOfOrderSequence { expected, .. }) if expected == next),
            "P-60: {} up to {end}: {gap:?}",
            log.partition()
        );
        assert!(!send(next).unwrap().duplicate);
    }
}
