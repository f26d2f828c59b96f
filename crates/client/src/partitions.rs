//! Reads offsets and records from the leaders of partitions.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use strandline_calls::form::Fields;
use strandline_calls::search::{SCAN_TAG, SELECTOR_TAG, ScanEnd};
use strandline_calls::skips::{SKIPS_TAG, SkipQuery, Skips};
use strandline_text::position::Position;
use strandline_types::{LeaderEpoch, Offset, TopicId, TopicName};
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_wire::messages::list_offsets_response::ListOffsetsPartitionResponse;
use strandline_wire::messages::{FetchRequest, FetchResponse, ListOffsetsRequest};

use crate::client::{Client, RequestMode, Retry, To, string};
use crate::error::{Error, Result, check, incomplete, worst};
use crate::session::Session;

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

/// An offset for each partition.
pub type Offsets = BTreeMap<i32, Offset>;
/// A topic's name, a partition's index, and its leader.
pub type PartitionRoute<'a> = (&'a str, i32, Route);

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
        let leaders = self.client.leaders(self.topic).await?;
        let mut groups = BTreeMap::<_, Vec<_>>::new();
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

    /// Says where a position is outside a partition. `found` is its result of [`Lookup::resolve`].
    pub async fn remarks(&self, position: Position, found: &Offsets) -> Result<Vec<String>> {
        let starts = match position {
            Position::Time(_) => self.list(EARLIEST).await?,
            _ => Offsets::new(),
        };
        let mut lines = Vec::new();
        let mut warn = |applies: &dyn Fn(&i32, i64) -> bool, place: &str, effect: &str| {
            let indexes = Vec::from_iter(
                found
                    .iter()
                    .filter(|entry| applies(entry.0, *entry.1))
                    .map(|entry| entry.0),
            );
            if !indexes.is_empty() {
                lines.push(format!(
                    "{position} is {place} of topic {} in partitions {indexes:?}{effect}",
                    self.topic
                ));
            }
        };
        match position {
            Position::Offset(wanted) => {
                warn(
                    &|_, at| at < wanted,
                    "after the end",
                    ", so the end applies",
                );
                warn(
                    &|_, at| at > wanted,
                    "before the start",
                    ", whose earlier records are deleted",
                );
            }
            Position::Time(_) => {
                warn(
                    &|index, at| at > 0 && starts.get(index) == Some(&at),
                    "at or before the start",
                    ", whose earlier records are deleted",
                );
            }
            Position::Start | Position::End => {}
        }
        Ok(lines)
    }

    /// Returns an offset within the log for every partition. A time after all records is the end.
    /// Refuses an offset outside a partition if it looks like a time.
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
        for ((index, offset), end) in found.iter_mut().zip(ends.into_values()) {
            position.check_within(*offset..=end).map_err(|why| {
                Error::Code(
                    ErrorCode::InvalidRequest,
                    format!("partition {}-{index}: {why}", self.topic),
                )
            })?;
            match position {
                Position::Offset(wanted) => *offset = wanted.min(end).max(*offset),
                _ if *offset < 0 => *offset = end,
                _ => {}
            }
        }
        Ok(found)
    }

    /// Returns the offsets that a read by time may skip, for each partition with a query. Kafka
    /// ignores the queries, so the read then skips nothing.
    pub async fn skips(
        &self,
        mut queries: BTreeMap<i32, SkipQuery>,
    ) -> Result<BTreeMap<i32, Skips>> {
        queries
            .retain(|_, query| query.times != (i64::MIN..=i64::MAX) && !query.offsets.is_empty());
        let mut found = BTreeMap::new();
        let mut retry = Retry::default();
        while !queries.is_empty()
            && let Err(error) = Box::pin(self.add_skips(&queries, &mut found)).await
        {
            queries.retain(|index, _| !found.contains_key(index));
            retry.after(error, self.client).await?;
        }
        Ok(found)
    }

    async fn add_skips(
        &self,
        queries: &BTreeMap<i32, SkipQuery>,
        found: &mut BTreeMap<i32, Skips>,
    ) -> Result<()> {
        let places = self.places(|index| queries.contains_key(&index)).await?;
        let fields = |index| {
            BTreeMap::from_iter(queries.get(&index).map(|query| (SKIPS_TAG, query.encode())))
        };
        let mut results = Vec::new();
        let accept = |_, response: Result<&ListOffsetsPartitionResponse>| {
            results.push(response.map(|partition| {
                let field = partition.unknown_tagged_fields.get(&SKIPS_TAG);
                let skips = field.map(|field| Skips::decode(field)).unwrap_or_default();
                found.insert(partition.partition_index, skips);
            }));
        };
        ask_leaders(self.client, &places, EARLIEST, false, fields, accept).await;
        worst(results)
    }

    async fn places(&self, is_wanted: impl Fn(i32) -> bool) -> Result<Vec<PartitionRoute<'a>>> {
        let mut places = Vec::new();
        for (broker, mut indexes) in self.by_leader().await? {
            indexes.retain(|index| is_wanted(*index));
            let route = Route { broker, epoch: -1 };
            places.extend(indexes.into_iter().map(|index| (self.topic, index, route)));
        }
        Ok(places)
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
        let places = self.places(|index| !found.contains_key(&index)).await?;
        let mut results = Vec::new();
        let accept = |at: usize, offset: Result<Offset>| {
            results.push(offset.map(|offset| found.extend([(places[at].1, offset)])));
        };
        list_offsets(self.client, &places, timestamp, self.is_committed, accept).await;
        worst(results)
    }
}

/// Asks each leader once. `accept` gets each place's position and its result, as soon as that arrives.
pub async fn list_offsets(
    client: &impl Client,
    places: &[PartitionRoute<'_>],
    timestamp: i64,
    is_committed: bool,
    mut accept: impl FnMut(usize, Result<Offset>),
) {
    let accept = |at, response: Result<&ListOffsetsPartitionResponse>| {
        accept(at, response.map(|partition| partition.offset));
    };
    ask_leaders(
        client,
        places,
        timestamp,
        is_committed,
        |_| BTreeMap::new(),
        accept,
    )
    .await;
}

/// Like [`list_offsets`], with the tagged `fields` for each partition's index.
async fn ask_leaders(
    client: &impl Client,
    places: &[PartitionRoute<'_>],
    timestamp: i64,
    is_committed: bool,
    fields: impl Fn(i32) -> Fields,
    mut accept: impl FnMut(usize, Result<&ListOffsetsPartitionResponse>),
) {
    let mut by_leader = BTreeMap::<_, Vec<_>>::new();
    for (at, &(topic, index, Route { broker, epoch })) in places.iter().enumerate() {
        by_leader
            .entry(broker)
            .or_default()
            .push((topic, index, epoch, at));
    }
    let mut calls = FuturesUnordered::new();
    for (leader, mut asked) in by_leader {
        // A request must not name a topic twice.
        asked.sort_unstable();
        let topics = asked.chunk_by(|a, b| a.0 == b.0).map(|same| {
            let partitions = same.iter().map(|&(_, index, epoch, _)| {
                ListOffsetsPartition::default()
                    .with_partition_index(index)
                    .with_current_leader_epoch(epoch)
                    .with_timestamp(timestamp)
                    .with_unknown_tagged_fields(fields(index))
            });
            ListOffsetsTopic::default()
                .with_name(string(same[0].0).into())
                .with_partitions(partitions.collect())
        });
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(is_committed.into())
            .with_topics(topics.collect());
        calls.push(async move { (asked, client.send(To::Broker(leader), &request).await) });
    }
    while let Some((asked, response)) = calls.next().await {
        let mut found = BTreeMap::new();
        for topic in response.iter().flat_map(|response| &response.topics) {
            let each = topic.partitions.iter();
            found.extend(
                each.map(|partition| ((topic.name.as_str(), partition.partition_index), partition)),
            );
        }
        for (topic, index, _, at) in asked {
            let title = format!("partition {topic}-{index}");
            let result = match (&response, found.get(&(topic, index))) {
                (Err(Error::NoLeader(_)), _) => Err(Error::NoLeader(title)),
                (Err(error), _) => Err(error.clone()),
                (_, Some(partition)) => {
                    check(&title, partition.error_code, None).map(|()| *partition)
                }
                (_, None) => Err(incomplete()),
            };
            accept(at, result);
        }
    }
}

/// A partition in a fetch: its topic's name and id, its index, its leader's epoch, and the offset.
/// The id may be zero, and the epoch -1.
pub type Wanted<'a> = (&'a str, TopicId, i32, LeaderEpoch, Offset);

/// How long a fetch may wait, and how much it may return.
#[derive(Debug, Clone, Copy)]
pub struct FetchLimits {
    /// The longest wait for records.
    pub wait_ms: i32,
    /// The limit for each partition.
    pub partition_bytes: i32,
    /// The limit for the whole response.
    pub max_bytes: i32,
}

/// Fetches once from one leader. The response has either the topics' names or their ids.
pub async fn fetch(
    client: &impl Client,
    leader: i32,
    wanted: Vec<Wanted<'_>>,
    limits: FetchLimits,
    is_committed: bool,
) -> Result<FetchResponse> {
    let request = fetch_request(FetchRequest::default(), wanted, limits)
        .with_isolation_level(is_committed.into());
    send_fetch(client, leader, &request).await
}

/// A fetch that asks the broker to filter.
#[derive(Debug)]
pub struct Search<'a> {
    /// The encoded selector.
    pub selector: Bytes,
    /// The partitions, all of one leader.
    pub partitions: Vec<Scanned<'a>>,
    /// The limits of the response. The broker has its own limit for the bytes that it scans.
    pub limits: FetchLimits,
    /// Whether a partition ends at its first open transaction.
    pub is_committed: bool,
}

/// A partition in a [`Search`].
#[derive(Debug, Clone, Copy)]
pub struct Scanned<'a> {
    /// The partition and its first offset.
    pub wanted: Wanted<'a>,
    /// The offset at which the broker may stop.
    pub end: Offset,
}

/// Like [`fetch`], but the broker may leave out records that the selector excludes. Kafka ignores the selector,
/// so the caller must test each record.
pub async fn search(
    client: &impl Client,
    leader: i32,
    search: Search<'_>,
) -> Result<FetchResponse> {
    let mut ends = HashMap::new();
    for scanned in &search.partitions {
        let (topic, _, index, ..) = scanned.wanted;
        ends.insert((topic, index), ScanEnd(scanned.end));
    }
    let wanted = search.partitions.iter().map(|scanned| scanned.wanted);
    let mut request = fetch_request(FetchRequest::default(), wanted.collect(), search.limits)
        .with_isolation_level(search.is_committed.into())
        .with_unknown_tagged_field(SELECTOR_TAG, search.selector);
    for topic in &mut request.topics {
        for partition in &mut topic.partitions {
            let end = ends.get(&(topic.topic.as_str(), partition.partition));
            let fields = &mut partition.unknown_tagged_fields;
            fields.extend(end.map(|end| (SCAN_TAG, end.encode())));
        }
    }
    send_fetch(client, leader, &request).await
}

async fn send_fetch(
    client: &impl Client,
    leader: i32,
    request: &FetchRequest,
) -> Result<FetchResponse> {
    let has_ids = request.topics.iter().all(|topic| !topic.topic_id.is_nil());
    let mode = if has_ids {
        RequestMode::ById
    } else {
        RequestMode::Plain
    };
    let response = client.call(To::Broker(leader), request, mode).await?;
    check(&format!("broker {leader}"), response.error_code, None).map(|()| response)
}

/// A partition in a session: its topic's name and id, and its index.
pub type SessionKey = (TopicName, TopicId, i32);

/// Like [`fetch`] with `read_uncommitted`, but sends only what has changed since the session's last
/// request. The response leaves out unchanged partitions. Returns `None` if the leader has lost the session.
pub async fn fetch_changes<S: BuildHasher>(
    client: &impl Client,
    leader: i32,
    session: &mut Session<SessionKey, (LeaderEpoch, Offset)>,
    positions: HashMap<SessionKey, (LeaderEpoch, Offset), S>,
    limits: FetchLimits,
) -> Result<Option<FetchResponse>> {
    let is_full = session.begin_request();
    let has_ids = positions.keys().all(|key| !key.1.is_zero());
    let gone = session
        .positions()
        .keys()
        .filter(|key| !positions.contains_key(*key));
    for key in Vec::from_iter(gone.cloned()) {
        session.set(key, None);
    }
    positions
        .into_iter()
        .for_each(|(key, position)| session.set(key, Some(position)));
    let (request, mut changes) = session.take_changes();
    changes.sort_unstable();
    let forgotten =
        changes
            .iter()
            .filter(|change| change.1.is_none())
            .map(|((name, id, index), _)| {
                ForgottenTopic::default()
                    .with_topic(string(name).into())
                    .with_topic_id(id.0)
                    .with_partitions(vec![*index])
            });
    let request = request.with_forgotten_topics_data(forgotten.collect());
    let wanted = changes.iter().filter_map(|((name, id, index), position)| {
        position.map(|(epoch, offset)| (name.as_str(), *id, *index, epoch, offset))
    });
    let request = fetch_request(request, wanted.collect(), limits);
    let mode = if has_ids {
        RequestMode::ById
    } else {
        RequestMode::Plain
    };
    let response = client.call(To::Broker(leader), &request, mode).await;
    let response = response.inspect_err(|_| session.reset())?;
    match session.handle_response(&response) {
        true => Ok(Some(response)),
        false if is_full => {
            check(&format!("broker {leader}"), response.error_code, None).map(|()| None)
        }
        false => Ok(None),
    }
}

fn fetch_request(
    base: FetchRequest,
    mut wanted: Vec<Wanted<'_>>,
    limits: FetchLimits,
) -> FetchRequest {
    // The first partitions can fill the response, so they take turns.
    let first = strandline_env::random::<u32>() as usize % wanted.len().max(1);
    wanted.rotate_left(first);
    let topics = wanted.chunk_by(|a, b| a.0 == b.0).map(|same| {
        let partitions = same.iter().map(|&(_, _, index, epoch, offset)| {
            FetchPartition::default()
                .with_partition(index)
                .with_current_leader_epoch(epoch)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(limits.partition_bytes)
        });
        FetchTopic::default()
            .with_topic(string(same[0].0).into())
            .with_topic_id(same[0].1.0)
            .with_partitions(partitions.collect())
    });
    base.with_max_wait_ms(limits.wait_ms)
        .with_min_bytes(1)
        .with_max_bytes(limits.max_bytes)
        .with_topics(topics.collect())
}
