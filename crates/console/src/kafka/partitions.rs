//! Reads offsets and records from the leaders of one topic.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_client::cursor::Cursor;
use strandline_client::partitions::{
    self, EARLIEST, EARLIEST_LOCAL, FetchLimits, LATEST, Lookup, Scanned, Search,
};
use strandline_metadata::TopicImage;
use strandline_text::position::Position;
use strandline_types::{BrokerId, Offset};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::error::{ErrorKind, Result, throttled, unavailable};
use crate::kafka::client::Client;

const MAX_RESPONSE_BYTES: i32 = 4 << 20;

#[derive(Clone)]
pub(crate) struct Partitions {
    pub(crate) client: Client,
    pub(crate) topic: Arc<TopicImage>,
    pub(crate) is_committed: bool,
}

/// The offsets of a partition at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Bounds {
    pub(crate) index: i32,
    pub(crate) start: Offset,
    pub(crate) disk_start: Offset,
    pub(crate) end: Offset,
}

/// One request for records.
pub(crate) struct Fetch<'a> {
    pub(crate) leader: BrokerId,
    pub(crate) places: &'a [Place],
    pub(crate) partition_bytes: i32,
    pub(crate) wait_ms: i32,
    /// The encoded selector, with which the leader may filter the records.
    pub(crate) selector: Option<Bytes>,
}

/// A partition in a fetch. Only a filtering leader knows the end of the offsets.
pub(crate) struct Place {
    pub(crate) index: i32,
    pub(crate) offsets: Range<Offset>,
}

impl Place {
    pub(crate) fn of(index: i32, cursor: &Cursor) -> Self {
        Self {
            index,
            offsets: cursor.next_scan(),
        }
    }
}

pub(crate) fn has_records(data: &PartitionData) -> bool {
    data.records
        .as_ref()
        .is_some_and(|records| !records.is_empty())
}

impl Partitions {
    /// Returns the topic's newest metadata.
    pub(crate) fn current(&self) -> Result<Arc<TopicImage>> {
        let topic = self
            .client
            .node
            .metadata
            .image()
            .topics()
            .by_id(self.topic.id())
            .cloned();
        topic.ok_or_else(|| {
            ErrorKind::NotFound.with(format!("topic {} was deleted", self.topic.name()))
        })
    }

    pub(crate) fn leader(&self, index: i32) -> Result<BrokerId> {
        let leader = self
            .current()?
            .partition(index)
            .and_then(|partition| partition.leader);
        leader.ok_or_else(|| unavailable(format!("{} has no leader", self.title(index))))
    }

    pub(crate) fn title(&self, index: i32) -> String {
        format!("partition {}-{index}", self.topic.name())
    }

    /// Parses a list such as `0,2`, and sorts it. No list means all partitions.
    pub(crate) fn choose(&self, list: Option<&str>) -> Result<Vec<i32>> {
        let all = 0..self.topic.partitions().len() as i32;
        let Some(list) = list.filter(|list| !list.is_empty()) else {
            return Ok(all.collect());
        };
        let chosen: Option<Vec<i32>> = list
            .split(',')
            .map(|text| text.trim().parse().ok().filter(|index| all.contains(index)))
            .collect();
        let chosen = chosen.ok_or_else(|| {
            ErrorKind::Invalid.with(format!(
                "partitions must be numbers from 0 to {}, separated by commas",
                all.end - 1
            ))
        })?;
        Ok(all.filter(|index| chosen.contains(index)).collect())
    }

    pub(crate) async fn bounds(&self, indexes: &[i32]) -> Result<Vec<Bounds>> {
        let mut lists = Vec::new();
        for timestamp in [EARLIEST, EARLIEST_LOCAL, LATEST] {
            lists.push(self.list(indexes, timestamp).await?);
        }
        let each = indexes.iter().enumerate().map(|(at, &index)| Bounds {
            index,
            start: lists[0][at],
            disk_start: lists[1][at],
            end: lists[2][at].max(lists[0][at]),
        });
        Ok(each.collect())
    }

    /// Returns an offset within each of the bounds. A time after all records is the end.
    pub(crate) async fn resolve(
        &self,
        bounds: &[Bounds],
        position: Position,
    ) -> Result<Vec<Offset>> {
        let indexes = Vec::from_iter(bounds.iter().map(|bounds| bounds.index));
        let found = self.lookup(&indexes).resolve(position).await?;
        let each = found.into_values().zip(bounds);
        Ok(each
            .map(|(at, bounds)| at.clamp(bounds.start, bounds.end))
            .collect())
    }

    /// Returns one offset for each of the sorted indexes, or -1 if no record has reached the timestamp.
    pub(crate) async fn list(&self, indexes: &[i32], timestamp: i64) -> Result<Vec<Offset>> {
        let found = self.lookup(indexes).list(timestamp).await;
        // The request has only the name, which may belong to a new topic.
        self.current()?;
        Ok(found?.into_values().collect())
    }

    pub(crate) fn lookup<'a>(&'a self, indexes: &'a [i32]) -> Lookup<'a, Client> {
        Lookup {
            is_committed: self.is_committed,
            ..Lookup::new(&self.client, self.topic.name(), indexes)
        }
    }

    pub(crate) async fn fetch(&self, fetch: Fetch<'_>) -> Result<Vec<PartitionData>> {
        let name = self.topic.name().as_str();
        let id = self.current()?.id();
        let scanned = Vec::from_iter(fetch.places.iter().map(|place| Scanned {
            wanted: (name, id, place.index, -1, place.offsets.start),
            end: place.offsets.end,
        }));
        let all_bytes = fetch.partition_bytes.saturating_mul(scanned.len() as i32);
        let limits = FetchLimits {
            wait_ms: fetch.wait_ms,
            partition_bytes: fetch.partition_bytes,
            max_bytes: all_bytes.min(MAX_RESPONSE_BYTES),
        };
        let leader = fetch.leader.0;
        let is_committed = self.is_committed;
        let response = match fetch.selector {
            Some(selector) => {
                let search = Search {
                    selector,
                    partitions: scanned,
                    limits,
                    is_committed,
                };
                partitions::search(&self.client, leader, search).await?
            }
            None => {
                let wanted = scanned.iter().map(|scanned| scanned.wanted).collect();
                partitions::fetch(&self.client, leader, wanted, limits, is_committed).await?
            }
        };
        let topics = response.responses.into_iter();
        let all = Vec::from_iter(topics.flat_map(|topic| topic.partitions));
        if response.throttle_time_ms > 0 && !all.iter().any(has_records) {
            return Err(throttled(Duration::from_millis(
                response.throttle_time_ms.unsigned_abs().into(),
            )));
        }
        Ok(all)
    }
}
