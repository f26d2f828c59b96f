//! One fetch from one broker of the source.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use strandline_client::partitions::{EARLIEST, LATEST, Route, fetch};
use strandline_hosting::Appender;
use strandline_types::{LeaderEpoch, Offset, TopicId};
use strandline_wire::messages::FetchResponse;

use crate::backend::Node;
use crate::copy::pace::Pace;
use crate::copy::partition::{PartitionCopy, Stage};
use crate::copy::rules::Fault;
use crate::source::connections::{Source, explain};
use crate::source::topics;

const IDLE_WAIT: Duration = Duration::from_millis(250);
/// Each request lists all its partitions, so small responses must not follow each other at once.
const SMALL_PAUSE: Duration = Duration::from_millis(10);
const SMALL_BYTES: u64 = 64 << 10;

pub(super) struct Fetch<'a> {
    pub(super) node: &'a Node,
    pub(super) source: &'a Source,
    pub(super) pace: &'a Mutex<Pace>,
    pub(super) bytes: &'a Counter,
    pub(super) broker: i32,
    pub(super) max_bytes: u64,
    pub(super) copies: Vec<(Arc<PartitionCopy>, Route)>,
}

/// A partition in a request, with its topic's id at the source, the leader's epoch and the offset.
type Wanted<'a> = (&'a PartitionCopy, TopicId, LeaderEpoch, Offset);

impl Fetch<'_> {
    pub(super) async fn run(&self) {
        let clock = &self.node.host.clock;
        self.check_bounds().await;
        let pause = self.pace.lock().pause(clock.monotonic());
        if !pause.is_zero() {
            return clock.sleep(pause.min(IDLE_WAIT)).await;
        }
        let wanted = self.ready().await;
        if wanted.is_empty() {
            return clock.sleep(SMALL_PAUSE).await;
        }
        match self.send(&wanted).await {
            Ok(response) => self.take(&wanted, response).await,
            Err(why) => wanted
                .iter()
                .for_each(|it| it.0.state.lock().fail(why.clone().into())),
        }
    }

    async fn check_bounds(&self) {
        let new = Vec::from_iter(
            self.copies
                .iter()
                .filter(|it| it.0.state.lock().stage == Stage::Bounds),
        );
        let places = Vec::from_iter(new.iter().map(|(it, route)| {
            (
                it.partition.id.topic.as_str(),
                it.partition.id.partition,
                *route,
            )
        }));
        let (starts, ends) = tokio::join!(
            topics::offsets(self.source, &places, EARLIEST),
            topics::offsets(self.source, &places, LATEST)
        );
        for ((copy, _), (start, end)) in new.into_iter().zip(starts.into_iter().zip(ends)) {
            let bounds = start.and_then(|start| Ok(start..end?));
            note(
                copy,
                bounds
                    .map_err(Fault::from)
                    .and_then(|it| copy.take_bounds(it)),
            );
        }
    }

    async fn ready(&self) -> Vec<Wanted<'_>> {
        let (clock, mut wanted) = (&self.node.host.clock, Vec::new());
        let deadline = clock.after(IDLE_WAIT);
        for (copy, route) in &self.copies {
            let (partition, must_commit) = (&copy.partition, copy.state.lock().must_commit);
            if partition.log.high_watermark() < must_commit {
                let _ = clock
                    .timeout_at(
                        deadline,
                        Appender::of(partition).wait_until_committed(must_commit),
                    )
                    .await;
            }
            note(copy, copy.trim(self.node).await);
            let stage = copy.state.lock().stage;
            if let Some(import) = copy
                .import(self.node)
                .filter(|_| stage != Stage::Bounds && partition.log.high_watermark() >= must_commit)
            {
                let offset = copy.next() - i64::from(stage == Stage::LastBatch);
                wanted.push((&**copy, import.source_id, route.epoch, offset));
            }
        }
        wanted
    }

    async fn send(&self, wanted: &[Wanted<'_>]) -> Result<FetchResponse, String> {
        let max_bytes = self.pace.lock().fetch_bytes(self.max_bytes) as i32;
        let limits = (IDLE_WAIT.as_millis() as i32, max_bytes, max_bytes);
        let each = wanted.iter().map(|&(copy, source_id, epoch, offset)| {
            let id = &copy.partition.id;
            (id.topic.as_str(), source_id, id.partition, epoch, offset)
        });
        let router = &self.source.router;
        let response = fetch(router, self.broker, each.collect(), limits, false).await;
        response.map_err(|it| explain(it, "READ"))
    }

    async fn take(&self, wanted: &[Wanted<'_>], response: FetchResponse) {
        let clock = &self.node.host.clock;
        let (mut bytes, mut is_idle, mut jobs) = (0, response.throttle_time_ms == 0, Vec::new());
        let (mut names, mut copies) = (BTreeMap::new(), HashMap::new());
        for (copy, id, ..) in wanted {
            names.insert(*id, &copy.partition.id.topic);
            copies
                .entry(copy.partition.id.topic.as_str())
                .or_insert_with(HashMap::new)
                .insert(copy.partition.id.partition, *copy);
        }
        for topic in response.responses {
            let name = names
                .get(&TopicId(topic.topic_id))
                .filter(|_| topic.topic.is_empty())
                .map_or(topic.topic.as_str(), |it| it.as_str());
            for data in topic.partitions {
                bytes += data.records.as_ref().map_or(0, |it| it.len() as u64);
                is_idle &= bytes == 0 && data.error_code == 0;
                jobs.extend(
                    copies
                        .get_mut(name)
                        .and_then(|it| it.remove(&data.partition_index))
                        .map(|copy| (copy, data)),
                );
            }
        }
        self.pace.lock().charge(bytes, clock.monotonic());
        self.bytes.inc_by(bytes);
        let mut takes = Vec::new();
        for (copy, data) in jobs {
            takes.push(
                async move { note(copy, Box::pin(copy.take(self.node, data, is_idle)).await) },
            );
        }
        join_all(takes).await;
        if bytes < SMALL_BYTES {
            clock
                .sleep(SMALL_PAUSE.max(Duration::from_millis(
                    response.throttle_time_ms.clamp(0, 30_000) as u64,
                )))
                .await;
        }
    }
}

fn note(copy: &PartitionCopy, result: Result<(), Fault>) {
    if let Err(fault) = result {
        copy.state.lock().fail(fault);
    }
}
