//! Tests of how the cleaner merges segments, and of reads in a compacted log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use strandline_log::{LogConfig, LogRange};
use strandline_records::Compression;
use strandline_types::Offset;

use super::view::{committed, offsets, table, uncommitted};
use super::{batch_of, clean, compacted, in_transaction, keyed, marker, roll_and_clean};
use crate::support::Fixture;

// L-45
#[test]
fn small_segments_merge_within_the_size_limit() {
    let fixture = Fixture::new(compacted(), 0);
    let value = "x".repeat(300);
    for round in 0..10 {
        let key = format!("k{round}");
        fixture.put(keyed(&[(&key, Some(&value))]));
        fixture.log().appender().roll(0).unwrap();
    }
    fixture.sealed();
    assert_eq!(fixture.log().segments().count(), 11);
    clean(fixture.log(), 0).unwrap();
    // Two segments of 380 bytes fit into 1000.
    assert_eq!(fixture.log().segments().count(), 6);
    for base in fixture.segment_files() {
        assert!(std::fs::metadata(fixture.file(base, "log")).unwrap().len() <= 1000);
    }
    assert_eq!(uncommitted(fixture.log(), 0).len(), 10);
    let mut fixture = fixture;
    fixture.reopen_cleanly();
    assert_eq!(uncommitted(fixture.log(), 0).len(), 10);
    assert_eq!(fixture.log().segments().count(), 6);
}

// L-45, S-1: a segment without a batch cannot be uploaded when the topic is tiered later
#[test]
fn emptied_segment_merges_with_the_next_regardless_of_size() {
    let fixture = Fixture::new(compacted(), 0);
    let value = "x".repeat(600);
    fixture.put(keyed(&[("a", Some(&value))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.put(keyed(&[("a", Some(&value))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let smaller = LogConfig {
        segment_bytes: 500,
        ..compacted()
    };
    fixture.log().update_config(smaller);
    clean(fixture.log(), 0).unwrap();
    let first = LogRange::of(fixture.log(), 0, 2).unwrap().unwrap();
    assert_eq!((first.base_offset, first.next_offset), (0, 2));
    assert!(first.ends_segment && first.slice.len > 500);
}

// L-45: without timestamps, retention uses the modification time of the source segments.
#[test]
fn cleaned_segment_keeps_the_newest_modification_time() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1"))]));
    fixture.put(keyed(&[("a", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let modified = || {
        std::fs::metadata(fixture.file(0, "log"))
            .unwrap()
            .modified()
            .unwrap()
    };
    clean(fixture.log(), 0).unwrap();
    let age = modified().duration_since(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(age.as_millis(), 0); // the batches were appended at 0
}

// L-47
#[test]
fn a_fetch_at_a_removed_offset_gets_the_next_batch() {
    for tail in [0, 1 << 20] {
        let fixture = Fixture::new(compacted(), tail);
        for value in ["1", "2", "3"] {
            fixture.put(keyed(&[("a", Some(value))]));
            fixture.log().appender().roll(0).unwrap();
        }
        fixture.put(keyed(&[("b", Some("4"))]));
        fixture.sealed();
        let slice = fixture.log().reader().read(0, 10_000, 1, true).unwrap();
        clean(fixture.log(), 0).unwrap();
        for at in 0..3 {
            let read = fixture
                .log()
                .reader()
                .read(at, 1, Offset::MAX, true)
                .unwrap();
            let first = read.batches().unwrap()[0].header();
            assert_eq!(
                (first.base_offset, read.end_offset),
                (2, 3),
                "{at}, tail {tail}"
            );
            let bounded = fixture.log().reader().read(at, 10_000, 2, true).unwrap();
            assert!(bounded.parts.is_empty());
        }
        // A slice read before the cleaning is unchanged.
        assert_eq!(slice.batches().unwrap()[0].header().base_offset, 0);
    }
}

// L-47, F-31
#[test]
fn readers_see_a_consistent_log_while_it_is_cleaned() {
    let fixture = Fixture::new(compacted(), 4000);
    let log = Arc::clone(fixture.log());
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    let end = log.last_stable_offset();
                    let found = committed(&log, 0);
                    assert!(found.iter().all(|r| r.value.as_deref() != Some(b"no")));
                    assert!(offsets(&found).is_sorted_by(|a, b| a < b));
                    // Skip the check if the log grew during the read. Newer records may then have
                    // superseded the records below `end`.
                    if end >= 40 && log.last_stable_offset() == end {
                        assert_eq!(table(&found).len(), 3, "below {end}");
                    }
                }
            });
        }
        for round in 0..40 {
            let value = round.to_string();
            fixture.put(in_transaction(
                1,
                round * 2,
                &[("a", Some("no")), ("b", Some("no"))],
            ));
            fixture.put(marker(1, false));
            let pairs = [
                ("a", Some(value.as_str())),
                ("b", Some(&value)),
                ("c", Some(&value)),
            ];
            fixture.put(keyed(&pairs));
            fixture.log().appender().roll(0).unwrap();
            fixture.sealed();
            clean(fixture.log(), i64::from(round) * 700).unwrap();
        }
        is_done.store(true, Ordering::Relaxed);
    });
    assert_eq!(table(&committed(&log, 0))["c"], "39");
}

// O-5, O-9
#[test]
fn timestamp_lookups_find_only_remaining_records() {
    let fixture = Fixture::new(compacted(), 0);
    // Timestamps count from 1000 in each batch.
    fixture.put(keyed(&[
        ("a", Some("1")),
        ("b", Some("1")),
        ("c", Some("1")),
        ("d", Some("1")),
    ]));
    fixture.put(keyed(&[("d", Some("2")), ("e", Some("2"))]));
    fixture.put(batch_of(
        &[
            ("f", Some("3")),
            ("f", Some("4")),
            ("f", Some("5")),
            ("f", Some("6")),
        ],
        Compression::Zstd,
        Some((1, 0, 0)),
        false,
    ));
    fixture.put(keyed(&[("f", Some("7"))])); // 10
    roll_and_clean(&fixture, 0);
    let at = |t| {
        fixture
            .log()
            .time_lookup()
            .offset_for_timestamp(t, 100)
            .unwrap()
            .map(|f| (f.offset, f.timestamp))
    };
    assert_eq!(at(1000), Some((0, 1000)));
    assert_eq!(at(1002), Some((2, 1002)));
    assert_eq!(at(1003), None); // both records with timestamp 1003 were removed
    let max = fixture
        .log()
        .time_lookup()
        .max_timestamp_record()
        .unwrap()
        .unwrap();
    assert_eq!((max.offset, max.timestamp), (2, 1002));
    let mut fixture = fixture;
    fixture.reopen_after_crash();
    let max = fixture
        .log()
        .time_lookup()
        .max_timestamp_record()
        .unwrap()
        .unwrap();
    assert_eq!((max.offset, max.timestamp), (2, 1002));
}
