//! Compares a broker's scan, as a cursor reads it, with the client's own scan of the same log.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use strandline_records::{
    AbortedBatches, Batch, BatchBuilder, BatchError, BatchHeader, Compacted, Compression,
    DecompressedBatch, EndTransactionMarker, Record,
};
use strandline_schemas::{Format, Resolved, Schema, SchemaId, Source, Texts};
use strandline_search::{
    BatchFilter, BatchRead, Criteria, FilterStep, Header, Matches, ReadPart, ScanPlan, Selector,
    Verdict,
};
use strandline_types::{Offset, ProducerId, TimestampType};
use strandline_wire::messages::fetch_response::{AbortedTransaction, PartitionData};

use crate::cursor::Cursor;

const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];
const KEYS: [Option<&[u8]>; 4] = [None, Some(b""), Some(b"a"), Some(b"ab")];
const VALUES: [Option<&[u8]>; 4] = [None, Some(br#"{"n":1}"#), Some(br#"{"n":2}"#), Some(b"{")];

/// Indexes into [`KEYS`] and [`VALUES`].
#[derive(Debug, Clone)]
struct Written {
    key: usize,
    value: usize,
    has_header: bool,
    is_compacted_away: bool,
}

#[derive(Debug, Clone)]
enum Event {
    Append {
        records: Vec<Written>,
        codec: usize,
        has_append_time: bool,
        producer: Option<ProducerId>,
    },
    End {
        producer: ProducerId,
        committed: bool,
    },
    Gap(Offset),
}

#[derive(Debug, Default)]
struct Log {
    batches: Vec<Batch>,
    end: Offset,
    /// The producer and the offsets of each aborted transaction, with its marker.
    aborted: Vec<(ProducerId, Range<Offset>)>,
    open: std::collections::BTreeMap<ProducerId, Offset>,
}

impl Log {
    fn of(events: &[Event]) -> Self {
        let mut log = Self::default();
        events.iter().for_each(|event| log.apply(event));
        log.end_transaction(1, true);
        log.end_transaction(2, false);
        log
    }

    fn apply(&mut self, event: &Event) {
        match *event {
            Event::Gap(offsets) => self.end += offsets,
            Event::End {
                producer,
                committed,
            } => self.end_transaction(producer, committed),
            Event::Append {
                ref records,
                codec,
                has_append_time,
                producer,
            } => {
                let mut builder =
                    BatchBuilder::new(CODECS[codec], TimestampType::CreateTime, self.end);
                if let Some(producer) = producer {
                    self.open.entry(producer).or_insert(self.end);
                    builder = builder.with_producer(producer, 0, 0).transactional();
                }
                for (record, time) in records.iter().zip([50, 70, 20, 90, 10]) {
                    let headers: [(&[u8], Option<&[u8]>); 2] = [(b"h", None), (b"h", Some(b"x"))];
                    let headers = &headers[..1 + usize::from(record.has_header)];
                    let key = KEYS[record.key];
                    builder
                        .append(time, key, VALUES[record.value], headers)
                        .unwrap();
                }
                let mut batch = builder.build().unwrap();
                if has_append_time {
                    batch.set_timestamps(TimestampType::LogAppendTime, 777);
                }
                let stays = |offset| !records[(offset - self.end) as usize].is_compacted_away;
                let decompressed = DecompressedBatch::new(batch.clone(), 1 << 20).unwrap();
                let compacted = decompressed.compact(|record| stays(record.offset), None);
                self.push(match compacted.unwrap() {
                    Compacted::Unchanged => batch,
                    Compacted::Rewritten(batch) => batch,
                    Compacted::Nothing => batch.emptied(),
                });
            }
        }
    }

    fn end_transaction(&mut self, producer: ProducerId, committed: bool) {
        if let Some(first) = self.open.remove(&producer).filter(|_| !committed) {
            self.aborted.push((producer, first..self.end + 1));
        }
        let marker = EndTransactionMarker {
            committed,
            coordinator_epoch: 0,
        };
        let mut batch = marker.to_batch(producer, 0, 5).unwrap();
        batch.set_offset_and_epoch(self.end, 0);
        self.push(batch);
    }

    fn push(&mut self, batch: Batch) {
        self.end = batch.header().next_offset();
        self.batches.push(batch);
    }

    fn aborted_in(&self, offsets: Range<Offset>) -> impl Iterator<Item = (ProducerId, Offset)> {
        let all = self.aborted.iter();
        all.filter(move |(_, own)| own.end > offsets.start && own.start < offsets.end)
            .map(|(producer, own)| (*producer, own.start))
    }

    /// Reads up to two batches, in parts of `part_bytes`.
    fn read(&self, offsets: Range<Offset>, part_bytes: usize) -> BatchRead {
        let overlaps = |batch: &&Batch| {
            let header = batch.header();
            header.next_offset() > offsets.start && header.base_offset < offsets.end
        };
        let batches = Vec::from_iter(self.batches.iter().filter(overlaps).take(2));
        let last = batches.last();
        let end_offset = last.map_or(offsets.end, |last| last.header().next_offset());
        let bytes = encoded(batches);
        let part = |part| ReadPart::Bytes(bytes.slice_ref(part));
        BatchRead {
            parts: bytes.chunks(part_bytes).map(part).collect(),
            end_offset,
            aborted: AbortedBatches::new(self.aborted_in(offsets.start..end_offset)),
        }
    }

    /// Returns the records of an ordinary fetch.
    fn fetch(&self, offsets: Range<Offset>) -> Vec<Record> {
        let aborted = self.aborted_in(0..self.end).map(|(producer, first)| {
            AbortedTransaction::default()
                .with_producer_id(producer.into())
                .with_first_offset(first)
        });
        let data = response(&self.batches).with_aborted_transactions(Some(aborted.collect()));
        read(&mut Cursor::new(offsets), data)
    }
}

fn encoded<'a>(batches: impl IntoIterator<Item = &'a Batch>) -> Bytes {
    batches.into_iter().flat_map(Batch::to_bytes).collect()
}

fn response(batches: &[Batch]) -> PartitionData {
    PartitionData::default().with_records(Some(encoded(batches)))
}

fn read(cursor: &mut Cursor, data: PartitionData) -> Vec<Record> {
    let mut records = Vec::new();
    let mut emit = |record| {
        records.push(record);
        ControlFlow::Continue(())
    };
    cursor.read(data, 1 << 30, &mut emit).unwrap();
    records
}

fn selector(has_keys: bool, has_header: bool, has_condition: bool) -> Arc<Selector> {
    let header = Header {
        name: "h".into(),
        value: "x".into(),
    };
    let criteria = Criteria {
        keys: Vec::from_iter(["", "a"].map(Bytes::from).into_iter().filter(|_| has_keys)),
        headers: Vec::from_iter(has_header.then_some(header)),
        conditions: Vec::from_iter(has_condition.then(|| "n = 1".to_owned())),
        ..Criteria::default()
    };
    Arc::new(Selector::new(criteria).unwrap())
}

fn run(mut filter: BatchFilter) -> Matches {
    while filter.step(usize::MAX).unwrap() != FilterStep::Done {}
    filter.finish()
}

fn batch_of(codec: Compression, base: Offset, values: &[&[u8]]) -> Batch {
    let mut builder = BatchBuilder::new(codec, TimestampType::CreateTime, base);
    for value in values {
        builder.append(base, None, Some(value), &[]).unwrap();
    }
    builder.build().unwrap()
}

/// Returns a filter with the condition `n = 1`.
fn filter_of(batches: &[Batch], has_registry: bool) -> BatchFilter {
    let read = BatchRead {
        parts: [ReadPart::Bytes(encoded(batches))].into(),
        end_offset: batches.last().unwrap().header().next_offset(),
        aborted: AbortedBatches::default(),
    };
    BatchFilter::new(selector(false, false, true), 0, read, has_registry)
}

fn offsets_of(matches: Matches) -> Vec<Offset> {
    let data = response(&matches.into_batches());
    let records = read(&mut Cursor::new(0..100), data);
    records.iter().map(|record| record.offset).collect()
}

fn event() -> impl Strategy<Value = Event> {
    let written =
        (0..4_usize, 0..4_usize, any::<bool>(), 0..5).prop_map(|(key, value, has_header, fate)| {
            Written {
                key,
                value,
                has_header,
                is_compacted_away: fate == 0,
            }
        });
    let records = prop::collection::vec(written, 1..=5);
    let append = (
        records,
        0..5_usize,
        any::<bool>(),
        prop::option::of(1..3_i64),
    );
    prop_oneof![
        6 => append.prop_map(|(records, codec, has_append_time, producer)| Event::Append {
            records,
            codec,
            has_append_time,
            producer,
        }),
        2 => (1..3_i64, any::<bool>()).prop_map(|(producer, committed)| Event::End { producer, committed }),
        1 => prop_oneof![1..4_i64, Just(1 << 33)].prop_map(Event::Gap),
    ]
}

proptest! {
    // SE-1, SE-2, SE-5
    #[test]
    fn a_search_returns_what_a_scan_finds(
        events in prop::collection::vec(event(), 0..25),
        kinds: [bool; 3],
        start in 0..8_i64,
        unread in 0..8_i64,
        has_index: bool,
        part_bytes in 1..400_usize,
        max_bytes in 0..400_usize,
        rounds in 1..6_usize,
    ) {
        let log = Log::of(&events);
        let selector = selector(kinds[0], kinds[1], kinds[2]);
        let is_wanted = |record: &Record| selector.test(record, &Texts::default()) != Verdict::NoMatch;
        let mut expected = log.fetch(start..log.end);
        expected.retain(is_wanted);
        // An index also has aborted records, but no markers. Its ranges may divide a batch.
        let mut indexed = read(&mut Cursor::new(0..log.end), response(&log.batches));
        indexed.retain(is_wanted);

        // The second scan continues after the first, like a client that follows the log.
        let mut cursor = Cursor::new(start..log.end);
        let mut found = Vec::new();
        for end in [log.end - unread, log.end] {
            while cursor.next < end {
                let offsets = cursor.next..end;
                let inside = indexed.iter().filter(|record| offsets.contains(&record.offset));
                let candidates = match has_index {
                    true => inside.map(|record| record.offset..record.offset + 1).collect(),
                    false => vec![offsets.clone()],
                };
                let mut plan = ScanPlan::new(offsets.clone(), candidates);
                for round in 0..rounds {
                    for range in plan.next_reads().into_iter().rev() {
                        let read = log.read(range.clone(), part_bytes);
                        let mut matches = run(BatchFilter::new(Arc::clone(&selector), range.start, read, false));
                        matches.truncate(max_bytes, round == 0);
                        plan.add(matches);
                    }
                }
                found.extend(read(&mut cursor, response(&plan.finish().into_batches())));
                prop_assert!(cursor.next > offsets.start);
            }
        }
        prop_assert_eq!(found, expected);
    }
}

// SE-5
#[test]
fn more_ranges_are_read_at_once_only_after_one_is_complete() {
    let log = Log {
        batches: Vec::from_iter((0..100).map(|base| batch_of(Compression::None, base, &[b"{}"]))),
        ..Log::default()
    };
    let short = (1..10).map(|at| 10 * at..10 * at + 1);
    let mut plan = ScanPlan::new(0..100, std::iter::once(2..6).chain(short).collect());
    let mut rounds = Vec::new();
    while plan.position() < 100 {
        rounds.push(plan.next_reads().len());
        for range in plan.next_reads() {
            let read = log.read(range.clone(), 1000);
            let selector = selector(true, false, false);
            plan.add(run(BatchFilter::new(selector, range.start, read, false)));
        }
    }
    assert_eq!(rounds, [1, 1, 4, 5]);
    let batches = plan.finish().into_batches();
    assert_eq!(batches, [Batch::empty_before(100, 90)]);
}

// SE-3
#[test]
fn the_client_gets_a_batch_that_the_broker_cannot_read() {
    let huge = vec![b' '; 33 << 20];
    let large = batch_of(Compression::Lz4, 0, &[b"{}", &huge]);
    let header = BatchHeader {
        record_count: 2,
        ..batch_of(Compression::None, 2, &[b"{}"]).header()
    };
    let malformed = Batch::build(&header, Bytes::from_static(b"\x02\x00"));
    let batches = [large, malformed];
    assert!(run(filter_of(&batches, false)).into_batches() == batches);
}

// SE-3
#[test]
fn the_matches_end_before_a_damaged_batch() {
    let good = batch_of(Compression::None, 0, &[b"{}"]);
    let mut bytes = batch_of(Compression::None, 1, &[b"{}"]).to_bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let mut filter = filter_of(&[good, Batch::from_bytes(bytes.into()).unwrap()], false);
    assert!(matches!(filter.step(1000), Err(BatchError::Crc { .. })));
    assert_eq!(filter.finish().offsets(), 0..1);
}

#[test]
fn only_large_matches_are_compressed_again() {
    let padded = [br#"{"n":1}"#, &vec![b' '; 1 << 20][..]].concat();
    for (value, codec) in [
        (&padded[..9], Compression::None),
        (&padded, Compression::Zstd),
    ] {
        let batch = batch_of(Compression::Zstd, 0, &[value, b"{}"]);
        let header = run(filter_of(&[batch], false)).into_batches()[0].header();
        assert_eq!(header.attributes.compression(), Ok(codec));
        assert_eq!(header.record_count, 1);
    }
}

// SE-3
#[test]
fn records_with_a_schema_are_decoded_or_passed_on() {
    let source = Source {
        format: Format::Avro,
        text: r#"{"type":"record","name":"r","fields":[{"name":"n","type":"int"}]}"#.into(),
        references: Vec::new(),
    };
    let mut resolved = Resolved::default();
    resolved.insert(SchemaId::Number(7), Schema::compile(&source).unwrap());
    // The registry does not return schema 8.
    let values: [&[u8]; 3] = [
        b"\0\0\0\0\x07\x04",
        b"\0\0\0\0\x07\x02",
        b"\0\0\0\0\x08\x04",
    ];
    let batches = [batch_of(Compression::None, 0, &values)];
    assert_eq!(offsets_of(run(filter_of(&batches, false))), [0, 1, 2]);
    for (schemas, expected) in [(Some(resolved), &[1, 2][..]), (None, &[0, 1, 2])] {
        let mut filter = filter_of(&batches, true);
        assert_eq!(filter.step(1000), Ok(FilterStep::NeedsSchemas));
        filter.set_schemas(schemas);
        assert_eq!(filter.step(1000), Ok(FilterStep::Done));
        assert_eq!(offsets_of(filter.finish()), expected);
    }
}
