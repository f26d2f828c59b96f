//! Tests of compaction with damaged segments, oversized batches and leftover files.

use std::sync::Arc;

use strandline_log::{CleanerOptions, Cleaning, LogCleaner};
use strandline_records::Compression;
use strandline_types::{TopicId, TopicName, TopicPartition};

use super::view::{offsets, table, uncommitted};
use super::{batch_of, cleaner, compacted, keyed};
use crate::support::Fixture;

// L-41: corruption must not make the cleaner drop keys.
#[test]
fn a_damaged_segment_is_not_cleaned_and_is_tried_again_later() {
    use std::os::unix::fs::FileExt;
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let path = fixture.file(0, "log");
    let flip = |path: &std::path::Path| {
        let file = std::fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(path)
            .unwrap();
        let mut byte = [0];
        file.read_exact_at(&mut byte, 70).unwrap();
        file.write_all_at(&[byte[0] ^ 1], 70).unwrap();
    };
    flip(&path);
    let cleaner = cleaner();
    let logs = [Arc::clone(fixture.log())];
    let damaged = Cleaning::Damaged(logs[0].partition().clone());
    assert_eq!(cleaner.clean_dirtiest(&logs, 0), damaged);
    let status = cleaner.status(&logs, 0);
    assert_eq!(
        (status.uncleanable_partitions, status.uncleanable_bytes > 0),
        (1, true)
    );
    assert_eq!(cleaner.clean_dirtiest(&logs, 14_999), Cleaning::NothingDue);
    // The clock is set back.
    assert_eq!(cleaner.clean_dirtiest(&logs, -3_600_000), damaged);
    assert_eq!(
        cleaner.clean_dirtiest(&logs, -3_570_001),
        Cleaning::NothingDue
    );
    flip(&path); // repairs the file
    cleaner.clean_dirtiest(&logs, -3_570_000).report().unwrap();
    assert_eq!(cleaner.status(&logs, 15_000).uncleanable_partitions, 0);
    assert!(!fixture.dir().is_offline());
}

// L-40
#[test]
fn a_log_that_cannot_be_cleaned_does_not_hold_up_the_next_one() {
    let mut fixture = Fixture::new(compacted(), 0);
    let partition = TopicPartition::new(TopicName::new("others").unwrap(), 0);
    let other = fixture
        .dir()
        .create_log(partition, TopicId::random(), compacted())
        .unwrap();
    for _ in 0..2 {
        fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
        fixture.log().appender().roll(0).unwrap();
        fixture.sealed();
        fixture.set_log(Arc::clone(&other));
    }
    let logs = fixture.dir().logs();
    let path = fixture.file(0, "log");
    std::fs::write(
        &path,
        vec![0; std::fs::metadata(&path).unwrap().len() as usize],
    )
    .unwrap();
    let cleaner = cleaner();
    let both = [(); 2].map(|()| cleaner.clean_dirtiest(&logs, 0));
    assert!(
        both.iter()
            .any(|cleaning| matches!(cleaning, Cleaning::Damaged(_))),
        "{both:?}"
    );
    let reports = both.into_iter().filter_map(Cleaning::report);
    let cleaned: Vec<_> = reports.map(|report| report.partition).collect();
    assert_eq!(cleaned, [other.partition().clone()]);
    // The failed log is in backoff, so the cleaner does not spin on it.
    assert_eq!(cleaner.clean_dirtiest(&logs, 0), Cleaning::NothingDue);
}

// L-48: a batch that is too large to decompress does not stop compaction.
#[test]
fn oversized_batch_is_kept_and_the_others_are_cleaned() {
    let fixture = Fixture::new(compacted(), 0);
    let large = "x".repeat(10_000);
    fixture.put(keyed(&[("a", Some("1")), ("b", Some("1"))]));
    let records = [("a", Some(large.as_str())), ("c", Some("1"))];
    fixture.put(batch_of(&records, Compression::Zstd, None, false));
    fixture.put(keyed(&[("b", Some("2")), ("c", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let cleaner = LogCleaner::new(CleanerOptions {
        max_decompressed_bytes: 5_000,
        ..CleanerOptions::default()
    });
    cleaner
        .clean_dirtiest(&[Arc::clone(fixture.log())], 0)
        .report()
        .unwrap();
    let left = uncommitted(fixture.log(), 0);
    // The large batch's keys are unknown, so both its records and the earlier `a` are kept.
    assert_eq!(offsets(&left), [0, 2, 3, 4, 5]);
    assert_eq!(table(&left)["a"], large);
    assert_eq!(table(&left)["c"], "2");
}

// L-41, L-43: removing the tombstone could resurrect a key in the large batch.
#[test]
fn tombstone_after_an_oversized_batch_is_kept() {
    let fixture = Fixture::new(compacted(), 0);
    let large = "x".repeat(10_000);
    fixture.put(keyed(&[("b", Some("1"))]));
    fixture.put(keyed(&[("b", None)]));
    let records = [("a", Some(large.as_str())), ("c", Some("1"))];
    fixture.put(batch_of(&records, Compression::Zstd, None, false));
    fixture.put(keyed(&[("a", None)]));
    fixture.put(keyed(&[("z", Some("1"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let cleaner = LogCleaner::new(CleanerOptions {
        max_decompressed_bytes: 5_000,
        ..CleanerOptions::default()
    });
    let clean_at = |now_ms| {
        let logs = std::slice::from_ref(fixture.log());
        cleaner.clean_dirtiest(logs, now_ms).report()
    };
    clean_at(0).unwrap();
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [1, 2, 3, 4, 5]);
    fixture.put(keyed(&[("z", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    clean_at(10_000).unwrap();
    // The horizon has passed. The tombstone for `b` precedes the large batch, so it is removed.
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [2, 3, 4, 6]);
}

// L-25, L-45: leftovers of a failed round would make recovery discard a later interrupted swap.
#[test]
fn round_removes_leftovers_of_earlier_rounds() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let left = ["log.cleaned", "index.cleaned"].map(|name| fixture.file(7, name));
    left.iter()
        .for_each(|path| std::fs::write(path, b"x").unwrap());
    cleaner()
        .clean_dirtiest(&[Arc::clone(fixture.log())], 0)
        .report()
        .unwrap();
    assert!(left.iter().all(|path| !path.try_exists().unwrap()));
}
