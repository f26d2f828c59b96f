//! Numbers the heartbeats in the bucket, and records the newest cut. Rules: H-6.

use serde::{Deserialize, Serialize};

use crate::controller::Decision;
use crate::image::Image;
use crate::record::{CutRecord, KnownCut, Record};

/// Asks for the number of the next heartbeat.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct NextHeartbeat {
    /// The number must exceed this one, which restored metadata has found in the bucket.
    pub above: u64,
    /// The newest cut in the bucket. `None` keeps the recorded one.
    pub cut: Option<KnownCut>,
}

/// Returns the new number.
pub(crate) fn next_heartbeat(image: &Image, request: &NextHeartbeat) -> Decision<u64> {
    let known = image.cuts();
    let record = CutRecord {
        heartbeat: known.heartbeat.max(request.above).saturating_add(1),
        cut: request.cut.or(known.cut),
    };
    Ok((vec![Record::Cut(record)], record.heartbeat))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{GenerationRecord, decode_records, encode_records};

    const CUT: KnownCut = KnownCut {
        number: 5,
        taken_ms: 1,
    };

    fn after(image: &Image, above: u64, cut: Option<KnownCut>) -> Image {
        let (records, number) = next_heartbeat(image, &NextHeartbeat { above, cut }).unwrap();
        let image = image.after(&records).unwrap();
        assert_eq!(image.cuts().heartbeat, number);
        image
    }

    #[test]
    fn numbers_only_rise_and_the_cut_stays_until_the_next() {
        let image = after(&Image::empty("c"), 0, Some(CUT));
        let image = after(&image, 40, None);
        let image = after(&image, 7, None);
        let expected = CutRecord {
            heartbeat: 42,
            cut: Some(CUT),
        };
        assert_eq!(image.cuts(), expected);
        let from_snapshot = Image::empty("c").after(&image.records()).unwrap();
        assert_eq!(from_snapshot.cuts(), expected);
    }

    #[test]
    fn a_heartbeat_is_no_change_that_needs_a_cut() {
        let change = Record::Generation(GenerationRecord { generation: 1 });
        let changed = Image::empty("c").after(&[change]).unwrap();
        let image = after(&changed, 0, None);
        assert!(image.offset() > changed.offset());
        assert_eq!(image.changed_offset(), changed.offset());
    }

    #[test]
    fn the_bytes_of_level_4_stay_as_they_are() {
        let sample = [0xfc, 0x07, 0, 4, 42, 1, 5, 2];
        let records = [Record::Cut(CutRecord {
            heartbeat: 42,
            cut: Some(CUT),
        })];
        assert_eq!(encode_records(&records), sample);
        assert_eq!(decode_records(&sample).unwrap(), records);
    }
}
