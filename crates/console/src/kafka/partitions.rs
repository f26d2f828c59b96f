//! Reads offsets and records from the leaders of one topic.

use std::sync::Arc;
use std::time::Duration;

use strandline_client::partitions::{EARLIEST, EARLIEST_LOCAL, FetchLimits, LATEST, Lookup, fetch};
use strandline_metadata::TopicImage;
use strandline_node::text::position::Position;
use strandline_types::{BrokerId, Offset};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::error::{ErrorKind, Result, throttled, unavailable};
use crate::kafka::client::Client;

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

    pub(crate) async fn fetch(
        &self,
        leader: BrokerId,
        from: &[(i32, Offset)],
        max_bytes: i32,
        wait_ms: i32,
    ) -> Result<Vec<PartitionData>> {
        let name = self.topic.name().as_str();
        let id = self.current()?.id();
        let wanted = from
            .iter()
            .map(|place| (name, id, place.0, -1, place.1))
            .collect();
        let limits = FetchLimits {
            wait_ms,
            partition_bytes: max_bytes,
            max_bytes,
        };
        let response = fetch(&self.client, leader.0, wanted, limits, self.is_committed).await?;
        if response.throttle_time_ms > 0 {
            return Err(throttled(Duration::from_millis(
                response.throttle_time_ms.unsigned_abs().into(),
            )));
        }
        Ok(response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .collect())
    }
}
