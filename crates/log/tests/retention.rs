//! Tests of retention, log deletion and upload ranges (L-5, L-30…L-33, S-1…S-4, S-20).

use std::fs;

use strandline_log::{FetchPart, LogConfig, LogError, LogRange};
use strandline_types::Offset;

use crate::support::{Fixture, Spec, bytes_of, small, stored};

fn filled(config: LogConfig) -> Fixture {
    let fixture = Fixture::new(config, 0);
    for i in 0..30 {
        let producer = Some((1, 0, i * 2));
        fixture.put(
            Spec {
                value_size: 50,
                producer,
                ..Spec::count(2)
            }
            .build(),
        );
    }
    fixture
}

/// Polls until `done` returns true, with a timeout.
fn until(what: &str, done: impl Fn() -> bool) {
    let begun = std::time::Instant::now();
    while !done() {
        assert!(begun.elapsed().as_secs() < 20, "{what} never happened");
        std::thread::yield_now();
    }
}

// L-5, L-32
#[test]
fn deleting_all_segments_keeps_the_log_end_offset() {
    let mut fixture = filled(LogConfig {
        retention_bytes: 0,
        ..small()
    });
    let outcome = fixture.log().retention().apply(0, None).unwrap();
    assert!(outcome.deleted_segments > 3 && !outcome.rolled);
    assert_eq!(
        (outcome.log_start_offset, outcome.local_log_start_offset),
        (60, 60)
    );
    assert_eq!(fixture.segment_files(), [60]);
    assert_eq!(fixture.log().segments().size_in_bytes(), 0);
    until("removal", || fixture.files_with(".log.deleted").is_empty());
    fixture.reopen_after_crash();
    assert_eq!(fixture.log().offsets().log_start, 60);
    // P-60: retention does not forget producers
    let again = fixture.put(
        Spec {
            value_size: 50,
            producer: Some((1, 0, 58)),
            ..Spec::count(2)
        }
        .build(),
    );
    assert!(again.duplicate);
    let next = fixture.put(
        Spec {
            producer: Some((1, 0, 60)),
            ..Spec::count(2)
        }
        .build(),
    );
    assert_eq!(next.base_offset, 60);
    let nothing = fixture.log().retention().apply(0, None).unwrap();
    assert_eq!(nothing.deleted_segments, 1);
}

// P-60
#[test]
fn retention_rebuilds_a_lost_snapshot_before_it_deletes_the_batches() {
    let mut fixture = filled(LogConfig {
        retention_bytes: 0,
        ..small()
    });
    fixture.log().appender().roll(0).unwrap();
    until("the roll", || {
        fixture.log().segments().is_sealed_to_active()
    });
    let snapshot = fixture.log().folder().join(format!("{:020}.snapshot", 60));
    std::fs::write(snapshot, []).unwrap();
    fixture.log().retention().apply(0, None).unwrap();
    until("removal", || fixture.files_with(".deleted").is_empty());
    fixture.reopen_after_crash();
    assert_eq!(fixture.segment_files(), [60]);
    assert_eq!(fixture.log().producers().last_offset_of(1), Some(59));
}

// L-31
#[test]
fn retention_stops_at_the_high_watermark() {
    let fixture = Fixture::new(
        LogConfig {
            retention_bytes: 0,
            ..small()
        },
        0,
    );
    let spec = Spec {
        value_size: 400,
        ..Spec::count(2)
    };
    fixture.put(spec.build());
    for _ in 0..5 {
        fixture.append(spec.build()).unwrap();
    }
    assert!(
        fixture
            .progress
            .as_ref()
            .unwrap()
            .wait(fixture.log(), 12)
            .is_none()
    );
    assert_eq!(fixture.log().high_watermark(), 2);
    assert_eq!(
        fixture
            .log()
            .retention()
            .apply(0, None)
            .unwrap()
            .log_start_offset,
        2
    );
}

#[test]
fn a_slice_stays_readable_after_its_segment_is_deleted() {
    let fixture = filled(LogConfig {
        retention_bytes: 0,
        ..small()
    });
    let read = fixture.read(0, 300);
    assert!(matches!(read.parts.as_slice(), [FetchPart::File(_)]));
    let before = bytes_of(&read);
    fixture.log().retention().apply(0, None).unwrap();
    until("removal", || fixture.files_with(".log.deleted").is_empty());
    assert_eq!(bytes_of(&read), before);
    let gone = fixture.log().reader().read(0, 300, 100, true);
    assert!(matches!(
        gone,
        Err(LogError::OffsetOutOfRange {
            log_start_offset: 60,
            ..
        })
    ));
}

// L-30 (c)
#[test]
fn retention_removes_segments_below_the_log_start() {
    let fixture = filled(small());
    let bases = fixture.segment_files();
    let above = fixture.log().start().delete_records_to(61);
    assert!(matches!(above, Err(LogError::OffsetOutOfRange { .. })));
    let middle = bases[2] + 1;
    assert_eq!(
        fixture.log().start().delete_records_to(middle).unwrap(),
        middle
    );
    assert_eq!(fixture.log().start().delete_records_to(1).unwrap(), middle);
    let outcome = fixture.log().retention().apply(0, None).unwrap();
    assert_eq!(
        (outcome.deleted_segments, outcome.log_start_offset),
        (2, middle)
    );
    assert_eq!(fixture.segment_files(), bases[2..]);
    assert_eq!(fixture.read(middle, 1).end_offset, bases[2] + 2);
}

// S-20, L-5
#[test]
fn tiered_log_keeps_its_start_offset_and_untiered_segments() {
    let config = LogConfig {
        remote: true,
        local_retention_bytes: 0,
        local_retention_ms: -1,
        ..small()
    };
    let fixture = filled(config);
    let bases = fixture.segment_files();
    let none = fixture.log().retention().apply(0, None).unwrap();
    assert_eq!((none.deleted_segments, none.rolled), (0, false));
    let some = fixture
        .log()
        .retention()
        .apply(0, Some(bases[1] - 1))
        .unwrap();
    assert_eq!((some.deleted_segments, some.log_start_offset), (1, 0));
    assert_eq!(some.local_log_start_offset, bases[1]);
    let highest = bases.last().unwrap() - 1;
    let most = fixture.log().retention().apply(0, Some(highest)).unwrap();
    assert!(most.rolled); // the active segment must be rolled before it can be deleted
    assert_eq!(most.local_log_start_offset, *bases.last().unwrap());
    fixture.put(Spec::default().build()); // also waits for the roll to complete
    let sealed = LogRange::of(fixture.log(), highest + 1, Offset::MAX);
    let sealed = sealed.unwrap().unwrap();
    assert!(sealed.ends_segment && sealed.next_offset == 60);
    let all = fixture.log().retention().apply(0, Some(59)).unwrap();
    assert_eq!((all.deleted_segments, all.local_log_start_offset), (1, 60));
    // Remote retention moves only the log start offset.
    assert_eq!(fixture.log().start().advance_to(7).unwrap(), 7);
    assert_eq!(fixture.log().local_log_start_offset(), 60);
}

// S-1, S-3, S-4
#[test]
fn ranges_include_epochs_aborts_and_producer_snapshots() {
    let mut fixture = Fixture::new(small(), 0);
    let spec = |i: i64| Spec {
        value_size: 80,
        producer: Some((1, 0, i as i32 * 2)),
        ..Spec::at(&[1000 + i, 1001 + i])
    };
    for i in 0..30 {
        let epoch = i32::from(i >= 10);
        fixture
            .log()
            .appender()
            .append_as_leader(spec(i).build(), epoch, 0)
            .unwrap();
    }
    fixture.sealed();
    for round in 0..2 {
        let bases = fixture.segment_files();
        let ranges = fixture.ranges();
        assert_eq!(ranges.len(), bases.len());
        for (range, base) in ranges.iter().zip(&bases) {
            assert_eq!(range.base_offset, *base);
            assert_eq!(range.ends_segment, range.next_offset < 60);
            assert_eq!(range.leader_epochs.entries()[0].start_offset, *base);
            assert!(range.aborted_transactions().unwrap().is_empty());
            let snapshot = range.producer_snapshot().unwrap();
            let path = fixture.file(range.next_offset, "snapshot");
            if range.ends_segment {
                assert_eq!(snapshot, fs::read(&path).unwrap());
                // A missing snapshot is rebuilt.
                fs::remove_file(&path).unwrap();
                assert_eq!(range.producer_snapshot().unwrap(), snapshot);
                fs::write(&path, snapshot).unwrap();
            }
        }
        if round == 0 {
            fixture.reopen_cleanly();
        }
    }
}

// S-1: uploads do not depend on where this broker rolled
#[test]
fn a_range_may_begin_and_end_inside_a_segment() {
    let fixture = filled(small());
    let bases = fixture.segment_files();
    let end = fixture.log().log_end_offset();
    for from in 0..end {
        for limit in from + 1..=end {
            let range = LogRange::of(fixture.log(), from, limit).unwrap();
            let Some(range) = range else {
                assert!(limit - from < 2, "{from} to {limit}");
                continue;
            };
            let segment_end = bases.iter().copied().find(|base| *base > from);
            let segment_end = segment_end.unwrap_or(end);
            assert!(range.base_offset <= from && from < range.next_offset);
            assert!(range.next_offset <= limit.min(segment_end));
            assert_eq!(range.ends_segment, bases.contains(&range.next_offset));
            let bytes = range.slice.read().unwrap();
            let read = fixture.read(range.base_offset, bytes.len());
            assert_eq!(bytes, bytes_of(&read));
            assert_eq!(read.end_offset, range.next_offset);
        }
    }
}

// Batches after a corrupt batch must still be uploaded and readable.
#[test]
fn corruption_is_located_and_later_batches_are_readable() {
    for flipped in [5, 11, 30, 70] {
        let fixture = filled(LogConfig {
            segment_bytes: 1 << 20,
            ..small()
        });
        let log = fixture.log();
        assert_eq!(fixture.ranges()[0].find_damage().unwrap(), None);
        let place = log.reader().position_of(20).unwrap().unwrap();
        let next = log
            .reader()
            .read(20, 1, Offset::MAX, true)
            .unwrap()
            .end_offset;
        let path = fixture.file(0, "log");
        let mut bytes = fs::read(&path).unwrap();
        bytes[place.position as usize + flipped] ^= 0x40;
        fs::write(&path, bytes).unwrap();
        let range = LogRange::of(log, 0, 10).unwrap().unwrap();
        assert_eq!(range.find_damage().unwrap(), None);
        let range = LogRange::of(log, 10, Offset::MAX).unwrap().unwrap();
        let damage = range.find_damage().unwrap().unwrap();
        assert_eq!((damage.from, damage.to), (20, next), "byte {flipped}");
        let after = LogRange::of(log, next, Offset::MAX).unwrap().unwrap();
        assert_eq!(after.base_offset, next);
        assert_eq!(after.find_damage().unwrap(), None);
    }
}

// S-24
#[test]
fn deleted_log_fails_immediately_and_its_directory_is_removed_later() {
    let mut fixture = filled(LogConfig {
        file_delete_delay_ms: i64::MAX,
        ..small()
    });
    let slice = fixture.read(0, 300);
    fixture.append(Spec::default().build()).unwrap();
    fixture.log().lifecycle().delete().unwrap();
    assert!(fixture.log().is_deleted());
    assert!(!fixture.folder().try_exists().unwrap());
    assert!(matches!(
        fixture.log().reader().read(0, 1, 10, true),
        Err(LogError::Deleted(_))
    ));
    assert!(fixture.append(Spec::default().build()).is_err());
    assert!(fixture.log().lifecycle().delete().is_err());
    assert_eq!(bytes_of(&slice).len(), slice.size_in_bytes);
    assert!(fixture.dir().log(fixture.log().partition()).is_none());
    let leftovers = |fixture: &Fixture| {
        let entries = fs::read_dir(fixture.temp.path()).unwrap();
        entries
            .filter(|e| {
                e.as_ref()
                    .unwrap()
                    .file_name()
                    .to_str()
                    .unwrap()
                    .ends_with("-delete")
            })
            .count()
    };
    assert_eq!(leftovers(&fixture), 1);
    let topic_id = fixture.topic_id;
    let again = fixture
        .dir()
        .create_log(crate::support::partition(), topic_id, small())
        .unwrap();
    fixture.set_log(again);
    assert_eq!(fixture.put(Spec::default().build()).base_offset, 0);
    fixture.reopen_cleanly();
    until("removal of the leftover", || leftovers(&fixture) == 0);
    assert_eq!(
        bytes_of(&fixture.read(0, 1)),
        stored(Spec::default().build(), 0)
    );
}

// L-32: file.delete.delay.ms
#[test]
fn deleted_files_are_renamed_and_kept_for_the_delete_delay() {
    for (delay_ms, stays) in [(i64::MAX, true), (0, false)] {
        let config = LogConfig {
            file_delete_delay_ms: delay_ms,
            retention_bytes: 0,
            ..small()
        };
        let fixture = filled(config);
        let before = fixture.segment_files();
        let outcome = fixture.log().retention().apply(0, None).unwrap();
        // The offsets move immediately, even if the files remain (L-32).
        assert_eq!(outcome.deleted_segments, before.len());
        assert_eq!(outcome.log_start_offset, fixture.log().log_end_offset());
        if stays {
            assert_eq!(fixture.files_with(".log.deleted"), before);
            assert_eq!(fixture.files_with(".index.deleted"), before);
        } else {
            until("file removal", || {
                fixture.files_with(".log.deleted").is_empty()
            });
        }
    }
}

// L-2: each segment draws its own jitter from segment.jitter.ms.
#[test]
fn jitter_varies_per_segment_and_stays_below_its_bound() {
    let config = LogConfig {
        segment_ms: 1000,
        segment_jitter_ms: 900,
        segment_bytes: 1 << 20,
        ..small()
    };
    let fixture = Fixture::new(config, 0);
    for second in 0..400 {
        fixture.put(Spec::at(&[second * 50]).build());
    }
    let bases = fixture.segment_files();
    // With a batch every 50 ms, a segment rolls when its first batch is 100 to 1000 ms old.
    let lengths: Vec<_> = bases.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(lengths.iter().all(|n| (3..=21).contains(n)), "{lengths:?}");
    assert!(lengths.iter().any(|n| *n != lengths[0]), "{lengths:?}");
}
