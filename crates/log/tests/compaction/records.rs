//! Tests of which records and tombstones compaction keeps.

use strandline_records::Compression;
use strandline_types::Offset;

use super::view::{batches, offsets, table, uncommitted};
use super::{batch_of, clean, compacted, in_transaction, keyed, marker, roll_and_clean};
use crate::support::Fixture;

const ALL: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

// L-41, L-42
#[test]
fn the_newest_record_of_each_key_stays_at_its_offset() {
    for compression in ALL {
        let fixture = Fixture::new(compacted(), 0);
        fixture.put(batch_of(
            &[("a", Some("1")), ("b", Some("2"))],
            compression,
            None,
            false,
        ));
        fixture.put(batch_of(
            &[("a", Some("3")), ("c", Some("4"))],
            compression,
            None,
            false,
        ));
        fixture.put(batch_of(&[("c", Some("5"))], compression, None, false));
        let before = uncommitted(fixture.log(), 0);
        let report = roll_and_clean(&fixture, 0);
        assert!(report.written_bytes < report.replaced_bytes);
        let after = uncommitted(fixture.log(), 0);
        assert_eq!(offsets(&after), [1, 2, 4]);
        assert!(after.iter().all(|r| before.contains(r)), "{compression:?}");
        assert_eq!(
            (
                fixture.log().log_start_offset(),
                fixture.log().log_end_offset()
            ),
            (0, 5)
        );
        assert!(clean(fixture.log(), 0).is_none()); // the log is now clean
    }
}

#[test]
fn a_limit_keeps_later_records_from_replacing_earlier_ones() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1")), ("a", Some("2"))]));
    fixture.log().appender().roll(0).unwrap();
    fixture.sealed();
    let limit = fixture.log().compaction().hold_at_last_stable();
    fixture.put(keyed(&[("a", Some("3"))]));
    roll_and_clean(&fixture, 0);
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [1, 2]);
    drop(limit);
    clean(fixture.log(), 0).unwrap();
    assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [2]);
}

// L-43
#[test]
fn tombstone_expires_at_its_horizon_and_the_key_stays_deleted() {
    for compression in ALL {
        let fixture = Fixture::new(compacted(), 0);
        fixture.put(batch_of(
            &[("a", Some("1")), ("b", Some("2"))],
            compression,
            None,
            false,
        ));
        fixture.put(batch_of(
            &[("a", None), ("c", Some("3"))],
            compression,
            None,
            false,
        ));
        let before = uncommitted(fixture.log(), 0);
        let found = || offsets(&uncommitted(fixture.log(), 0));
        roll_and_clean(&fixture, 5000); // sets the delete horizon to 6000
        assert_eq!(found(), [1, 2, 3]);
        assert!(
            uncommitted(fixture.log(), 0)
                .iter()
                .all(|r| before.contains(r))
        );
        let horizon = batches(fixture.log(), 2)[0].header().delete_horizon_ms();
        assert_eq!(horizon, Some(6000));
        fixture.put(keyed(&[("d", Some("4"))]));
        roll_and_clean(&fixture, 5999);
        assert_eq!(found(), [1, 2, 3, 4]);
        fixture.put(keyed(&[("d", Some("5"))]));
        roll_and_clean(&fixture, 6000);
        assert_eq!(found(), [1, 3, 5]);
        assert!(!table(&uncommitted(fixture.log(), 0)).contains_key("a"));
        let mut fixture = fixture;
        fixture.reopen_after_crash();
        assert_eq!(offsets(&uncommitted(fixture.log(), 0)), [1, 3, 5]);
    }
}

// L-42: the round's end offset is preserved even if the records before it are removed.
#[test]
fn last_batch_of_a_round_is_kept() {
    let fixture = Fixture::new(compacted(), 0);
    fixture.put(keyed(&[("a", Some("1"))]));
    fixture.put(in_transaction(3, 0, &[("a", Some("no"))]));
    fixture.put(marker(3, false)); // 2
    fixture.log().producers().expire(i64::MAX);
    roll_and_clean(&fixture, 0);
    let last = |fixture: &Fixture| {
        let all = batches(fixture.log(), 0);
        let header = all.last().unwrap().header();
        (header.last_offset(), header.record_count)
    };
    assert_eq!(last(&fixture), (2, 1));
    fixture.put(keyed(&[("a", None)]));
    roll_and_clean(&fixture, 10_000);
    fixture.put(keyed(&[("b", None)]));
    roll_and_clean(&fixture, 20_000);
    assert_eq!(last(&fixture), (4, 1));
    assert_eq!(fixture.log().log_end_offset(), 5);
    let read = fixture
        .log()
        .reader()
        .read(0, 10_000, Offset::MAX, true)
        .unwrap();
    assert_eq!(read.end_offset, 5);
}
