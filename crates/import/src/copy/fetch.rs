//! One round of fetches from one broker of the source. Rules: I-9.
//!
//! The partitions share a fetch session. Those that repeatedly get none of their records move to a second
//! one with longer waits. There they are also fetched alone, because a slow read of tiered storage can
//! leave a whole response empty.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use strandline_client::partitions::{FetchLimits, SessionKey, fetch_changes};
use strandline_client::session::Session;
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader, has_records, longer_wait};
use strandline_hosting::Appender;
use strandline_types::{LeaderEpoch, Offset, TopicId, millis_or_zero};
use strandline_wire::messages::FetchResponse;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::backend::Node;
use crate::copy::bounds::{self, Routed, place_of};
use crate::copy::pace::Pace;
use crate::copy::partition::Stage;
use crate::copy::rules::Fault;
use crate::source::connections::{Source, explain};

const IDLE_WAIT: Duration = Duration::from_millis(FIRST_WAIT_MS as u64);
/// Small responses must not follow each other at once, because each has its overhead.
const SMALL_PAUSE: Duration = Duration::from_millis(10);
const SMALL_BYTES: u64 = 64 << 10;
pub(super) const MAX_FETCH_BYTES: u64 = 4 << 20;
/// A partition is fetched alone after this many responses without its records.
const STALLS: u32 = 2;
/// A round starts such fetches for this long.
const ALONE_TIME: Duration = Duration::from_secs(2);

/// What the rounds for one broker share.
#[derive(Default)]
pub(super) struct FetchState {
    session: Session<SessionKey, (LeaderEpoch, Offset)>,
    /// How long a fetch waits while the broker has further records.
    wait_ms: i32,
}

pub(super) struct Fetch<'a> {
    pub(super) node: &'a Node,
    pub(super) source: &'a Source,
    pub(super) pace: &'a Mutex<Pace>,
    pub(super) bytes: &'a Counter,
    pub(super) broker: i32,
    pub(super) is_slow: bool,
    pub(super) max_bytes: u64,
    pub(super) copies: Vec<Routed>,
}

/// A partition in a request, with its topic's id at the source and the offset.
type Wanted<'a> = (&'a Routed, TopicId, Offset);

impl Fetch<'_> {
    pub(super) async fn run(&self, line: &mut FetchState) {
        let clock = &self.node.host.clock;
        if let Err(why) = self.find_broker(line).await {
            return self
                .copies
                .iter()
                .for_each(|routed| routed.0.note(Err(why.clone().into())));
        }
        Box::pin(bounds::check(self.node, self.source, &self.copies)).await;
        let pause = self.pace.lock().pause(clock.monotonic());
        if !pause.is_zero() {
            return clock.sleep(pause.min(IDLE_WAIT)).await;
        }
        let wanted = self.ready().await;
        if wanted.is_empty() {
            return clock.sleep(SMALL_PAUSE).await;
        }
        line.wait_ms = line.wait_ms.max(FIRST_WAIT_MS);
        match self.send(&wanted, line).await {
            Ok(Some(response)) => self.take(&wanted, response).await,
            // The next request starts a new session.
            Ok(None) => return clock.sleep(SMALL_PAUSE).await,
            Err(why) => {
                return wanted
                    .iter()
                    .for_each(|wanted| wanted.0.0.note(Err(why.clone().into())));
            }
        }
        let until = clock.after(ALONE_TIME);
        let first = strandline_env::random::<u32>() as usize % wanted.len();
        for entry in wanted[first..].iter().chain(&wanted[..first]) {
            let is_due = entry
                .0
                .0
                .state
                .lock()
                .stall
                .is_due(STALLS, clock.monotonic_ms());
            if is_due && !self.is_slow {
                entry.0.0.state.lock().is_slow = true;
            } else if is_due
                && clock.instant() < until
                && self.pace.lock().pause(clock.monotonic()).is_zero()
            {
                let (routed, _, offset) = *entry;
                let (copy, _) = routed;
                copy.note(Box::pin(self.fetch_alone(routed, offset, line)).await);
            }
        }
    }

    /// The client for slow fetches has its own list of the brokers.
    async fn find_broker(&self, line: &FetchState) -> Result<(), String> {
        let has_failed = |routed: &Routed| routed.0.state.lock().stage == Stage::Bounds;
        if self.is_slow && (line.wait_ms == 0 || self.copies.iter().any(has_failed)) {
            self.source.metadata(Some(&[]), false).await?;
        }
        Ok(())
    }

    async fn ready(&self) -> Vec<Wanted<'_>> {
        let clock = &self.node.host.clock;
        let mut wanted = Vec::new();
        let deadline = clock.after(IDLE_WAIT);
        for routed @ (copy, _) in &self.copies {
            let partition = &copy.partition;
            let must_commit = copy.state.lock().must_commit;
            if partition.log.high_watermark() < must_commit {
                let _ = clock
                    .timeout_at(
                        deadline,
                        Appender::of(partition).wait_until_committed(must_commit),
                    )
                    .await;
            }
            copy.note(copy.trim(self.node).await);
            let stage = copy.state.lock().stage;
            if let Some(import) = copy
                .import(self.node)
                .filter(|_| stage != Stage::Bounds && partition.log.high_watermark() >= must_commit)
            {
                wanted.push((
                    routed,
                    import.source_id,
                    copy.next() - i64::from(stage == Stage::LastBatch),
                ));
            }
        }
        wanted
    }

    fn fetch_bytes(&self) -> i32 {
        self.pace.lock().fetch_bytes(self.max_bytes) as i32
    }

    /// Returns `None` if the broker has lost the session.
    async fn send(
        &self,
        wanted: &[Wanted<'_>],
        line: &mut FetchState,
    ) -> Result<Option<FetchResponse>, String> {
        let has_backlog = wanted
            .iter()
            .any(|(routed, _, offset)| routed.0.state.lock().source_end > *offset);
        let wait_ms = if has_backlog {
            line.wait_ms
        } else {
            FIRST_WAIT_MS
        };
        let positions = wanted.iter().map(|((copy, route), source_id, offset)| {
            let id = &copy.partition.id;
            (
                (id.topic.clone(), *source_id, id.partition),
                (route.epoch, *offset),
            )
        });
        let limits = FetchLimits {
            wait_ms,
            partition_bytes: MAX_FETCH_BYTES as i32,
            max_bytes: self.fetch_bytes(),
        };
        let response = fetch_changes(
            &self.source.router,
            self.broker,
            &mut line.session,
            positions.collect::<HashMap<_, _>>(),
            limits,
        );
        response.await.map_err(|error| explain(error, "READ"))
    }

    async fn take(&self, wanted: &[Wanted<'_>], response: FetchResponse) {
        let names = BTreeMap::from_iter(
            wanted
                .iter()
                .map(|(routed, id, _)| (*id, routed.0.partition.id.topic.as_str())),
        );
        let mut bytes = 0;
        let mut answers = HashMap::new();
        for topic in &response.responses {
            let name = names
                .get(&TopicId(topic.topic_id))
                .filter(|_| topic.topic.is_empty());
            for data in &topic.partitions {
                bytes += data
                    .records
                    .as_ref()
                    .map_or(0, |records| records.len() as u64);
                answers.insert(
                    (
                        name.copied().unwrap_or(topic.topic.as_str()),
                        data.partition_index,
                    ),
                    data,
                );
            }
        }
        self.charge(bytes);
        let has_room = response.throttle_time_ms == 0 && bytes < self.fetch_bytes() as u64 / 2 + 1;
        let mut takes = Vec::new();
        for ((copy, _), _, offset) in wanted {
            let id = &copy.partition.id;
            let mut state = copy.state.lock();
            // A session leaves out a partition that has not changed.
            let unchanged = || PartitionData::default().with_high_watermark(state.source_end);
            let data = answers
                .get(&(id.topic.as_str(), id.partition))
                .map_or_else(unchanged, |answer| (*answer).clone());
            state
                .stall
                .note_response(data.high_watermark > *offset, has_room);
            drop(state);
            takes.push(async move { copy.note(Box::pin(copy.take(self.node, data, false)).await) });
        }
        join_all(takes).await;
        if bytes < SMALL_BYTES {
            let throttled = millis_or_zero(response.throttle_time_ms.min(30_000));
            self.node.host.clock.sleep(SMALL_PAUSE.max(throttled)).await;
        }
    }

    async fn fetch_alone(
        &self,
        routed: &Routed,
        offset: Offset,
        line: &mut FetchState,
    ) -> Result<(), Fault> {
        let (copy, _) = routed;
        let alone = PartitionReader {
            client: &self.source.router,
            place: place_of(routed),
            topic_id: copy.source_id(self.node),
            is_committed: false,
        };
        let reading = |error| explain(error, "READ");
        let data = alone
            .fetch(offset, line.wait_ms, self.fetch_bytes())
            .await
            .map_err(reading)?;
        self.charge(
            data.records
                .as_ref()
                .map_or(0, |records| records.len() as u64),
        );
        let offsets = offset..data.high_watermark;
        let newest_ms = copy.state.lock().expiry.newest_ms;
        if has_records(&data) || offsets.is_empty() {
            return copy.take(self.node, data, false).await;
        }
        let doubt = match copy.is_compacted(self.node) {
            true => alone
                .doubt_gap(offsets.clone(), newest_ms, line.wait_ms)
                .await
                .map_err(reading)?,
            false => Some("the topic is not compacted".to_owned()),
        };
        let Some(doubt) = doubt else {
            return copy.take(self.node, data, true).await;
        };
        let why = format!(
            "the source returns no records for offsets {offset} to {} within {} ms, and that proves no gap, because {doubt}: check its tiered storage",
            offsets.end - 1,
            line.wait_ms
        );
        copy.state.lock().stall.note_silence(
            why,
            line.wait_ms,
            self.node.host.clock.monotonic_ms(),
        );
        line.wait_ms = longer_wait(line.wait_ms);
        Ok(())
    }

    fn charge(&self, bytes: u64) {
        self.pace
            .lock()
            .charge(bytes, self.node.host.clock.monotonic());
        self.bytes.inc_by(bytes);
    }
}
