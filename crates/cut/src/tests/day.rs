//! Simulates the cuts of three brokers whose partitions all get records in each interval. The decisions
//! and the encoding are real, but the objects have only a size.

use std::collections::HashSet;
use std::ops::Range;

use strandline_types::TopicName;

use super::TOPIC;
use crate::packer::OBJECT_BYTES;
use crate::repack::{MAX_BYTES, select};
use crate::{Content, Cut, CutLog, CutTopic, Join, Joins, ObjectId, Piece, StoredObject, Update};

const INTERVAL_MS: i64 = 30_000;
const RECORD_BYTES: i64 = 100;
/// 1 MB/s.
const RECORDS_PER_CUT: i64 = 300_000;

/// The new objects of one cut.
struct Packs(u64, Vec<StoredObject>);

impl Packs {
    fn begin(&mut self) {
        let id = ObjectId {
            cut: self.0,
            random: self.1.len() as u64,
        };
        let created_ms = self.0 as i64 * INTERVAL_MS;
        self.1.push(StoredObject {
            id,
            created_ms,
            ..StoredObject::default()
        });
    }

    fn add(&mut self, offsets: Range<i64>) -> Piece {
        if self.1.last().unwrap().bytes >= OBJECT_BYTES {
            self.begin();
        }
        let object = self.1.last_mut().unwrap();
        let bytes = ((offsets.end - offsets.start) * RECORD_BYTES) as u64;
        object.bytes += bytes;
        Piece {
            object: object.id,
            position: object.bytes - bytes,
            bytes,
            base_offset: offsets.start,
            next_offset: offsets.end,
        }
    }
}

/// Takes the next cut. Returns the number of its new objects.
fn advance(cut: &mut Cut, records: i64, cuts_per_upload: u64) -> usize {
    let joins = Joins::after(cut);
    cut.number += 1;
    cut.taken_ms += INTERVAL_MS;
    let mut packs = Packs(cut.number, Vec::new());
    let is_tiered = cut.number.is_multiple_of(cuts_per_upload);
    let planned = (0..).zip(cut.logs_mut()).map(|(index, log)| {
        let join = joins.of(TOPIC, index, log);
        (
            (index % 3, join.map(|join| join.generation)),
            join.map(|join| join.from),
            log,
        )
    });
    let mut planned: Vec<_> = planned.collect();
    planned.sort_by_key(|plan| plan.0);
    for pack in planned.chunk_by_mut(|a, b| a.0 == b.0) {
        packs.begin();
        for (_, joined_from, old) in pack {
            let tiered_end = if is_tiered {
                old.end_offset
            } else {
                old.tiered_end
            };
            let from = joined_from.unwrap_or(old.end_offset);
            let end_offset = old.end_offset + records;
            let pieces = vec![packs.add(from.max(tiered_end)..end_offset)];
            let log = CutLog {
                content: Content::Untiered,
                tiered_end,
                end_offset,
                pieces,
                ..CutLog::default()
            };
            **old = old.updated(Update {
                is_continued: true,
                log,
                goes_back: false,
                must_erase: false,
                joined_from: *joined_from,
            });
            assert_eq!(old.bytes() as i64, (end_offset - tiered_end) * RECORD_BYTES);
        }
    }
    cut.objects
        .extend(packs.1.iter().map(|object| (object.id, *object)));
    cut.drop_unused_objects();
    let moved: HashSet<_> = select(cut, &HashSet::new(), MAX_BYTES)
        .iter()
        .map(|object| object.id)
        .collect();
    packs.begin();
    for log in cut.logs_mut().filter(|_| !moved.is_empty()) {
        for piece in std::mem::take(&mut log.pieces) {
            log.push(if moved.contains(&piece.object) {
                packs.add(piece.base_offset..piece.next_offset)
            } else {
                piece
            });
        }
    }
    packs.1.retain(|object| object.bytes > 0);
    cut.objects
        .extend(packs.1.iter().map(|object| (object.id, *object)));
    cut.objects.retain(|id, _| !moved.contains(id));
    packs.1.len()
}

/// Returns the size of the largest cut, and the mean number of new objects.
fn simulate(partitions: i64, records: i64, cuts_per_upload: u64, cuts: usize) -> (usize, f64) {
    let topic = CutTopic {
        name: TopicName::new("t").unwrap(),
        partitions: vec![CutLog::default(); partitions as usize],
    };
    let mut cut = Cut {
        topics: [(TOPIC, topic)].into(),
        ..Cut::default()
    };
    let mut largest = 0;
    let mut objects = 0;
    let mut stored = 0;
    for _ in 0..cuts {
        objects += advance(&mut cut, records, cuts_per_upload);
        stored += cut.objects.values().map(|object| object.bytes).sum::<u64>();
        largest = largest.max(cut.encode().len());
    }
    let objects = objects as f64 / cuts as f64;
    let gib = (stored >> 30) as f64 / cuts as f64;
    println!(
        "{partitions} partitions, tiered every {cuts_per_upload} cuts: at most {largest} bytes; mean {objects:.1} new objects, {gib:.1} GiB stored"
    );
    (largest, objects)
}

// S-43: without joins, it would take over 1,000 bytes per partition.
#[test]
fn a_cut_stays_small() {
    let (bytes, _) = simulate(2000, 100, u64::MAX, 100);
    assert!(bytes < 2000 * 200, "{bytes}");
    if std::env::var_os("STRANDLINE_FULL_DAY").is_some() {
        a_day_of_cuts();
    }
}

/// Takes minutes. The figures are in `docs/benchmarks/operations.md`.
fn a_day_of_cuts() {
    // All partitions reach 32 MiB-hours together, which makes the largest cuts.
    for (partitions, cuts_per_upload, most_objects) in [(100, 116, 3.1), (10_000, 1159, 12.0)] {
        let (bytes, objects) = simulate(
            partitions,
            RECORDS_PER_CUT / partitions,
            cuts_per_upload,
            2880,
        );
        assert!(bytes < 4_000_000 && objects < most_objects);
    }
}

#[test]
fn a_join_never_replaces_records_that_it_lacks() {
    let covers = |tiered_end, ranges: &[(i64, i64)]| {
        let mut packs = Packs(1, Vec::new());
        packs.begin();
        let pieces = ranges
            .iter()
            .map(|range| packs.add(range.0..range.1))
            .collect();
        let new = CutLog {
            tiered_end,
            pieces,
            ..CutLog::default()
        };
        Join {
            from: 10,
            generation: 1,
        }
        .is_covered_by(&new, 20)
    };
    assert!(covers(0, &[(10, 15), (15, 25)]) && covers(12, &[(12, 20)]) && covers(20, &[]));
    for wrong in [
        &[(11, 25)][..],
        &[(9, 25)],
        &[(10, 19)],
        &[(10, 14), (15, 25)],
        &[],
    ] {
        assert!(!covers(0, wrong), "{wrong:?}");
    }
}
