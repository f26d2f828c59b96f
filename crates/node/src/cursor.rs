//! Selects the records that a consumer sees in a partition's fetch responses, without I/O.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeInclusive};

use strandline_records::{BatchError, EndTransactionMarker, Record, records, take_fetched};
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
}

impl Cursor {
    /// Returns the number of unread offsets.
    pub fn remaining(&self) -> u64 {
        self.end.saturating_sub(self.next).max(0) as u64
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
        let mut aborted = BTreeSet::from_iter(
            aborted.map(|transaction| (transaction.producer_id.0, transaction.first_offset)),
        );
        while self.remaining() > 0
            && let Some(batch) = take_fetched(&mut bytes, max_decompressed_bytes)?
        {
            let header = batch.header();
            let begun =
                (header.producer_id, Offset::MIN)..=(header.producer_id, header.last_offset());
            if header.attributes.is_control() {
                // Compaction can leave a control batch without its marker.
                if header.record_count > 0
                    && EndTransactionMarker::of_batch(&batch)?
                        .is_some_and(|marker| !marker.committed)
                {
                    aborted.extract_if(begun, |_| true).for_each(drop);
                }
            } else if header.record_count > 0
                && !(header.attributes.is_transactional() && aborted.range(begun).next().is_some())
            {
                for record in records(&batch, max_decompressed_bytes)? {
                    let record = record?;
                    if (self.next..self.end).contains(&record.offset)
                        && self.times.contains(&record.timestamp)
                    {
                        self.next = record.offset + 1;
                        if emit(record).is_break() {
                            return Ok(());
                        }
                    }
                }
            }
            // Compaction may have removed the batch's last records.
            self.next = self.next.max(header.next_offset());
        }
        Ok(())
    }
}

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
        let mut cursor = Cursor {
            next: 1,
            end: 51,
            times: 0..=9,
        };
        let mut seen = Vec::new();
        let data = PartitionData::default().with_records(Some(bytes.to_vec().into()));
        cursor.read(data, 100, &mut |record| {
            seen.push(record.offset);
            ControlFlow::Continue(())
        })?;
        Ok((seen, cursor.next))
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
