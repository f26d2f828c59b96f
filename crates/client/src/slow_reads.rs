//! Tells a slow read from a gap at the end of a partition. Rules: I-9.
//!
//! A response without records proves nothing. Kafka sends one when a read from its tiered storage
//! takes longer than the fetch may wait, and then also for the fetch's other partitions.

use std::ops::Range;

use strandline_types::{Offset, TopicId};
use strandline_wire::ErrorCode::{UnsupportedForMessageFormat, UnsupportedVersion};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::client::Client;
use crate::error::{Error, Result, check, incomplete};
use crate::partitions::{EARLIEST_LOCAL, FetchLimits, PartitionRoute, fetch, list_offsets};

/// How long a fetch waits at first.
pub const FIRST_WAIT_MS: i32 = 250;
/// How long it waits at most. The router's timeout is longer.
pub const MAX_WAIT_MS: i32 = 16_000;
/// The timestamp of the record with the highest timestamp.
const NEWEST: i64 = -3;

/// Returns the wait after a fetch has returned none of the records that exist.
pub fn longer_wait(wait_ms: i32) -> i32 {
    wait_ms.saturating_mul(2).clamp(FIRST_WAIT_MS, MAX_WAIT_MS)
}

/// Returns `true` if the response has at least the start of a batch.
pub fn has_records(data: &PartitionData) -> bool {
    data.records
        .as_ref()
        .is_some_and(|records| !records.is_empty())
}

/// Reads one partition of a cluster.
#[derive(Debug)]
pub struct PartitionReader<'a, C> {
    /// The cluster.
    pub client: &'a C,
    /// The partition.
    pub place: PartitionRoute<'a>,
    /// Keeps the fetches from a later topic with this name, if the broker takes ids. It may be zero.
    pub topic_id: TopicId,
    /// Whether it ends at its first open transaction.
    pub is_committed: bool,
}

impl<C: Client> PartitionReader<'_, C> {
    /// Fetches once. An empty response is an error if a quota has caused it.
    pub async fn fetch(
        &self,
        offset: Offset,
        wait_ms: i32,
        max_bytes: i32,
    ) -> Result<PartitionData> {
        let (topic, index, route) = self.place;
        let wanted = vec![(topic, self.topic_id, index, route.epoch, offset)];
        let limits = FetchLimits {
            wait_ms,
            partition_bytes: max_bytes,
            max_bytes,
        };
        let response = fetch(self.client, route.broker, wanted, limits, self.is_committed).await?;
        let data = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next();
        if response.throttle_time_ms > 0 && !data.as_ref().is_some_and(has_records) {
            return Err(Error::Throttled(strandline_types::millis_or_zero(
                response.throttle_time_ms,
            )));
        }
        let data = data.ok_or_else(incomplete)?;
        check(&format!("partition {topic}-{index}"), data.error_code, None).map(|()| data)
    }

    /// Returns the offset for a timestamp, or `None` if there is none or the broker cannot tell.
    pub async fn offset_for(&self, timestamp: i64) -> Result<Option<Offset>> {
        let mut found = None;
        list_offsets(
            self.client,
            &[self.place],
            timestamp,
            self.is_committed,
            |_, offset| found = Some(offset),
        )
        .await;
        match found.ok_or_else(incomplete)? {
            Err(error)
                if matches!(
                    error.code(),
                    Some(UnsupportedVersion | UnsupportedForMessageFormat)
                ) =>
            {
                Ok(None)
            }
            found => Ok(Some(found?).filter(|offset| *offset >= 0)),
        }
    }

    /// Returns why the partition may have records at these last offsets, or `None` if it has proved that
    /// it has none. No known record is newer than `newest_ms`.
    pub async fn doubt_gap(
        &self,
        offsets: Range<Offset>,
        newest_ms: i64,
        wait_ms: i32,
    ) -> Result<Option<String>> {
        let first = self.offset_for(0).await?;
        let later = self.offset_for(newest_ms.max(0).saturating_add(1)).await?;
        let found = [first, later, self.offset_for(NEWEST).await?];
        if let Some(offset) = found
            .into_iter()
            .flatten()
            .find(|offset| offsets.contains(offset))
        {
            return Ok(Some(format!("it has a record at offset {offset}")));
        }
        if self.offset_for(EARLIEST_LOCAL).await? > Some(offsets.start) {
            return Ok(Some("these offsets are in its tiered storage".to_owned()));
        }
        if let Some(first) = first
            && !has_records(&self.fetch(first, wait_ms, 1).await?)
        {
            return Ok(Some(format!(
                "it does not return its record at offset {first} either"
            )));
        }
        let data = self.fetch(offsets.start, 0, 1).await?;
        let is_empty = !has_records(&data)
            && data.high_watermark >= offsets.end
            && data.preferred_read_replica.0 < 0;
        Ok((!is_empty).then(|| "its responses differ".to_owned()))
    }

    /// Fetches with growing waits until there are records from the first of these offsets on. Returns
    /// `None` if there are none up to their end, which must be the partition's end.
    pub async fn read(
        &self,
        offsets: Range<Offset>,
        wait_ms: &mut i32,
        max_bytes: i32,
    ) -> Result<Option<PartitionData>> {
        loop {
            let data = self.fetch(offsets.start, *wait_ms, max_bytes).await?;
            if has_records(&data) {
                return Ok(Some(data));
            }
            let Some(why) = self.doubt_gap(offsets.clone(), 0, *wait_ms).await? else {
                return Ok(None);
            };
            if std::mem::replace(wait_ms, longer_wait(*wait_ms)) == MAX_WAIT_MS {
                let (topic, index, _) = self.place;
                return Err(Error::Unavailable(format!(
                    "partition {topic}-{index} returns no records from offset {}, although {why}",
                    offsets.start
                )));
            }
        }
    }
}
