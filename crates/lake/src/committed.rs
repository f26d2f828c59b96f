//! Turns tiered batches into the records that a `read_committed` consumer sees. Rules: F-31, F-33.

use std::collections::{HashSet, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use strandline_records::{
    Batch, BatchError, BatchHeader, EndTransactionMarker, Record, Records, bounded_records,
};
use strandline_tiering::RemotePartition;
use strandline_types::{Offset, ProducerId};

use crate::columns::rows::Row;
use crate::error::LakeError;

const READ_BYTES: usize = 4 << 20;
/// An aborted transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    /// Offset of its first record.
    pub first_offset: Offset,
    /// Its producer.
    pub producer_id: ProducerId,
}

/// Knows the outcome of a partition's transactions, even if their markers are not tiered yet.
pub trait Transactions: Sync {
    /// Returns the aborted transactions that overlap `offsets`, sorted by first offset.
    /// For an empty range, these begin before it, and have no marker before it.
    fn aborted(
        &self,
        offsets: Range<Offset>,
    ) -> impl Future<Output = Result<Vec<Aborted>, LakeError>> + Send;
}

/// The committed records of one read.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    /// The offsets that were not returned yet.
    pub(crate) offsets: Range<Offset>,
    batches: VecDeque<Batch>,
    current: Option<(BatchHeader, Records)>,
    /// Offsets in batches that cannot be decoded.
    pub(crate) unreadable: u64,
    /// The offsets of the aborted batches that are left out, in ascending order.
    pub(crate) aborted: Vec<Range<Offset>>,
}

impl Committed {
    /// Reads the first batches of `offsets`. Also returns their size.
    pub(crate) async fn read(
        remote: &RemotePartition,
        transactions: &impl Transactions,
        offsets: Range<Offset>,
    ) -> Result<(Self, u64), LakeError> {
        let read = remote
            .reader()
            .read_range(offsets.clone(), READ_BYTES, true)
            .await?;
        let offsets = offsets.start..offsets.end.min(read.end_offset);
        if offsets.is_empty() {
            return Err(LakeError::corrupt(
                &remote.chain().manifests_key(),
                format!("no batch follows {}", offsets.start),
            ));
        }
        let batches = split(&read.parts)
            .map_err(|error| LakeError::corrupt(&remote.chain().manifests_key(), error))?;
        Self::of(batches, transactions, offsets).await
    }

    /// Like [`Committed::read`], for all batches of `offsets` as the local log has them.
    pub(crate) async fn of_log(
        content: Bytes,
        transactions: &impl Transactions,
        offsets: Range<Offset>,
    ) -> Result<(Self, u64), LakeError> {
        let batches = split(&[content])
            .and_then(|all| all.iter().try_for_each(Batch::verify_crc).map(|()| all));
        Self::of(
            batches.map_err(|error| LakeError::corrupt("the local log", error))?,
            transactions,
            offsets,
        )
        .await
    }

    async fn of(
        mut batches: VecDeque<Batch>,
        transactions: &impl Transactions,
        offsets: Range<Offset>,
    ) -> Result<(Self, u64), LakeError> {
        let bytes: usize = batches.iter().map(Batch::size_in_bytes).sum();
        let is_transactional = |batch: &Batch| batch.header().attributes.is_transactional();
        let aborted = match batches.iter().any(is_transactional) {
            true => drop_aborted(&mut batches, &transactions.aborted(offsets.clone()).await?),
            false => Vec::new(),
        };
        batches.retain(|batch| !batch.header().attributes.is_control());
        let committed = Self {
            offsets,
            batches,
            aborted,
            ..Self::default()
        };
        Ok((committed, bytes as u64))
    }

    /// Returns the records of one batch.
    #[cfg(feature = "testing")]
    pub(crate) fn of_batch(batch: Batch) -> Self {
        Self {
            offsets: batch.header().base_offset..batch.header().next_offset(),
            batches: [batch].into(),
            ..Self::default()
        }
    }

    /// Returns the next row. After the last one, `offsets` is empty.
    pub(crate) fn next(&mut self) -> Option<Row> {
        loop {
            let Some((header, records)) = &mut self.current else {
                self.open_batch()?;
                continue;
            };
            let header = *header;
            let next = self.offsets.start;
            let is_inside = |record: &Record| record.offset < header.next_offset();
            match records.next() {
                None => self.current = None,
                // The conversion began inside this batch.
                Some(Ok(record)) if record.offset < next => {}
                Some(Ok(record)) if is_inside(&record) && record.offset >= self.offsets.end => {
                    self.current = None;
                }
                Some(Ok(record)) if is_inside(&record) => {
                    self.offsets.start = record.offset + 1;
                    return Some(Row {
                        record,
                        leader_epoch: header.partition_leader_epoch,
                    });
                }
                Some(_) => self.skip(&header),
            }
        }
    }

    fn open_batch(&mut self) -> Option<()> {
        let Some(batch) = self.batches.pop_front() else {
            self.offsets.start = self.offsets.end;
            return None;
        };
        match bounded_records(&batch) {
            Some(records) => self.current = Some((batch.header(), records)),
            None => self.skip(&batch.header()),
        }
        Some(())
    }

    /// Skips the rest of a batch.
    fn skip(&mut self, header: &BatchHeader) {
        let start = header.base_offset.max(self.offsets.start);
        let end = header.next_offset().min(self.offsets.end);
        self.unreadable += u64::try_from(end - start).unwrap_or(0);
        self.offsets.start = self.offsets.start.max(end);
        self.current = None;
    }
}

fn split(parts: &[Bytes]) -> Result<VecDeque<Batch>, BatchError> {
    // The copy also releases the reader's large chunks.
    let mut rest = Bytes::from(parts.concat());
    let mut batches = VecDeque::new();
    while !rest.is_empty() {
        let size = BatchHeader::parse(&rest)?.size_in_bytes().min(rest.len());
        batches.push_back(Batch::from_bytes(rest.split_to(size))?);
    }
    Ok(batches)
}

/// Returns the offsets of the dropped batches.
fn drop_aborted(batches: &mut VecDeque<Batch>, aborted: &[Aborted]) -> Vec<Range<Offset>> {
    let mut dropped: Vec<Range<Offset>> = Vec::new();
    let mut aborted = aborted.iter().peekable();
    let mut producers = HashSet::new();
    batches.retain(|batch| {
        let header = batch.header();
        while let Some(begun) = aborted.next_if(|a| a.first_offset <= header.last_offset()) {
            producers.insert(begun.producer_id);
        }
        let marker = EndTransactionMarker::of_batch(batch).ok().flatten();
        if marker.is_some_and(|marker| !marker.committed) {
            producers.remove(&header.producer_id);
        }
        if !header.attributes.is_transactional() || !producers.contains(&header.producer_id) {
            return true;
        }
        let adjacent = dropped.pop_if(|range| range.end == header.base_offset);
        dropped
            .push(adjacent.map_or(header.base_offset, |range| range.start)..header.next_offset());
        false
    });
    dropped
}
