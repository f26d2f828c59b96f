//! Selects the records that a consumer sees in a partition's fetch responses, without I/O.

use std::ops::{ControlFlow, Range, RangeInclusive};

use strandline_calls::skips::Skips;
use strandline_records::{AbortedBatches, BatchError, Record, records, take_fetched};
use strandline_types::Offset;
use strandline_wire::messages::fetch_response::PartitionData;

/// The unread part of a partition.
#[derive(Debug, Clone)]
pub struct Cursor {
    /// The offset of the next fetch.
    pub next: Offset,
    /// The exclusive end.
    pub end: Offset,
    /// Producers choose the timestamps, so any record can be outside this range.
    pub times: RangeInclusive<i64>,
    /// The offsets that have no record within `times`.
    pub skips: Skips,
}

impl Cursor {
    /// Selects all records with these offsets.
    pub fn new(offsets: Range<Offset>) -> Self {
        Self::within(offsets, i64::MIN..=i64::MAX, Skips::default())
    }

    /// Selects the records with these offsets and times.
    pub fn within(offsets: Range<Offset>, times: RangeInclusive<i64>, skips: Skips) -> Self {
        Self {
            next: skips.start_from(offsets.start),
            end: offsets.end,
            times,
            skips,
        }
    }

    /// Returns the number of offsets that must still be read.
    pub fn remaining(&self) -> u64 {
        self.skips.count_needed(self.next..self.end)
    }

    /// Returns the offsets that the next search of the broker should cover.
    pub fn next_scan(&self) -> Range<Offset> {
        let skipped = self.skips.next_skipped(self.next);
        self.next..skipped.map_or(self.end, |skipped| skipped.min(self.end))
    }

    /// Moves to the first offset from `next` on that must be read.
    pub fn seek(&mut self, next: Offset) {
        self.next = self.skips.start_from(next);
    }

    /// Passes the wanted records to `emit` until that breaks, and advances. A response without records
    /// says nothing about the end, because a read from the bucket may still be in progress.
    pub fn read(
        &mut self,
        data: PartitionData,
        max_decompressed_bytes: usize,
        emit: &mut dyn FnMut(Record) -> ControlFlow<()>,
    ) -> Result<(), BatchError> {
        let mut bytes = data.records.unwrap_or_default();
        let aborted = data.aborted_transactions.iter().flatten();
        let mut aborted = AbortedBatches::new(
            aborted.map(|transaction| (transaction.producer_id.0, transaction.first_offset)),
        );
        while self.next < self.end
            && let Some(batch) = take_fetched(&mut bytes, max_decompressed_bytes)?
        {
            let header = batch.header();
            if aborted.has_visible_records(&batch)? {
                for record in records(&batch, max_decompressed_bytes)? {
                    let record = record?;
                    if (self.next..self.end).contains(&record.offset)
                        && self.times.contains(&record.timestamp)
                    {
                        self.seek(record.offset + 1);
                        if emit(record).is_break() {
                            return Ok(());
                        }
                    }
                }
            }
            // Compaction may have removed the batch's last records.
            self.seek(self.next.max(header.next_offset()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod searches;

#[cfg(test)]
mod tests {
    use strandline_records::{Batch, BatchBuilder, BatchHeader, Compression};
    use strandline_types::TimestampType;

    use super::*;

    /// Returns a batch of ten offsets, of which compaction has left the first two.
    fn compacted(base: Offset) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, base);
        (0..2).for_each(|_| builder.append(5, None, Some(b"v"), &[]).unwrap());
        let batch = builder.build().unwrap();
        let header = BatchHeader {
            last_offset_delta: 9,
            ..batch.header()
        };
        Batch::build(&header, batch.body().clone())
            .to_bytes()
            .to_vec()
    }

    fn read(bytes: &[u8]) -> Result<(Vec<Offset>, Offset), BatchError> {
        let mut cursor = Cursor::within(1..51, 0..=9, Skips::default());
        let mut seen = Vec::new();
        let data = PartitionData::default().with_records(Some(bytes.to_vec().into()));
        cursor.read(data, 100, &mut |record| {
            seen.push(record.offset);
            ControlFlow::Continue(())
        })?;
        Ok((seen, cursor.next))
    }

    #[test]
    fn the_next_fetch_is_never_at_a_skipped_offset() {
        let skips = Skips::decode(&Skips::encode(vec![0..50, 60..90]));
        let mut cursor = Cursor::within(1..95, 0..=9, skips);
        assert_eq!((cursor.next, cursor.remaining()), (50, 15));
        assert_eq!(cursor.next_scan(), 50..60);
        let data = PartitionData::default().with_records(Some(compacted(50).into()));
        cursor
            .read(data, 100, &mut |_| ControlFlow::Continue(()))
            .unwrap();
        assert_eq!((cursor.next, cursor.remaining()), (90, 5));
        assert_eq!(cursor.next_scan(), 90..95);
    }

    #[test]
    fn only_whole_and_intact_batches_advance_the_cursor() {
        let mut bytes = [compacted(0), compacted(50)].concat();
        assert_eq!(read(&bytes).unwrap(), (vec![1, 50], 60));
        assert_eq!(read(&bytes[..bytes.len() - 1]).unwrap(), (vec![1], 10));
        assert_eq!(read(&[]).unwrap(), (vec![], 1));
        let value = bytes.len() - 2;
        bytes[value] ^= 1;
        assert!(read(&bytes).is_err());
    }
}
