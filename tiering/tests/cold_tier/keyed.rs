//! A local log with keys and transactions, and a consumer that reads it from both tiers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use strandline_records::{
    Batch, BatchBuilder, BatchHeader, Compression, EndTransactionMarker, Record, records,
};
use strandline_tiering::{AbortedTransaction, CompactionOptions, RemotePartition};
use strandline_types::{Offset, TimestampType};

use crate::support::MemorySegment;

pub(crate) const RETENTION_MS: i64 = 1_000_000;

pub(crate) fn options(now_ms: i64) -> CompactionOptions {
    CompactionOptions {
        delete_retention_ms: RETENTION_MS,
        confirmed_ms: now_ms,
        object_bytes: 1 << 20,
        parallel_uploads: 3,
        prefetch_bytes: 64 << 10,
        span_ms: i64::MAX,
        max_joined_age_ms: i64::MAX,
        memory_bytes: 1 << 20,
        scratch_dir: std::env::temp_dir(),
        scratch_bytes: u64::MAX,
        max_decompressed_bytes: 1 << 20,
        max_bytes_per_second: f64::MAX,
    }
}

#[derive(Debug, Default)]
pub(crate) struct KeyedLog {
    pub(crate) batches: Vec<Batch>,
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// The first offset of each open transaction, by producer.
    pub(crate) open: BTreeMap<i64, Offset>,
    pub(crate) epoch: i32,
}

impl KeyedLog {
    pub(crate) fn end(&self) -> Offset {
        self.batches
            .last()
            .map_or(0, |batch| batch.header().next_offset())
    }

    pub(crate) fn stable_end(&self) -> Offset {
        self.open.values().copied().fold(self.end(), Offset::min)
    }

    pub(crate) fn push(&mut self, mut batch: Batch) {
        batch.set_offset_and_epoch(self.end(), self.epoch);
        self.batches.push(batch);
    }

    /// Appends one batch. Each row has a key, and `false` for a tombstone.
    pub(crate) fn write(
        &mut self,
        producer: Option<i64>,
        codec: Compression,
        rows: &[(usize, bool)],
    ) {
        let mut builder = BatchBuilder::new(codec, TimestampType::CreateTime, 0);
        let base = self.end();
        if let Some(id) = producer {
            self.open.entry(id).or_insert(base);
            builder = builder.with_producer(id, 0, 0).transactional();
        }
        for (offset, (key, has_value)) in (base..).zip(rows) {
            let value = format!("value {offset:040}");
            builder
                .append(
                    offset ^ 5,
                    Some(&(*key as u64).to_be_bytes()),
                    has_value.then_some(value.as_bytes()),
                    &[(b"header", Some(b"1"))],
                )
                .unwrap();
        }
        self.push(builder.build().unwrap());
    }

    pub(crate) fn end_transaction(&mut self, producer_id: i64, committed: bool) {
        let last_offset = self.end();
        let first = self.open.remove(&producer_id);
        self.push(
            EndTransactionMarker {
                committed,
                coordinator_epoch: 0,
            }
            .to_batch(producer_id, 0, last_offset)
            .unwrap(),
        );
        if let Some(first_offset) = first.filter(|_| !committed) {
            self.aborted.push(AbortedTransaction {
                producer_id,
                first_offset,
                last_offset,
                last_stable_offset: self.stable_end(),
            });
        }
    }

    pub(crate) fn between(&self, offsets: Range<Offset>) -> Vec<Batch> {
        self.batches
            .iter()
            .filter(|batch| offsets.contains(&batch.header().last_offset()))
            .cloned()
            .collect()
    }

    pub(crate) fn source(&self, offsets: Range<Offset>) -> MemorySegment {
        let batches: Vec<_> = self
            .between(offsets.clone())
            .iter()
            .map(Batch::to_bytes)
            .collect();
        MemorySegment {
            base: offsets.start,
            next: offsets.end,
            bytes: batches.concat().into(),
            epochs: Vec::new(),
            aborted: self
                .aborted
                .iter()
                .filter(|transaction| offsets.contains(&transaction.last_offset))
                .copied()
                .collect(),
            snapshot: format!("snapshot {}", offsets.end).into(),
        }
    }

    /// Returns the committed records of one read, and the offset of the next.
    pub(crate) async fn fetch(
        &self,
        chain: &RemotePartition,
        from: Offset,
        max_bytes: usize,
    ) -> (Vec<Record>, Offset) {
        let tiered_end = chain.view().end_offset().unwrap_or(0);
        if from >= tiered_end {
            return (
                committed(&self.between(from..self.stable_end()), &self.aborted, from),
                self.stable_end(),
            );
        }
        let batches = split(
            chain
                .reader()
                .read(from, max_bytes, true)
                .await
                .unwrap()
                .parts
                .concat()
                .into(),
        );
        let end = batches.last().unwrap().header().next_offset();
        let (mut aborted, _) = chain
            .reader()
            .aborted_transactions(from, end)
            .await
            .unwrap();
        aborted.extend(
            self.aborted
                .iter()
                .filter(|transaction| transaction.last_offset >= tiered_end),
        );
        (committed(&batches, &aborted, from), end)
    }
}

fn split(mut bytes: Bytes) -> Vec<Batch> {
    let mut batches = Vec::new();
    while !bytes.is_empty() {
        let batch =
            Batch::from_bytes(bytes.split_to(BatchHeader::parse(&bytes).unwrap().size_in_bytes()))
                .unwrap();
        batch.verify_crc().unwrap();
        batches.push(batch);
    }
    batches
}

pub(crate) async fn tiered(chain: &RemotePartition) -> Vec<Batch> {
    let mut all = Vec::new();
    let mut at = chain.view().log_start_offset();
    while Some(at) < chain.view().end_offset() {
        let read = chain.reader().read(at, 1 << 20, true).await.unwrap();
        all.extend(split(read.parts.concat().into()));
        at = read.end_offset;
    }
    all
}

pub(crate) fn decoded(batch: &Batch) -> Vec<Record> {
    records(batch, usize::MAX)
        .unwrap()
        .map(Result::unwrap)
        .collect()
}

/// Filters as Kafka's consumer does: an abort applies from its first offset until an abort marker.
pub(crate) fn committed(
    batches: &[Batch],
    aborted: &[AbortedTransaction],
    from: Offset,
) -> Vec<Record> {
    let mut ahead: Vec<_> = aborted
        .iter()
        .filter(|transaction| transaction.last_offset >= from)
        .collect();
    let mut skipped = BTreeSet::new();
    let mut found = Vec::new();
    for batch in batches {
        let header = batch.header();
        skipped.extend(
            ahead
                .extract_if(.., |transaction| {
                    transaction.first_offset <= header.last_offset()
                })
                .map(|transaction| transaction.producer_id),
        );
        match EndTransactionMarker::of_batch(batch).unwrap() {
            Some(marker) if !marker.committed => drop(skipped.remove(&header.producer_id)),
            None if !skipped.contains(&header.producer_id) => found.extend(decoded(batch)),
            _ => {}
        }
    }
    found.retain(|record| record.offset >= from);
    found
}

/// Returns the offsets of the newest values.
pub(crate) fn state(records: &[Record]) -> BTreeSet<Offset> {
    let newest: BTreeMap<_, _> = records.iter().map(|record| (&record.key, record)).collect();
    newest
        .values()
        .filter(|record| record.value.is_some())
        .map(|record| record.offset)
        .collect()
}
