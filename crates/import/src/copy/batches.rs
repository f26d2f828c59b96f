//! Turns a fetch response into the batches to append. It does no I/O. Rules: I-2.

use std::ops::Range;

use bytes::Bytes;
use strandline_log::Log;
use strandline_records::{Attributes, BATCH_HEAD_BYTES, Batch, BatchError, BatchHeader};
use strandline_types::Offset;

use crate::copy::rules::Fault;

/// All formats have their version at this position.
const MAGIC_AT: usize = 16;
/// Two empty batches of this span fit into the index of one segment.
const MAX_SPAN: i64 = (1 << 30) - 1;
/// Covering this many offsets takes 8,192 empty segments.
const MAX_OFFSET: Offset = 1 << 44;

/// Returns the whole batches, with our producer ids. A bad one is an error only if it is the first.
pub(super) fn parse(mut bytes: Bytes) -> Result<Vec<Batch>, Fault> {
    let mut batches = Vec::new();
    loop {
        match next(&mut bytes) {
            Ok(Some(batch)) => batches.push(batch),
            Err(BatchError::Magic(version @ (0 | 1))) if batches.is_empty() => {
                return Err(Fault::Stop(format!(
                    "the source has records in the old format {version}, from before Kafka 0.11"
                )));
            }
            Err(error) if batches.is_empty() => {
                return Err(format!("the source sends a damaged batch: {error}").into());
            }
            _ => return Ok(batches),
        }
    }
}

fn next(bytes: &mut Bytes) -> Result<Option<Batch>, BatchError> {
    // A message of an old format can be shorter than a header.
    if let Some(&magic) = bytes.get(MAGIC_AT).filter(|it| **it != 2) {
        return Err(BatchError::Magic(magic as i8));
    }
    let header = (bytes.len() >= BATCH_HEAD_BYTES)
        .then(|| BatchHeader::parse(bytes))
        .transpose()?;
    let Some(mut header) = header.filter(|it| it.size_in_bytes() <= bytes.len()) else {
        return Ok(None);
    };
    let batch = Batch::from_bytes(bytes.split_to(header.size_in_bytes()))?;
    batch.verify_crc()?;
    if !header.has_producer_id() {
        return Ok(Some(batch));
    }
    // A producer of this cluster with the same id could lose its first batches as duplicates.
    header.producer_id |= Log::IMPORTED_PRODUCER;
    Ok(Some(Batch::build(&header, batch.body().clone())))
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
        .map(|it| i64::from(it.header().record_count))
        .sum();
    batches
        .last()
        .is_some_and(|it| count < it.header().next_offset() - next)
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
    use strandline_records::EndTransactionMarker;

    use super::*;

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
        let (id, heads) = (7 | 1 << 62, all.iter().map(Batch::header));
        assert_eq!(
            Vec::from_iter(heads.map(|it| (it.base_offset, it.producer_id))),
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
        assert!(all.iter().all(|it| it.verify_crc().is_ok()));
        assert!(!has_gap(5, &all[1..2]) && has_gap(5, &all[1..3]));
        assert!(matches!(parse(vec![1; 30].into()), Err(Fault::Stop(_))));
    }

    proptest! {
        #[test]
        fn damage_never_gets_a_new_checksum(at in 0..78_usize, bit in 0..8) {
            let mut bytes = marker(5);
            bytes[at] ^= 1_u8 << bit;
            let result = parse(bytes.into()).and_then(|it| continuing(0, it, 0));
            prop_assert!(at < MAGIC_AT || result.is_err());
        }
    }
}
