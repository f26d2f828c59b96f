//! Tests that checks and uploads read each byte of the files once, and still find all damage (H-14).

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::time::SystemTime;

use strandline_env::Buffer;
use strandline_log::{EarlyRead, FetchPart, LogConfig, LogRange};
use strandline_records::EndTransactionMarker;
use strandline_types::Offset;

use crate::support::{Fixture, Spec, bytes_of, small};

const ALL: usize = usize::MAX;

/// Returns the result of `work`, and the bytes that this thread has read for it.
fn counted<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let read_bytes = || {
        let counts = fs::read_to_string("/proc/thread-self/io").unwrap();
        let rchar = counts.split_whitespace().nth(1).unwrap();
        rchar.parse::<usize>().unwrap()
    };
    let before = read_bytes();
    let result = work();
    (result, read_bytes() - before)
}

fn config(segment_bytes: u64) -> LogConfig {
    LogConfig {
        segment_bytes,
        remote: true,
        ..small()
    }
}

/// Returns a log without a tail, and the size of each of its batches.
fn filled(segment_bytes: u64, count: usize, value_size: usize) -> (Fixture, usize) {
    let fixture = Fixture::new(config(segment_bytes), 0);
    let spec = Spec {
        value_size,
        ..Spec::default()
    };
    for _ in 0..count {
        fixture.append(spec.build()).unwrap();
    }
    fixture.sealed();
    (fixture, spec.build().size_in_bytes())
}

fn open(fixture: &Fixture, base: Offset) -> File {
    let path = fixture.file(base, "log");
    File::options().read(true).write(true).open(path).unwrap()
}

fn flip(file: &File, position: usize) {
    let mut byte = [0];
    file.read_exact_at(&mut byte, position as u64).unwrap();
    file.write_all_at(&[byte[0] ^ 4], position as u64).unwrap();
}

#[test]
fn check_reads_each_byte_once_with_and_without_a_buffer() {
    for (count, value_size) in [(400, 5_000), (30, 70_000), (10, 200_000)] {
        let (fixture, _) = filled(900_000, count, value_size);
        for has_buffer in [false, true] {
            let mut read = fixture.read(1, ALL);
            let expected = bytes_of(&read);
            let buffer = has_buffer.then(|| Buffer::unpooled(read.file_bytes()));
            let checker = fixture.log().checker();
            let (damage, bytes) = counted(|| checker.verify_into(1, &mut read, buffer));
            assert_eq!(damage.unwrap(), None);
            assert!(bytes < expected.len() + 10_000, "{bytes} of {value_size}");
            assert_eq!(matches!(read.parts[..], [FetchPart::Bytes(_)]), has_buffer);
            assert!(bytes_of(&read) == expected);
        }
    }
}

/// Checks a read both ways. The buffer has the intact batches from an earlier use.
fn assert_same_damage(fixture: &Fixture, intact: &[u8], harm: impl FnOnce()) -> usize {
    let mut in_files = fixture.read(0, ALL);
    let mut loaded = in_files.clone();
    harm();
    let mut buffer = Buffer::unpooled(intact.len());
    buffer.bytes_mut().copy_from_slice(intact);
    let checker = fixture.log().checker();
    let expected = checker.verify(0, &mut in_files).unwrap();
    let found = checker.verify_into(0, &mut loaded, Some(buffer)).unwrap();
    assert!(found.is_some());
    assert_eq!(found, expected);
    assert_eq!(loaded.end_offset, in_files.end_offset);
    assert_eq!(bytes_of(&loaded), intact[..in_files.size_in_bytes]);
    loaded.size_in_bytes
}

#[test]
fn loaded_read_ends_before_damage_in_any_batch_and_field() {
    let (fixture, size) = filled(1000, 9, 200);
    assert_eq!(fixture.segment_files(), [0, 3, 6]);
    let intact = bytes_of(&fixture.read(0, ALL));
    for batch in 0..9 {
        let file = open(&fixture, batch as Offset / 3 * 3);
        // The length, the leader epoch, the magic byte, the checksum and a record.
        for field in [10, 15, 16, 20, size - 1] {
            let position = batch % 3 * size + field;
            let good = assert_same_damage(&fixture, &intact, || flip(&file, position));
            assert_eq!(good, batch * size);
            flip(&file, position);
        }
        // An offset between gaps can also make the check doubt the batch before it.
        let position = batch % 3 * size + 6;
        let good = assert_same_damage(&fixture, &intact, || flip(&file, position));
        assert!(good <= batch * size);
        flip(&file, position);
    }
}

#[test]
fn loaded_read_of_a_shortened_file_has_no_old_bytes_of_its_buffer() {
    for missing in [1, 250, 0] {
        let (fixture, size) = filled(10_000, 4, 200);
        let intact = bytes_of(&fixture.read(0, ALL));
        let len = 3 * size - missing;
        let shorten = || open(&fixture, 0).set_len(len as u64).unwrap();
        let good = assert_same_damage(&fixture, &intact, shorten);
        assert_eq!(good, len / size * size);
    }
}

#[test]
fn early_read_serves_only_its_own_unchanged_batches() {
    let (fixture, size) = filled(10_000, 8, 200);
    let log = fixture.log();
    let file = open(&fixture, 0);
    // Two writes within a tick of the kernel's clock could have the same time.
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    let intact = bytes_of(&fixture.read(2, 3 * size));
    let in_files = || EarlyRead::new(log, 2, 3 * size, 8, None);
    let loaded = || {
        EarlyRead::new(
            log,
            2,
            3 * size,
            8,
            Some(&mut |len| Some(Buffer::unpooled(len))),
        )
    };
    let served = |early: Option<EarlyRead>, start, upper| {
        let read = early.unwrap().into_read(start, upper);
        read.map(|read| bytes_of(&read))
    };
    assert_eq!(served(in_files(), 2, 5).as_ref(), Some(&intact));
    assert_eq!(served(in_files(), 3, 8), None);
    assert_eq!(served(loaded(), 2, 4), None);
    assert!(EarlyRead::new(log, 2, 3 * size, 8, Some(&mut |_| None)).is_none());

    let before_append = in_files();
    fixture.put(Spec::default().build());
    assert_eq!(served(before_append, 2, 8).as_ref(), Some(&intact));
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();

    let [ranges, bytes] = [in_files(), loaded()];
    flip(&file, 4 * size + 100);
    assert_eq!(served(ranges, 2, 8), None);
    assert_eq!(served(bytes, 2, 8), Some(intact));
    assert!(in_files().is_none() && loaded().is_none());
    flip(&file, 4 * size + 100);

    let bytes = loaded();
    log.set_high_watermark(0);
    log.truncator().truncate_to(4).unwrap();
    fixture.put(Spec::default().build());
    assert_eq!(served(bytes, 2, 8), None);
}

/// Appends batches of five producers, with open, committed and aborted transactions.
fn produce(fixture: &Fixture, rounds: std::ops::Range<i32>, epoch: i16) {
    for round in rounds {
        for id in 0..5 {
            let spec = Spec {
                producer: Some((id, epoch, round)),
                transactional: id < 2,
                value_size: 2000,
                ..Spec::default()
            };
            fixture.append(spec.build()).unwrap();
        }
        if round % 7 == 0 {
            let marker = EndTransactionMarker {
                committed: round % 3 == 0,
                coordinator_epoch: 1,
            };
            let batch = marker.to_batch(i64::from(round % 2), epoch, 1000);
            fixture.append(batch.unwrap()).unwrap();
        }
    }
    fixture.written();
}

#[test]
fn state_of_the_producers_within_a_segment_needs_few_reads() {
    let mut tiered = Fixture::new(config(1 << 30), 0);
    // A log without tiering replays its whole segment.
    let local = LogConfig {
        remote: false,
        ..config(1 << 30)
    };
    let mut replayed = Fixture::new(local, 0);
    let assert_same = |tiered: &Fixture, replayed: &Fixture, before_end| {
        let end = tiered.log().log_end_offset() - before_end;
        let range = |fixture: &Fixture| LogRange::of(fixture.log(), 0, end).unwrap().unwrap();
        let range_of_tiered = range(tiered);
        let (state, bytes) = counted(|| range_of_tiered.producer_snapshot().unwrap());
        assert_eq!(state, range(replayed).producer_snapshot().unwrap());
        assert!(bytes < 400_000, "{bytes} bytes before {end}");
    };
    for fixture in [&tiered, &replayed] {
        produce(fixture, 0..300, 0);
    }
    for before_end in [700, 333, 1, 0] {
        assert_same(&tiered, &replayed, before_end);
    }
    for fixture in [&tiered, &replayed] {
        produce(fixture, 300..400, 0);
        fixture.log().truncator().truncate_to(1600).unwrap();
        produce(fixture, 0..100, 1);
    }
    assert_same(&tiered, &replayed, 200);
    for fixture in [&mut tiered, &mut replayed] {
        fixture.reopen_after_crash();
        produce(fixture, 100..150, 1);
    }
    assert_same(&tiered, &replayed, 3);
}

#[test]
fn state_of_the_producers_has_nothing_of_truncated_batches() {
    let [truncated, direct] = [true, false].map(|has_old_batches| {
        let fixture = Fixture::new(config(1 << 30), 0);
        produce(&fixture, 0..1, 0);
        let end = fixture.log().log_end_offset();
        if has_old_batches {
            produce(&fixture, 1..100, 0);
            fixture.log().truncator().truncate_to(end).unwrap();
        }
        produce(&fixture, 0..40, 1);
        let states = (50..200).step_by(25).map(|end| {
            let range = LogRange::of(fixture.log(), 0, end).unwrap().unwrap();
            range.producer_snapshot().unwrap()
        });
        states.collect::<Vec<_>>()
    });
    assert!(truncated == direct);
}
