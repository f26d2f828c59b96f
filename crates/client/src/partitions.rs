//! Reads offsets and records from the leaders of partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use strandline_node::text::position::Position;
use strandline_types::{LeaderEpoch, Offset, TopicId};
use strandline_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_wire::messages::{FetchRequest, FetchResponse, ListOffsetsRequest};

use crate::client::{Client, Retry, Terms, To, string};
use crate::error::{Error, Result, check, incomplete, worst};

/// The timestamp of the offset after the last record.
pub const LATEST: i64 = -1;
/// The timestamp of the log start offset.
pub const EARLIEST: i64 = -2;
/// The timestamp of the first offset on the leader's disk.
pub const EARLIEST_LOCAL: i64 = -4;
/// The timestamp of the highest tiered offset.
pub const LATEST_TIERED: i64 = -5;
/// How long a report waits for a partition.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// A fetch may cross a slow link, or wait out a quota.
const FETCH_TIMEOUT: Duration = Duration::from_secs(40);

/// An offset for each partition.
pub type Offsets = BTreeMap<i32, Offset>;
/// A topic's name, a partition's index, and its leader.
pub type Place<'a> = (&'a str, i32, Route);

/// A partition's leader. Both fields are -1 if they are unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Route {
    /// The leader's id.
    pub broker: i32,
    /// The leader rejects requests with another epoch.
    pub epoch: LeaderEpoch,
}

/// Some partitions of one topic.
#[derive(Debug)]
pub struct Lookup<'a, C> {
    /// Finds their leaders.
    pub client: &'a C,
    /// The topic's name.
    pub topic: &'a str,
    /// The partitions' indexes.
    pub partitions: &'a [i32],
    /// Whether a partition ends at its first open transaction.
    pub is_committed: bool,
}

impl<'a, C: Client> Lookup<'a, C> {
    /// Includes open transactions.
    pub fn new(client: &'a C, topic: &'a str, partitions: &'a [i32]) -> Self {
        Self {
            client,
            topic,
            partitions,
            is_committed: false,
        }
    }

    /// Groups the partitions by their leader. A request for those without one is retriable.
    pub async fn by_leader(&self) -> Result<BTreeMap<i32, Vec<i32>>> {
        let (leaders, mut groups) = (
            self.client.leaders(self.topic).await?,
            BTreeMap::<_, Vec<_>>::new(),
        );
        for &index in self.partitions {
            let leader = leaders.get(index as usize).copied().unwrap_or(-1);
            groups.entry(leader).or_default().push(index);
        }
        Ok(groups)
    }

    /// Returns an offset for every partition, or -1 if no record has reached the timestamp.
    pub async fn list(&self, timestamp: i64) -> Result<Offsets> {
        let mut found = Offsets::new();
        self.fill(timestamp, &mut found).await.map(|()| found)
    }

    /// Returns an offset within the log for every partition. A time after all records is the end.
    pub async fn resolve(&self, position: Position) -> Result<Offsets> {
        let timestamp = match position {
            Position::Start => return self.list(EARLIEST).await,
            Position::End => return self.list(LATEST).await,
            Position::Offset(_) => EARLIEST,
            Position::Time(ms) => ms,
        };
        // The end comes first, so that a record that arrives between the requests is not skipped.
        let ends = self.list(LATEST).await?;
        let mut found = self.list(timestamp).await?;
        for (offset, end) in found.values_mut().zip(ends.into_values()) {
            match position {
                Position::Offset(wanted) => *offset = wanted.min(end).max(*offset),
                _ if *offset < 0 => *offset = end,
                _ => {}
            }
        }
        Ok(found)
    }

    /// Returns the offsets that are available soon. A report must also work during an outage.
    pub async fn available(&self, timestamp: i64) -> Offsets {
        let mut found = Offsets::new();
        let filling = self.fill(timestamp, &mut found);
        let _ = self.client.clock().timeout(REPORT_TIMEOUT, filling).await;
        found.retain(|_, offset| *offset >= 0);
        found
    }

    async fn fill(&self, timestamp: i64, found: &mut Offsets) -> Result<()> {
        let mut retry = Retry::default();
        while let Err(error) = Box::pin(self.fill_once(timestamp, found)).await {
            retry.after(error, self.client).await?;
        }
        Ok(())
    }

    /// Adds the offsets that `found` lacks as they arrive, without retries.
    pub async fn fill_once(&self, timestamp: i64, found: &mut Offsets) -> Result<()> {
        let (mut calls, mut results) = (FuturesUnordered::new(), Vec::new());
        for (broker, mut indexes) in self.by_leader().await? {
            indexes.retain(|it| !found.contains_key(it));
            let route = Route { broker, epoch: -1 };
            let places = Vec::from_iter(indexes.iter().map(|it| (self.topic, *it, route)));
            calls.push(async move {
                (
                    indexes,
                    list_offsets(self.client, &places, timestamp, self.is_committed).await,
                )
            });
        }
        while let Some((indexes, offsets)) = calls.next().await {
            for (index, offset) in indexes.into_iter().zip(offsets) {
                results.push(offset.map(|it| found.extend([(index, it)])));
            }
        }
        worst(results)
    }
}

/// Asks each leader once, and returns one result for each place.
pub async fn list_offsets(
    client: &impl Client,
    places: &[Place<'_>],
    timestamp: i64,
    is_committed: bool,
) -> Vec<Result<Offset>> {
    let mut by_leader = BTreeMap::<i32, BTreeMap<&str, Vec<_>>>::new();
    for &(topic, index, route) in places {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(index)
            .with_current_leader_epoch(route.epoch)
            .with_timestamp(timestamp);
        by_leader
            .entry(route.broker)
            .or_default()
            .entry(topic)
            .or_default()
            .push(partition);
    }
    let (mut calls, mut found) = (Vec::new(), BTreeMap::new());
    for (leader, topics) in by_leader {
        let topics = topics.into_iter().map(|(name, all)| {
            ListOffsetsTopic::default()
                .with_name(string(name).into())
                .with_partitions(all)
        });
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(is_committed.into())
            .with_topics(topics.collect());
        calls.push(async move { (leader, client.send(To::Broker(leader), &request).await) });
    }
    let responses = BTreeMap::from_iter(join_all(calls).await);
    for topic in responses.values().flatten().flat_map(|it| &it.topics) {
        found.extend(
            topic
                .partitions
                .iter()
                .map(|it| ((topic.name.as_str(), it.partition_index), it)),
        );
    }
    let each = places.iter().map(|&(topic, index, route)| {
        let title = format!("partition {topic}-{index}");
        match (responses.get(&route.broker), found.get(&(topic, index))) {
            (Some(Err(Error::NoLeader(_))), _) => Err(Error::NoLeader(title)),
            (Some(Err(error)), _) => Err(error.clone()),
            (_, Some(it)) => check(&title, it.error_code, None).map(|()| it.offset),
            (_, None) => Err(incomplete()),
        }
    });
    each.collect()
}

/// A partition in a fetch: its topic's name and id, its index, its leader's epoch, and the offset.
/// The id may be zero, and the epoch -1.
pub type Wanted<'a> = (&'a str, TopicId, i32, LeaderEpoch, Offset);

/// The limits of a fetch.
#[derive(Debug)]
pub struct Fetch {
    /// How long the leader waits for a record.
    pub wait_ms: i32,
    /// The most bytes of one partition, and of all.
    pub max_bytes: (i32, i32),
    /// Whether a partition ends at its first open transaction.
    pub is_committed: bool,
}

impl Fetch {
    /// Fetches once from one leader. The response has either the topics' names or their ids.
    pub async fn send(
        self,
        client: &impl Client,
        leader: i32,
        mut wanted: Vec<Wanted<'_>>,
    ) -> Result<FetchResponse> {
        // The first partitions can fill the response, so they take turns.
        let first = strandline_env::random::<u32>() as usize % wanted.len().max(1);
        wanted.rotate_left(first);
        let topics = wanted.chunk_by(|a, b| a.0 == b.0).map(|same| {
            let partitions = same.iter().map(|&(_, _, index, epoch, offset)| {
                FetchPartition::default()
                    .with_partition(index)
                    .with_current_leader_epoch(epoch)
                    .with_fetch_offset(offset)
                    .with_partition_max_bytes(self.max_bytes.0)
            });
            FetchTopic::default()
                .with_topic(string(same[0].0).into())
                .with_topic_id(same[0].1.0)
                .with_partitions(partitions.collect())
        });
        let request = FetchRequest::default()
            .with_max_wait_ms(self.wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(self.max_bytes.1)
            .with_isolation_level(self.is_committed.into())
            .with_topics(topics.collect());
        let terms = Terms {
            timeout: Some(FETCH_TIMEOUT),
            has_topic_ids: wanted.iter().all(|it| !it.1.is_zero()),
        };
        let response = client.call(To::Broker(leader), &request, terms).await?;
        check(&format!("broker {leader}"), response.error_code, None).map(|()| response)
    }
}
