//! A follower's requests that its leaders upload its largest logs and throttle their producers.
//!
//! **Retries**: each check of the disks repeats what is still needed. A late or repeated request causes
//! at most an early upload, or a limit that expires.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use strandline_types::{BrokerId, Offset, TopicId};

use crate::host::Host;
use crate::partition::produce_throttle::Source;
use crate::peers::{Answer, NoAnswer, Question, SpaceRequest};
use crate::tier_state::demand;

type Key = (TopicId, i32);

/// The partitions that each leader cannot upload.
pub(super) type Blocked = HashMap<BrokerId, HashSet<Key>>;

/// What this broker needs from each leader.
#[derive(Debug, Default)]
pub(super) struct Requests {
    by_leader: HashMap<BrokerId, SpaceRequest>,
}

impl Requests {
    pub(super) fn upload(&mut self, leader: BrokerId, partition: Key, end: Offset) {
        self.by_leader
            .entry(leader)
            .or_default()
            .uploads
            .push((partition, end));
    }

    pub(super) fn hold(&mut self, leader: BrokerId, partition: Key, must_stop: bool) {
        let request = self.by_leader.entry(leader).or_default();
        request.holds.push(partition);
        request.stops.extend(must_stop.then_some(partition));
    }

    pub(super) fn limit(&mut self, leader: BrokerId, bytes_per_s: u64) {
        let limit = &mut self.by_leader.entry(leader).or_default().bytes_per_s;
        *limit = Some(bytes_per_s.min(limit.unwrap_or(u64::MAX)));
    }
}

/// The requests in flight, at most one per leader, and the latest answers.
pub(super) struct Leaders<'h> {
    host: &'h Host,
    calls: FuturesUnordered<BoxFuture<'h, (BrokerId, Option<Vec<Key>>)>>,
    called: HashSet<BrokerId>,
    /// The leaders that have got a limit.
    limited: HashSet<BrokerId>,
    blocked: Blocked,
}

impl<'h> Leaders<'h> {
    pub(super) fn new(host: &'h Host) -> Self {
        Self {
            host,
            calls: FuturesUnordered::new(),
            called: HashSet::new(),
            limited: HashSet::new(),
            blocked: Blocked::new(),
        }
    }

    pub(super) fn blocked(&self) -> Blocked {
        self.blocked.clone()
    }

    /// Sends the requests, except to the leaders that have not answered the last one.
    pub(super) fn send(&mut self, requests: Requests) {
        let mut requests = requests.by_leader;
        for id in &self.limited {
            requests.entry(*id).or_default();
        }
        self.blocked.retain(|id, _| requests.contains_key(id));
        for (id, request) in requests {
            if self.called.insert(id) {
                match request.bytes_per_s {
                    Some(_) => self.limited.insert(id),
                    None => self.limited.remove(&id),
                };
                let host = self.host;
                self.calls
                    .push(Box::pin(async move { (id, ask(host, id, request).await) }));
            }
        }
    }

    /// Drives the requests until the next tick of `interval`.
    pub(super) async fn take_answers(&mut self, interval: Duration) {
        let end = self.host.clock.next_tick(interval);
        loop {
            tokio::select! {
                () = self.host.clock.sleep_until(end) => return,
                Some((id, blocked)) = self.calls.next() => {
                    self.called.remove(&id);
                    self.blocked.extend(blocked.map(|partitions| (id, HashSet::from_iter(partitions))));
                }
            }
        }
    }
}

/// Returns the partitions that the leader cannot upload, if it responds.
async fn ask(host: &Host, leader: BrokerId, request: SpaceRequest) -> Option<Vec<Key>> {
    let broker_context = host.replicas.broker_context();
    let all = request.uploads.iter().map(|upload| upload.0).collect();
    let question = Question::Relieve(broker_context.node_id, request);
    match broker_context
        .health
        .peer_brokers
        .get()?
        .ask(leader, question)
        .await
    {
        Ok(Answer::Blocked(blocked)) => Some(blocked),
        Ok(_) => Some(all),
        Err(NoAnswer) => None,
    }
}

/// Serves a follower's request. Returns the partitions that this broker cannot upload.
pub(crate) fn answer(host: &Host, follower: BrokerId, request: SpaceRequest) -> Vec<Key> {
    let produce_throttle = &host.replicas.broker_context().produce_throttle;
    produce_throttle.set(
        Source::Follower(follower),
        request.bytes_per_s,
        host.clock.monotonic(),
    );
    let held = request
        .holds
        .iter()
        .filter_map(|key| host.replicas.by_id(key.0, key.1).ok());
    for partition in held {
        // A follower that is out of sync delays no commit if its disk fills up.
        match request.stops.contains(&partition.identity())
            && partition.others_in_sync().contains(&follower)
        {
            true => demand::stop(&partition),
            false => demand::hold_back(&partition),
        }
    }
    let blocked = request.uploads.into_iter().filter(|((id, index), end)| {
        let led = host.replicas.by_id(*id, *index);
        !led.is_ok_and(|partition| demand::free_below(&partition, *end))
    });
    blocked.map(|upload| upload.0).collect()
}
