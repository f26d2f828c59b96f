//! Tests of the compaction of transactions and of producers' last batches.

use std::sync::Arc;

use strandline_log::AppendError;
use strandline_records::Compression;
use strandline_types::Offset;

use super::view::{batches, committed, offsets, uncommitted};
use super::{batch_of, compacted, in_transaction, keyed, marker, roll_and_clean};
use crate::support::Fixture;

// L-44, F-31
#[test]
fn aborted_records_are_removed_before_their_marker() {
    let mut fixture = Fixture::new(compacted(), 1 << 20);
    fixture.put(keyed(&[("a", Some("0"))]));
    fixture.put(in_transaction(
        7,
        0,
        &[("a", Some("aborted")), ("x", Some("aborted"))],
    ));
    fixture.put(marker(7, false)); // 3
    fixture.put(in_transaction(7, 2, &[("a", Some("1"))])); // 4
    fixture.put(marker(7, true)); // 5
    fixture.put(keyed(&[("b", Some("2"))])); // 6
    let log = Arc::clone(fixture.log());
    assert_eq!(offsets(&committed(&log, 0)), [0, 4, 6]);
    roll_and_clean(&fixture, 5000);
    assert_eq!(offsets(&uncommitted(&log, 0)), [4, 6]);
    assert_eq!(offsets(&committed(&log, 0)), [4, 6]);
    // The aborted records still existed when this round began, so it keeps their marker and its
    // index entry. The next round sets the delete horizon. Both are removed once that has passed.
    let aborted =
        |log: &strandline_log::Log| log.aborts().aborted_transactions(0, 100).unwrap().len();
    assert_eq!(aborted(&log), 1);
    fixture.put(keyed(&[("b", Some("3"))]));
    roll_and_clean(&fixture, 6000);
    assert_eq!(aborted(&log), 1);
    fixture.put(keyed(&[("b", Some("4"))]));
    roll_and_clean(&fixture, 6999);
    assert_eq!(aborted(&log), 1);
    fixture.put(keyed(&[("b", Some("5"))]));
    roll_and_clean(&fixture, 7000);
    assert_eq!(aborted(&log), 0);
    assert!(
        batches(&log, 0)
            .iter()
            .all(|b| b.header().last_offset() != 3)
    );
    assert_eq!(offsets(&committed(&log, 0)), [4, 9]);
    drop(log);
    fixture.reopen_after_crash();
    fixture
        .log()
        .set_high_watermark(fixture.log().log_end_offset());
    assert_eq!(offsets(&committed(fixture.log(), 0)), [4, 9]);
}

// L-43: a marker is removed only after its data is gone and its delete horizon has passed.
#[test]
fn a_commit_marker_stays_as_long_as_a_record_of_its_transaction() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(in_transaction(7, 0, &[("a", Some("1"))]));
    fixture.put(marker(7, true)); // 1
    let has_marker = || {
        batches(fixture.log(), 0)
            .iter()
            .any(|b| b.header().last_offset() == 1)
    };
    for (now, key) in [
        (0, "x"),
        (5000, "x"),
        (9000, "a"),
        (10_000, "x"),
        (10_999, "x"),
    ] {
        fixture.put(keyed(&[(key, Some("2"))]));
        roll_and_clean(&fixture, now);
        assert!(has_marker(), "{now}");
    }
    // Producer 7's emptied last batch and its marker are kept until the producer expires.
    let of_seven = |b: &strandline_records::Batch| b.header().last_offset() == 0;
    let kept = batches(fixture.log(), 0)
        .into_iter()
        .find(of_seven)
        .unwrap();
    assert_eq!(kept.header().record_count, 0);
    fixture.log().producers().expire(i64::MAX);
    for now in [20_000, 21_000, 22_000] {
        fixture.put(keyed(&[("x", Some("3"))]));
        roll_and_clean(&fixture, now);
    }
    assert!(!has_marker());
}

// L-42
#[test]
fn active_producer_continues_after_its_last_record_was_removed() {
    let mut fixture = Fixture::new(compacted(), 0);
    let send = |sequence, value| {
        batch_of(
            &[("a", Some(value)), ("b", Some(value))],
            Compression::Lz4,
            Some((5, 2, sequence)),
            false,
        )
    };
    fixture.put(send(0, "1"));
    let last = fixture.put(send(2, "2"));
    fixture.put(keyed(&[("a", Some("3")), ("b", Some("3"))]));
    fixture.put(keyed(&[("z", Some("3"))]));
    roll_and_clean(&fixture, 0);
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [4, 5, 6]);
    // Without snapshots, the producer state must be rebuilt from the log.
    fixture.written();
    fixture.crash();
    for offset in fixture.files_with(".snapshot") {
        std::fs::remove_file(fixture.file(offset, "snapshot")).unwrap();
    }
    fixture.load();
    let again = fixture.append(send(2, "2")).unwrap();
    assert!(again.duplicate);
    assert_eq!(again.base_offset, last.base_offset);
    let gap = fixture.append(send(5, "2"));
    assert!(matches!(
        gap,
        Err(AppendError::OutOfOrderSequence { expected: 4, .. })
    ));
    fixture.put(send(4, "4"));
}

// L-42, L-43, L-48: transactional offset commits have no sequences (T-22), and the client may never
// bump its epoch. Its old markers must not accumulate.
#[test]
fn producer_without_sequences_keeps_only_its_last_transaction() {
    let mut fixture = Fixture::new(compacted(), 0);
    let of_seven = |fixture: &Fixture| {
        let all = batches(fixture.log(), 0).into_iter().map(|b| b.header());
        let of_seven = all.filter(|h| h.producer_id == 7);
        of_seven.map(|h| h.last_offset()).collect::<Vec<_>>()
    };
    let mut now = 0;
    for is_after_a_restart in [false, true] {
        let mut marker_offset = 0;
        for i in 0..10 {
            let value = i.to_string();
            fixture.put(in_transaction(7, -1, &[("a", Some(&value))]));
            marker_offset = fixture.put(marker(7, true)).last_offset;
        }
        if is_after_a_restart {
            fixture.reopen_cleanly();
        }
        // These rounds remove the data, set the markers' delete horizon, and then remove the
        // markers.
        for _ in 0..4 {
            fixture.put(keyed(&[("filler", Some("x"))]));
            roll_and_clean(&fixture, now);
            now += 10_000;
        }
        assert_eq!(of_seven(&fixture), [marker_offset - 1, marker_offset]);
    }
    // The result is the same without snapshots.
    fixture.written();
    fixture.crash();
    for offset in fixture.files_with(".snapshot") {
        std::fs::remove_file(fixture.file(offset, "snapshot")).unwrap();
    }
    fixture.load();
    let kept = of_seven(&fixture);
    fixture.log().set_high_watermark(Offset::MAX);
    fixture.put(keyed(&[("a", Some("y")), ("filler", Some("y"))]));
    for _ in 0..3 {
        fixture.put(keyed(&[("filler", Some("x"))]));
        roll_and_clean(&fixture, now);
        now += 10_000;
    }
    assert_eq!(of_seven(&fixture), kept);
}

// L-42
#[test]
fn a_copy_of_a_compacted_log_has_its_epochs_and_no_open_transaction() {
    let leader = Fixture::new(compacted(), 0);
    let follower = Fixture::new(compacted(), 0);
    let put = |batch, epoch| {
        leader
            .log()
            .appender()
            .append_as_leader(batch, epoch, 0)
            .unwrap();
        leader.written();
    };
    put(keyed(&[("kept", Some("1"))]), 0);
    put(in_transaction(3, 0, &[("a", Some("no"))]), 1);
    put(marker(3, false), 2);
    leader.log().producers().expire(i64::MAX);
    for round in 0..4 {
        put(keyed(&[("a", Some("2"))]), 3);
        roll_and_clean(&leader, round * 10_000);
    }
    for batch in batches(leader.log(), 0) {
        assert!(!batch.header().has_producer_id());
        follower
            .log()
            .appender()
            .append_as_follower(batch, 0)
            .unwrap();
    }
    follower.written();
    assert_eq!(
        follower.log().epochs().history(),
        leader.log().epochs().history()
    );
    assert_eq!(offsets(&committed(follower.log(), 0)), [0, 6]);
}

// L-42
#[test]
fn a_compacted_log_keeps_the_start_of_a_first_epoch_above_zero() {
    let leader = Fixture::new(compacted(), 0);
    for round in 0..3 {
        leader
            .log()
            .appender()
            .append_as_leader(keyed(&[("a", Some("1"))]), 1, 0)
            .unwrap();
        leader.written();
        roll_and_clean(&leader, round * 10_000);
    }
    let first = batches(leader.log(), 0)[0].header();
    assert_eq!((first.base_offset, first.record_count), (0, 0));
}
