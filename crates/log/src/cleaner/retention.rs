//! Pure functions that decide which records, tombstones and markers compaction keeps (L-41…L-44).

use bytes::Bytes;
use strandline_records::{Attributes, Batch, BatchHeader, Compression, KeyedRecord};
use strandline_types::Offset;

/// Properties of a batch that its header does not show.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BatchFacts {
    /// The batch holds aborted data, or a marker whose transaction has no batches left.
    pub(crate) is_discardable: bool,
    /// The batch is the last data batch of an unexpired producer. If the producer has no data
    /// batch, this is true for the markers of its current epoch.
    pub(crate) is_last_of_producer: bool,
    /// The batch is the last one in the round.
    pub(crate) is_last_of_round: bool,
    /// An earlier batch was too large to decompress, so it may hold any key.
    pub(crate) follows_oversized: bool,
    /// A follower has not copied the batch yet (H-7).
    pub(crate) is_awaited: bool,
}

/// The cleaner's decision about a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BatchDecision {
    /// All records are removed.
    pub(crate) drops_all: bool,
    /// The batch is kept even if it becomes empty (L-42).
    pub(crate) keeps_if_empty: bool,
    /// The batch is an obsolete marker. It gets a delete horizon if it has none (L-43).
    pub(crate) is_orphan_marker: bool,
    /// Tombstones are kept. Either the delete horizon has not passed, or an oversized batch may
    /// still hold records with the same keys.
    pub(crate) keeps_tombstones: bool,
    /// The batch's tombstones or its marker may be removed now.
    pub(crate) is_past_horizon: bool,
}

pub(crate) fn decide_batch(header: &BatchHeader, facts: BatchFacts, now_ms: i64) -> BatchDecision {
    let is_control = header.attributes.is_control();
    let is_past_horizon =
        !facts.is_awaited && header.delete_horizon_ms().is_some_and(|h| h <= now_ms);
    BatchDecision {
        drops_all: facts.is_discardable && (!is_control || is_past_horizon),
        keeps_if_empty: facts.is_last_of_producer || facts.is_last_of_round,
        is_orphan_marker: facts.is_discardable && is_control,
        keeps_tombstones: !is_past_horizon || facts.follows_oversized,
        is_past_horizon,
    }
}

/// Returns true if a data record is kept. `newest` looks up a key's latest offset in the scanned
/// range, which ends at `latest` (inclusive).
pub(crate) fn keeps_record(
    decision: BatchDecision,
    record: &KeyedRecord<'_>,
    newest: impl FnOnce(&[u8]) -> Option<Offset>,
    latest: Offset,
) -> bool {
    if record.offset > latest {
        return true;
    }
    // A record without a key can never be superseded, so it is invalid in a compacted log.
    let Some(key) = record.key else { return false };
    (record.has_value || decision.keeps_tombstones)
        && newest(key).is_none_or(|n| record.offset >= n)
}

/// Returns an empty batch with the same offsets and leader epoch. It belongs to no producer, so it
/// needs no marker (L-42).
pub(crate) fn placeholder(batch: &Batch) -> Batch {
    let empty = batch.emptied().header();
    let timestamp_type = empty.attributes.timestamp_type();
    let header = BatchHeader {
        attributes: Attributes::new(Compression::None, timestamp_type, false, false),
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        ..empty
    };
    Batch::build(&header, Bytes::new())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::batches::{BatchSpec, marker_batch};
    use strandline_records::{Compacted, DecompressedBatch, DeleteHorizon};

    fn data() -> BatchHeader {
        BatchSpec::default().build().header()
    }

    /// Builds a marker that already has a delete horizon.
    fn old_marker(at_ms: i64) -> BatchHeader {
        let open = DecompressedBatch::new(marker_batch(1, 0, true, 1), 1000).unwrap();
        let horizon = DeleteHorizon {
            at_ms,
            is_for_marker: true,
        };
        match open.compact(|_| true, Some(horizon)).unwrap() {
            Compacted::Rewritten(batch) => batch.header(),
            other => panic!("{other:?}"),
        }
    }

    fn facts(is_discardable: bool) -> BatchFacts {
        BatchFacts {
            is_discardable,
            ..BatchFacts::default()
        }
    }

    // L-43, L-44
    #[test]
    fn aborted_data_is_removed_at_once_and_markers_after_their_horizon() {
        assert!(decide_batch(&data(), facts(true), 0).drops_all);
        assert!(!decide_batch(&data(), facts(false), 0).drops_all);
        let fresh = marker_batch(1, 0, true, 1).header();
        let decision = decide_batch(&fresh, facts(true), i64::MAX);
        assert!(!decision.drops_all && decision.is_orphan_marker);
        let decision = decide_batch(&fresh, facts(false), i64::MAX);
        assert!(!decision.drops_all && !decision.is_orphan_marker);
        assert!(!decide_batch(&old_marker(100), facts(true), 99).drops_all);
        assert!(decide_batch(&old_marker(100), facts(true), 100).drops_all);
        assert!(!decide_batch(&old_marker(100), facts(false), 100).drops_all);
    }

    // L-42
    #[test]
    fn last_batch_of_producer_or_round_is_kept_when_empty() {
        for (is_last_of_producer, is_last_of_round) in
            [(true, false), (false, true), (false, false)]
        {
            let facts = BatchFacts {
                is_last_of_producer,
                is_last_of_round,
                ..facts(true)
            };
            let expected = is_last_of_producer || is_last_of_round;
            assert_eq!(decide_batch(&data(), facts, 0).keeps_if_empty, expected);
        }
    }

    // L-41, L-43
    #[test]
    fn latest_record_is_kept_and_tombstone_expires_at_horizon() {
        let record = |offset, key, has_value| KeyedRecord {
            offset,
            key,
            has_value,
        };
        let stays = |header: &BatchHeader, record, newest, now| {
            let decision = decide_batch(header, BatchFacts::default(), now);
            keeps_record(decision, &record, |_| newest, 50)
        };
        let key = Some(&b"k"[..]);
        assert!(stays(&data(), record(7, key, true), None, 0)); // not in the dirty part
        assert!(stays(&data(), record(7, key, true), Some(7), 0));
        assert!(!stays(&data(), record(7, key, true), Some(8), 0));
        assert!(stays(&data(), record(51, key, true), Some(52), 0)); // not scanned
        assert!(!stays(&data(), record(7, None, true), None, 0));
        assert!(stays(&data(), record(7, key, false), Some(7), i64::MAX)); // no horizon yet
        assert!(!stays(&data(), record(7, key, false), Some(8), 0));
        let dead = old_marker(100);
        assert!(stays(&dead, record(7, key, false), Some(7), 99));
        assert!(!stays(&dead, record(7, key, false), Some(7), 100));
        assert!(stays(&dead, record(7, key, true), Some(7), 100));
        assert!(stays(&dead, record(51, key, false), None, 100));
    }
}
