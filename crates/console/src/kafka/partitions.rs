//! Reads offsets and records from the leaders of one topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use strandline_metadata::TopicImage;
use strandline_node::text::position::Position;
use strandline_types::{BrokerId, Offset};
use strandline_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_wire::messages::fetch_response::PartitionData;
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_wire::messages::{FetchRequest, ListOffsetsRequest};

use crate::error::{ErrorKind, Result, check, throttled, unavailable};
use crate::kafka::client::{Client, Retry, string};

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
const EARLIEST_LOCAL: i64 = -4;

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
        let leader = self.current()?.partition(index).and_then(|it| it.leader);
        leader.ok_or_else(|| unavailable(format!("{} has no leader", self.title(index))))
    }

    pub(crate) fn title(&self, index: i32) -> String {
        format!("partition {}-{index}", self.topic.name())
    }

    /// Parses a list such as `0,2`, and sorts it. No list means all partitions.
    pub(crate) fn choose(&self, list: Option<&str>) -> Result<Vec<i32>> {
        let all = 0..self.topic.partitions().len() as i32;
        let Some(list) = list.filter(|it| !it.is_empty()) else {
            return Ok(all.collect());
        };
        let chosen: Option<Vec<i32>> = list
            .split(',')
            .map(|it| it.trim().parse().ok().filter(|it| all.contains(it)))
            .collect();
        let chosen = chosen.ok_or_else(|| {
            ErrorKind::Invalid.with(format!(
                "partitions must be numbers from 0 to {}, separated by commas",
                all.end - 1
            ))
        })?;
        Ok(all.filter(|it| chosen.contains(it)).collect())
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
        let found = match position {
            Position::Start => vec![0; bounds.len()],
            Position::End => vec![-1; bounds.len()],
            Position::Offset(offset) => vec![offset; bounds.len()],
            Position::Time(ms) => {
                self.list(&Vec::from_iter(bounds.iter().map(|it| it.index)), ms)
                    .await?
            }
        };
        let each = found.into_iter().zip(bounds);
        Ok(each
            .map(|(at, it)| {
                if at < 0 {
                    it.end
                } else {
                    at.clamp(it.start, it.end)
                }
            })
            .collect())
    }

    /// Returns one offset for each index, or -1 if no record has reached the timestamp.
    pub(crate) async fn list(&self, indexes: &[i32], timestamp: i64) -> Result<Vec<Offset>> {
        let mut retry = Retry::default();
        loop {
            match Box::pin(self.list_once(indexes, timestamp)).await {
                Err(error) => retry.after(error, &self.client.node.host.clock).await?,
                found => return found,
            }
        }
    }

    pub(crate) async fn list_once(&self, indexes: &[i32], timestamp: i64) -> Result<Vec<Offset>> {
        let mut by_leader = BTreeMap::<_, Vec<_>>::new();
        for &index in indexes {
            by_leader
                .entry(self.leader(index)?)
                .or_default()
                .push(index);
        }
        let calls = by_leader.into_iter().map(|(leader, indexes)| async move {
            let each = indexes.into_iter().map(|it| {
                ListOffsetsPartition::default()
                    .with_partition_index(it)
                    .with_timestamp(timestamp)
            });
            let topic = ListOffsetsTopic::default()
                .with_name(string(self.topic.name()).into())
                .with_partitions(each.collect());
            let request = ListOffsetsRequest::default()
                .with_replica_id((-1).into())
                .with_isolation_level(self.is_committed.into())
                .with_topics(vec![topic]);
            self.client.send(leader, 8, &request).await
        });
        let mut found = BTreeMap::new();
        for it in try_join_all(calls)
            .await?
            .iter()
            .flat_map(|it| &it.topics)
            .flat_map(|it| &it.partitions)
        {
            self.check(it.partition_index, it.error_code)?;
            found.insert(it.partition_index, it.offset);
        }
        let ordered: Option<_> = indexes.iter().map(|it| found.get(it).copied()).collect();
        ordered.ok_or_else(|| unavailable("the broker's response is incomplete"))
    }

    pub(crate) async fn fetch(
        &self,
        leader: BrokerId,
        from: &[(i32, Offset)],
        max_bytes: i32,
        wait_ms: i32,
    ) -> Result<Vec<PartitionData>> {
        let each = from.iter().map(|&(index, offset)| {
            FetchPartition::default()
                .with_partition(index)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(max_bytes)
        });
        let topic = FetchTopic::default()
            .with_topic_id(self.topic.id().0)
            .with_partitions(each.collect());
        let request = FetchRequest::default()
            .with_max_wait_ms(wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(max_bytes)
            .with_isolation_level(self.is_committed.into())
            .with_topics(vec![topic]);
        let response = Box::pin(self.client.send(leader, 13, &request)).await?;
        check(&format!("broker {leader}"), response.error_code, None)?;
        if response.throttle_time_ms > 0 {
            return Err(throttled(Duration::from_millis(
                response.throttle_time_ms.unsigned_abs().into(),
            )));
        }
        Ok(response
            .responses
            .into_iter()
            .flat_map(|it| it.partitions)
            .collect())
    }

    /// A leader may learn of a partition later than this broker, so that error is retriable.
    pub(crate) fn check(&self, index: i32, code: i16) -> Result<()> {
        check(&self.title(index), code, None).map_err(|it| match it.error {
            ErrorKind::NotFound => unavailable(it.message),
            _ => it,
        })
    }
}
