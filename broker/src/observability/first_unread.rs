//! Lets a group's coordinator ask a partition's leader for the timestamps at committed offsets.
//!
//! The question and the response are a tagged field of ListOffsets; see
//! `docs/formats/broker-requests.md`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_hosting::{FirstUnread, Partition, reads};
use strandline_types::Offset;
use tokio::sync::Semaphore;

use crate::broker::Broker;

/// The tag of the field in a partition of the request and of the response.
pub(crate) const FIRST_UNREAD_TAG: i32 = 21_340;

/// How long one request may read the disk. The coordinator asks for the rest at its next scrape.
const TIME_LIMIT: Duration = Duration::from_millis(500);

/// Lookups use only one thread of the I/O pool, even if a disk hangs.
static TURN: Semaphore = Semaphore::const_new(1);

const UNKNOWN: i64 = -1;
const NOTHING: i64 = -2;

/// Looks up some offsets in each partition. Returns the results in the same order, or none if
/// another lookup takes too long.
pub(crate) async fn look_up(
    broker: &Broker,
    wanted: Vec<(Option<Arc<Partition>>, Vec<Offset>)>,
) -> Vec<Vec<FirstUnread>> {
    let Ok(Ok(turn)) = broker.clock.timeout(2 * TIME_LIMIT, TURN.acquire()).await else {
        return Vec::new();
    };
    let clock = broker.clock.clone();
    let deadline = broker.clock.after(TIME_LIMIT);
    let job = move || {
        let _turn = turn;
        let one = |partition: &Option<Arc<Partition>>, offset: &Offset| match partition {
            Some(partition) if clock.instant() < deadline => {
                reads::find_first_unread(partition, *offset)
            }
            _ => FirstUnread::Unknown,
        };
        let all = wanted.iter();
        all.map(|(p, offsets)| offsets.iter().map(|offset| one(p, offset)).collect())
            .collect()
    };
    // The pool fails only while the broker stops.
    broker.io.run(job).await.unwrap_or_default()
}

pub(crate) fn encode_offsets(numbers: impl Iterator<Item = i64>) -> Bytes {
    numbers.flat_map(i64::to_be_bytes).collect()
}

pub(crate) fn decode_offsets(field: &[u8]) -> Vec<Offset> {
    let numbers = field.as_chunks().0.iter();
    numbers.map(|bytes| i64::from_be_bytes(*bytes)).collect()
}

pub(crate) fn encode_results(results: &[FirstUnread]) -> Bytes {
    encode_offsets(results.iter().map(|result| match result {
        FirstUnread::At(timestamp) => *timestamp,
        FirstUnread::Nothing => NOTHING,
        FirstUnread::Unknown => UNKNOWN,
    }))
}

pub(crate) fn decode_results(field: &[u8]) -> Vec<FirstUnread> {
    let result = |number| match number {
        0.. => FirstUnread::At(number),
        NOTHING => FirstUnread::Nothing,
        _ => FirstUnread::Unknown,
    };
    decode_offsets(field).into_iter().map(result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_round_trip_and_a_partial_number_is_ignored() {
        let results = [
            FirstUnread::At(0),
            FirstUnread::Nothing,
            FirstUnread::Unknown,
        ];
        let field = encode_results(&results);
        assert_eq!(decode_results(&field), results);
        assert_eq!(decode_results(&field[..23]), results[..2]);
    }
}
