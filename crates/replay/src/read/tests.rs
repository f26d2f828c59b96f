//! Tests of the decisions about a partition's tail.

use std::collections::HashMap;

use proptest::prelude::{prop, proptest};
use strandline_cut::{ChainRange, Content, CutLog, ObjectId, Piece};
use strandline_records::{Batch, BatchBuilder, Compression, EndTransactionMarker};
use strandline_types::{Offset, ProducerId, TimestampType};

use crate::read::extent::Extent;
use crate::read::outline::Outline;
use crate::read::tail::Tail;

/// A record, or a marker that says whether its transaction commits.
type Event = (ProducerId, Option<bool>);

fn piece(base_offset: Offset, next_offset: Offset) -> Piece {
    Piece {
        object: ObjectId::default(),
        position: 7,
        bytes: 0,
        base_offset,
        next_offset,
    }
}

fn batch(producer: ProducerId, marker: Option<bool>, offset: Offset, value: &[u8]) -> Batch {
    let mut batch = if let Some(committed) = marker {
        EndTransactionMarker {
            committed,
            coordinator_epoch: 0,
        }
        .to_batch(producer, 0, offset)
        .unwrap()
    } else {
        let builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        let mut builder = builder.with_producer(producer, 0, 0).transactional();
        builder.append(offset, None, Some(value), &[]).unwrap();
        builder.build().unwrap()
    };
    batch.set_offset_and_epoch(offset, 0);
    batch
}

fn open_after(events: &[Event]) -> HashMap<ProducerId, Offset> {
    let mut open = HashMap::new();
    for ((producer, marker), offset) in events.iter().zip(0..) {
        match marker {
            None => _ = open.entry(*producer).or_insert(offset),
            Some(_) => _ = open.remove(producer),
        }
    }
    open
}

proptest! {
    // F-30, F-31
    #[test]
    fn transactions_depend_neither_on_the_pieces_nor_on_the_tiered_end(
        events in prop::collection::vec((0..3i64, prop::option::weighted(0.3, prop::bool::ANY)), 30),
        (tiered, per_piece) in (0..=30usize, 1..12usize),
        (from, length) in (0..30usize, 1..9i64),
    ) {
        let batches: Vec<_> = events.iter().zip(0..).map(|(&(producer, marker), at)| batch(producer, marker, at, b"v")).collect();
        let outline = |batches: &[Batch]| Outline::of(&piece(batches[0].header().base_offset, 0), batches).unwrap();
        let outlines: Vec<_> = batches.chunks(per_piece).skip(tiered / per_piece).map(outline).collect();
        let open: Vec<_> = open_after(&events[..tiered]).into_iter().collect();
        let tail = Tail::new(tiered as Offset, &open, outlines.iter());

        assert_eq!(tail.first_unstable, open_after(&events).into_values().min());
        let read = from as Offset..from as Offset + length;
        let aborts = (from.max(tiered)..30).filter(|at| events[*at].1 == Some(false));
        let aborts = aborts.filter_map(|at| open_after(&events[..at]).remove_entry(&events[at].0));
        let expected: Vec<_> = aborts.filter(|transaction| transaction.1 < read.end).collect();
        let found: Vec<_> = tail.aborted(read).map(|transaction| (transaction.producer_id, transaction.first_offset)).collect();
        assert_eq!(found, expected);
    }
}

#[test]
fn slices_cover_the_gaps_of_a_compacted_piece() {
    let batches = [12, 15, 19].map(|offset| batch(1, None, offset, &vec![0; 600_000]));
    let size = batches[0].size_in_bytes() as u64;
    let slices = Outline::of(&piece(10, 20), &batches).unwrap().slices;
    let found: Vec<_> = slices
        .iter()
        .map(|slice| (slice.piece, slice.max_timestamp))
        .collect();
    let first = Piece {
        bytes: 2 * size,
        ..piece(10, 16)
    };
    let second = Piece {
        position: 7 + 2 * size,
        bytes: size,
        ..piece(16, 20)
    };
    assert_eq!(found, [(first, 15), (second, 19)]);
}

#[test]
fn pieces_count_only_if_they_continue_the_chain() {
    let log = CutLog {
        content: Content::Untiered,
        tiered_end: 10,
        end_offset: 30,
        last_epoch: 2,
        pieces: vec![piece(10, 20), piece(20, 30)],
        ..CutLog::default()
    };
    let extent = |log_start_offset, end_offset, epoch| {
        let extent = Extent::of(
            &log,
            ChainRange {
                log_start_offset,
                end_offset,
                shared_epoch: epoch,
            },
        );
        (
            extent.tail_start,
            extent.pieces.len(),
            extent.end_offset,
            extent.has_hole,
        )
    };
    assert_eq!(extent(0, Some(10), Some(1)), (10, 2, 30, false));
    assert_eq!(extent(0, Some(25), Some(2)), (25, 1, 30, false));
    assert_eq!(
        extent(0, Some(40), Some(3)),
        (40, 0, 40, false),
        "the chain is ahead"
    );
    assert_eq!(
        extent(10, None, None),
        (10, 2, 30, false),
        "all segments have expired"
    );
    assert_eq!(
        extent(0, Some(5), Some(1)),
        (5, 0, 5, true),
        "a manifest is lost"
    );
    assert_eq!(
        extent(0, Some(25), Some(3)),
        (25, 0, 25, false),
        "an unclean election"
    );
}
