//! Finds out which batches of an interrupted run are in the target. Rules: SE-34, SE-37.
//!
//! A leader recognises a repeated batch only while it keeps the producer's state, which is a day by default.
//! So the next run looks for the batch itself.

use std::ops::Range;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_client::partitions::{EARLIEST, LATEST, Lookup, Route};
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader};
use strandline_client::{Client, Error, Result, incomplete};
use strandline_records::{Batch, BatchError, records, take_fetched};
use strandline_types::{Offset, ProducerId};

use crate::admin::records::copy::checkpoint::{Checkpoint, Progress, digest};
use crate::admin::records::copy::claim::Store;
use crate::admin::records::find::filter::MAX_DECOMPRESSED_BYTES;
use crate::admin::user_text::note;

const CONCURRENT_PARTITIONS: usize = 16;
const FETCH_BYTES: i32 = 2 << 20;

/// Examines the target's batches after a checkpoint, without I/O.
struct Inspection {
    producer_id: ProducerId,
    is_retimed: bool,
    checkpoint: Checkpoint,
    /// The offset after the examined batches.
    next: Offset,
    /// The number of examined records.
    seen: i64,
    /// The offset after the pending batch, once that is found.
    found_end: Option<Offset>,
    /// Whether the copy has stored a batch that its progress does not name.
    is_ahead: bool,
}

/// Confirms each pending batch that the target has. The others remain pending.
pub(super) async fn settle(
    store: Store<'_>,
    progress: &mut Progress,
    is_retimed: bool,
) -> Result<()> {
    let Store { router, topic, .. } = store;
    let indexes = Vec::from_iter(progress.checkpoints().keys().copied());
    let lookup = Lookup::new(router, topic, &indexes);
    let starts = lookup.list(EARLIEST).await?;
    let ends = lookup.list(LATEST).await?;
    let producer_id = progress.plan.producer_id;
    let inspect = async |(index, checkpoint): (&i32, &Checkpoint)| {
        let start = *starts.get(index).ok_or_else(incomplete)?;
        let end = *ends.get(index).ok_or_else(incomplete)?;
        if end < checkpoint.target_end {
            let why = format!("partition {topic}-{index} has lost records that were copied");
            return Err(store.dead_end(&why));
        }
        let mut inspection = Inspection::new(producer_id, checkpoint.clone(), is_retimed);
        inspection.next = inspection.next.max(start);
        read(store, *index, end, &mut inspection).await?;
        if inspection.is_ahead {
            let why = format!("partition {topic}-{index} has more copies than the saved progress");
            return Err(store.dead_end(&why));
        }
        if let Some(Range { start, end }) = inspection.doubt(end) {
            note(&format!(
                "partition {topic}-{index} no longer shows whether offsets {start} to {} of the source were copied, so they are copied now",
                end - 1
            ));
        }
        Ok(inspection.found_end.map(|end| (*index, end)))
    };
    let inspections = stream::iter(progress.checkpoints()).map(inspect);
    let found: Vec<_> = inspections
        .buffered(CONCURRENT_PARTITIONS)
        .try_collect()
        .await?;
    for (index, end) in found.into_iter().flatten() {
        progress.confirm(index, Some(end));
    }
    Ok(())
}

/// Fetches at least once if the partition has grown, and then as long as a pending batch is missing.
async fn read(
    store: Store<'_>,
    index: i32,
    end: Offset,
    inspection: &mut Inspection,
) -> Result<()> {
    let Store { router, topic, .. } = store;
    let mut wait_ms = FIRST_WAIT_MS;
    while inspection.next < end {
        let from = inspection.next;
        let step = async || {
            let leaders = router.leaders(topic).await?;
            let broker = leaders.get(index as usize).copied().unwrap_or(-1);
            let reader = PartitionReader {
                client: router,
                place: (topic, index, Route { broker, epoch: -1 }),
                topic_id: router.pinned_id(topic),
                is_committed: false,
            };
            reader.read(from..end, &mut wait_ms, FETCH_BYTES).await
        };
        let Some(data) = router.retry(step).await? else {
            return Ok(());
        };
        let unreadable = |error: BatchError| {
            Error::Refused(format!(
                "partition {topic}-{index}: cannot read a batch after offset {from}: {error}"
            ))
        };
        let mut bytes = data.records.unwrap_or_default();
        while let Some(batch) =
            take_fetched(&mut bytes, MAX_DECOMPRESSED_BYTES).map_err(unreadable)?
        {
            inspection.add(&batch).map_err(unreadable)?;
        }
        if inspection.next == from {
            return Err(incomplete());
        }
        if inspection.checkpoint.pending.is_none() || inspection.found_end.is_some() {
            break;
        }
    }
    Ok(())
}

impl Inspection {
    fn new(producer_id: ProducerId, checkpoint: Checkpoint, is_retimed: bool) -> Self {
        Self {
            producer_id,
            is_retimed,
            next: checkpoint.target_end,
            checkpoint,
            seen: 0,
            found_end: None,
            is_ahead: false,
        }
    }

    fn add(&mut self, batch: &Batch) -> std::result::Result<(), BatchError> {
        let header = batch.header();
        let pending = self.checkpoint.pending;
        let expected = pending.map_or(0, |pending| i64::from(pending.records));
        if header.producer_id == self.producer_id {
            // Sequences wrap, so a distance in the upper half belongs to an earlier batch.
            let distance = header
                .last_sequence()
                .wrapping_sub(self.checkpoint.sequence())
                & i32::MAX;
            if i64::from(distance) + 1 == expected {
                self.found_end = Some(header.next_offset());
            } else if distance <= i32::MAX / 2 {
                self.is_ahead = true;
            }
        }
        if header.has_producer_id() {
            self.seen += header.next_offset() - header.base_offset.max(self.next);
        } else if let Some(pending) = pending {
            // Recompression joins batches, and drops their producers.
            let earliest = self.checkpoint.target_end + expected - 1;
            for record in records(batch, MAX_DECOMPRESSED_BYTES)? {
                let record = record?;
                self.seen += i64::from(record.offset >= self.next);
                if record.offset >= earliest
                    && self.found_end.is_none()
                    && digest(&record, self.is_retimed) == pending.digest
                {
                    self.found_end = Some(record.offset + 1);
                }
            }
        }
        self.next = self.next.max(header.next_offset());
        Ok(())
    }

    /// Returns the source's offsets of a pending batch that was not found, but may have been stored and removed.
    fn doubt(&self, end: Offset) -> Option<Range<Offset>> {
        let pending = self
            .checkpoint
            .pending
            .filter(|_| self.found_end.is_none())?;
        let added = end - self.checkpoint.target_end;
        (added >= i64::from(pending.records) && self.seen < added)
            .then_some(self.checkpoint.next..pending.end)
    }
}

#[cfg(test)]
mod tests {
    use strandline_records::{BatchBuilder, Compression, Record};
    use strandline_types::TimestampType;

    use super::*;
    use crate::admin::records::copy::checkpoint::Pending;

    const OWN: ProducerId = 7;

    /// Five records are copied, and the batch with the values `y` and `z` is pending.
    fn inspect(batches: &[Batch]) -> Inspection {
        let last = Record {
            offset: 0,
            timestamp: 1,
            key: None,
            value: Some("z".into()),
            headers: Vec::new(),
        };
        let checkpoint = Checkpoint {
            next: 20,
            end: 100,
            records: 5,
            target_end: 10,
            pending: Some(Pending {
                end: 30,
                records: 2,
                digest: digest(&last, false),
            }),
        };
        let mut inspection = Inspection::new(OWN, checkpoint, false);
        for batch in batches {
            inspection.add(batch).unwrap();
        }
        inspection
    }

    fn batch(offset: Offset, producer: Option<(ProducerId, i32)>, values: &str) -> Batch {
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, offset);
        if let Some((id, sequence)) = producer {
            builder = builder.with_producer(id, 0, sequence);
        }
        for value in values.bytes() {
            builder.append(1, None, Some(&[value]), &[]).unwrap();
        }
        builder.build().unwrap()
    }

    #[test]
    fn the_pending_batch_is_found_among_those_of_other_producers() {
        let others = [batch(10, Some((8, 5)), "yz"), batch(12, None, "ab")];
        let without = inspect(&others);
        assert_eq!((without.found_end, without.doubt(14)), (None, None));
        let with = inspect(&[&others[..], &[batch(14, Some((OWN, 5)), "yz")]].concat());
        assert_eq!((with.found_end, with.is_ahead), (Some(16), false));
    }

    #[test]
    fn a_joined_batch_is_recognised_by_its_last_record() {
        assert_eq!(inspect(&[batch(8, None, "zzyza")]).found_end, Some(12));
        assert_eq!(inspect(&[batch(8, None, "zz")]).found_end, None);
    }

    #[test]
    fn only_later_batches_of_the_copy_show_outdated_progress() {
        assert!(!inspect(&[batch(10, Some((OWN, 3)), "wx")]).is_ahead);
        assert!(inspect(&[batch(12, Some((OWN, 7)), "a")]).is_ahead);
    }

    #[test]
    fn removed_offsets_leave_a_doubt_only_if_the_batch_fits_there() {
        assert_eq!(inspect(&[]).doubt(11), None);
        assert_eq!(inspect(&[batch(12, None, "a")]).doubt(13), Some(20..30));
    }
}
