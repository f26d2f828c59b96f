//! Turns a fetch response into the batches to append. It does no I/O. Rules: I-2.

use std::ops::Range;

use bytes::Bytes;
use strandline_log::ProducerEntry;
use strandline_records::{
    Attributes, Batch, BatchHeader, DecompressedBatch, EndTransactionMarker, take_fetched,
};
use strandline_types::{Offset, ProducerId};

use crate::copy::producer_ids::ProducerIds;
use crate::copy::rules::{Fault, MAX_DECOMPRESSED_BYTES};

/// Two empty batches of this span fit into the index of one segment.
const MAX_SPAN: i64 = (1 << 30) - 1;
/// Covering this many offsets takes 8,192 empty segments.
pub(crate) const MAX_OFFSET: Offset = 1 << 44;

/// Returns the whole batches, with our producer ids. A bad one is an error only if it is the first.
pub(crate) fn parse(mut bytes: Bytes, ids: ProducerIds) -> Result<Vec<Batch>, Fault> {
    let mut batches = Vec::new();
    loop {
        match take_fetched(&mut bytes, MAX_DECOMPRESSED_BYTES) {
            Ok(Some(batch)) if batch.header().has_producer_id() => {
                let header = BatchHeader {
                    producer_id: ids.own(batch.header().producer_id),
                    ..batch.header()
                };
                batches.push(Batch::build(&header, batch.body().clone()));
            }
            Ok(Some(batch)) => batches.push(batch),
            Err(error) if batches.is_empty() => {
                return Err(format!("the source sends a damaged batch: {error}").into());
            }
            _ => return Ok(batches),
        }
    }
}

/// Returns `true` if the batch has offsets on both sides of `end`. A source joins batches when it recompresses them.
pub(super) fn spans(batch: &Batch, end: Offset) -> bool {
    batch.header().base_offset < end && end <= batch.header().last_offset()
}

/// Returns the part of such a batch from `end` on. Blocks.
pub(super) fn rest(batch: Batch, end: Offset) -> Result<Batch, String> {
    DecompressedBatch::new(batch, MAX_DECOMPRESSED_BYTES)
        .and_then(|batch| batch.starting_at(end))
        .map_err(|error| format!("the source sends a damaged batch: {error}"))
}

/// Returns abort markers for the skipped offsets. An open transaction needs one unless its producer has
/// a later batch, because its own marker may be among the skipped records.
pub(super) fn aborts(
    open: &[(ProducerId, ProducerEntry)],
    skipped: Range<Offset>,
    later: &[Batch],
    now_ms: i64,
) -> Result<Vec<Batch>, Fault> {
    let room = skipped.start
        ..later
            .first()
            .map_or(skipped.end, |batch| batch.header().base_offset);
    let (active, silent): (Vec<&_>, Vec<&_>) = open
        .iter()
        .partition(|(id, _)| later.iter().any(|batch| batch.header().producer_id == *id));
    if silent.len() as i64 > (room.end - room.start).max(0) {
        return Err(Fault::Stop(format!(
            "the source may have deleted the ends of {} transactions, and too few offsets are free to abort them",
            silent.len()
        )));
    }
    let each = silent
        .into_iter()
        .chain(active)
        .zip(room)
        .filter_map(|((id, entry), offset)| {
            let marker = EndTransactionMarker {
                committed: false,
                coordinator_epoch: entry.coordinator_epoch.max(0),
            };
            let mut batch = marker.to_batch(*id, entry.epoch, now_ms).ok()?;
            batch.set_offset_and_epoch(offset, 0);
            Some(batch)
        });
    Ok(each.collect())
}

/// Returns the batches that continue a log at `end`, up to at least `reach`. Empty batches cover a
/// trailing gap, and one that is too wide for a segment.
pub(super) fn continuing(
    mut end: Offset,
    fetched: Vec<Batch>,
    reach: Offset,
) -> Result<Vec<Batch>, Fault> {
    let mut all = Vec::with_capacity(fetched.len());
    for batch in fetched {
        let header = batch.header();
        if header.base_offset < end || header.last_offset_delta < 0 {
            return Err(Fault::Stop(format!(
                "the source differs from the copy: its batch at offset {} cannot follow {end}",
                header.base_offset
            )));
        }
        if end == 0 || header.base_offset - end > MAX_SPAN {
            cover(end..header.base_offset, &mut all)?;
        }
        end = header.next_offset();
        all.push(batch);
    }
    cover(end..reach, &mut all)?;
    Ok(all)
}

/// Returns `true` if an offset from `next` on has no record.
pub(super) fn has_gap(next: Offset, batches: &[Batch]) -> bool {
    let count: i64 = batches
        .iter()
        .map(|batch| i64::from(batch.header().record_count))
        .sum();
    batches
        .last()
        .is_some_and(|batch| count < batch.header().next_offset() - next)
}

fn cover(gap: Range<Offset>, out: &mut Vec<Batch>) -> Result<(), Fault> {
    if gap.end > MAX_OFFSET {
        return Err(Fault::Stop(format!(
            "the source's offset {} is above the limit of {MAX_OFFSET}",
            gap.end
        )));
    }
    out.extend(gap.clone().step_by(MAX_SPAN as usize).map(|base_offset| {
        let header = BatchHeader {
            base_offset,
            batch_length: 0,
            partition_leader_epoch: 0,
            magic: 2,
            crc: 0,
            attributes: Attributes(0),
            last_offset_delta: (gap.end - base_offset).min(MAX_SPAN) as i32 - 1,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            record_count: 0,
        };
        Batch::build(&header, Bytes::new())
    }));
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use strandline_metadata::TopicImport;

    use super::*;

    /// The checksum covers what follows the format's version.
    const MAGIC_AT: usize = 16;

    fn parse(bytes: Bytes) -> Result<Vec<Batch>, Fault> {
        super::parse(bytes, ProducerIds::of(&TopicImport::default()))
    }

    fn marker(offset: Offset) -> Vec<u8> {
        let mut batch = EndTransactionMarker {
            committed: true,
            coordinator_epoch: 0,
        }
        .to_batch(7, 0, 1)
        .unwrap();
        batch.set_offset_and_epoch(offset, 9);
        batch.to_bytes().to_vec()
    }

    // I-2
    #[test]
    fn offsets_stay_and_producer_ids_move() {
        let far = MAX_SPAN + 20;
        let bytes = [
            marker(5),
            marker(9),
            marker(far),
            marker(far + 1)[..70].to_vec(),
        ]
        .concat();
        let all = continuing(0, parse(bytes.into()).unwrap(), far + 3).unwrap();
        let id = 7 | 1 << 62;
        let heads = all.iter().map(Batch::header);
        assert_eq!(
            Vec::from_iter(heads.map(|header| (header.base_offset, header.producer_id))),
            [
                (0, -1),
                (5, id),
                (9, id),
                (10, -1),
                (far - 10, -1),
                (far, id),
                (far + 1, -1)
            ]
        );
        assert!(all.iter().all(|batch| batch.verify_crc().is_ok()));
        assert!(!has_gap(5, &all[1..2]) && has_gap(5, &all[1..3]));
    }

    proptest! {
        #[test]
        fn damage_never_gets_a_new_checksum(at in 0..78_usize, bit in 0..8) {
            let mut bytes = marker(5);
            bytes[at] ^= 1_u8 << bit;
            let result = parse(bytes.into()).and_then(|batches| continuing(0, batches, 0));
            prop_assert!(at < MAGIC_AT || result.is_err());
        }
    }
}
