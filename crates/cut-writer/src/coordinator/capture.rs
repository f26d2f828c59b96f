//! Captures all partitions of the cluster at one consistent moment.
//!
//! **Consistency**: no transaction changes its state while the partitions are captured, and the
//! group offsets are captured before the records. The result is a state that a crash of all brokers
//! could have left.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_metadata::{Image, Metadata};
use strandline_types::BrokerId;

use crate::messages::Peers;
use crate::messages::{self, Reply, Request, Response, Step};
use crate::participant::{MAX_ATTEMPT, MAX_HOLD, Participant, USUAL_HOLD};

const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// The cut coordinator's connections to all brokers.
#[derive(Debug)]
pub(super) struct Brokers {
    pub(super) node_id: BrokerId,
    pub(super) own: Arc<Participant>,
    peers: Box<dyn Peers>,
    pub(super) metadata: Metadata,
    /// How long the last capture has needed its hold, or would have.
    last_hold: Mutex<Duration>,
}

/// One attempt to take a cut.
#[derive(Debug)]
pub(super) struct Attempt<'a> {
    brokers: &'a Brokers,
    id: u64,
    pub(super) members: Vec<BrokerId>,
    hold: Duration,
    is_partial: bool,
}

/// The result of a capture. The brokers keep the offsets.
#[derive(Debug)]
pub(super) struct Capture {
    pub(super) taken_ms: i64,
    /// The metadata, at least as new as all captured records.
    pub(super) image: Arc<Image>,
    /// Whether every partition was captured by its current leader.
    pub(super) is_complete: bool,
    /// Changes when any offset changes.
    pub(super) state: u64,
    /// The brokers that keep logs of deleted topics.
    pub(super) with_tails: Vec<BrokerId>,
}

impl Brokers {
    pub(super) fn new(
        own: &Arc<Participant>,
        metadata: &Metadata,
        peers: impl Peers + 'static,
    ) -> Self {
        Self {
            node_id: own.host.node_id(),
            own: Arc::clone(own),
            peers: Box::new(peers),
            metadata: metadata.clone(),
            last_hold: Mutex::default(),
        }
    }

    pub(super) fn attempt(&self) -> Attempt<'_> {
        let image = self.metadata.image();
        let unfenced = image.cluster().unfenced_brokers();
        let members =
            unfenced.filter(|broker| !broker.health.is_unreachable || broker.id == self.node_id);
        Attempt {
            brokers: self,
            id: strandline_env::random(),
            members: members.map(|broker| broker.id).collect(),
            hold: USUAL_HOLD,
            is_partial: false,
        }
    }
}

impl Attempt<'_> {
    /// With `may_lack_brokers`, the attempt continues without the brokers that do not respond at all.
    pub(super) async fn capture(&mut self, may_lack_brokers: bool) -> Result<Capture, String> {
        let host = &self.brokers.own.host;
        // This step finds an unreachable broker before transactions have to wait for it.
        let began = host.clock.instant();
        let responses = self.on_each(|_| Step::Begin).await;
        if let Some(Err(why)) = responses
            .iter()
            .find(|response| response.is_err() && !may_lack_brokers)
        {
            return Err(why.clone());
        }
        self.is_partial = responses.iter().any(Result::is_err);
        let members = self
            .members
            .iter()
            .zip(responses)
            .filter(|member| member.1.is_ok());
        self.members = members.map(|member| *member.0).collect();
        // A hold lasts for four round trips to the slowest broker.
        let expected = 4 * host.clock.since(began);
        self.hold = (2 * expected.max(*self.brokers.last_hold.lock())).clamp(USUAL_HOLD, MAX_HOLD);
        let taken_ms = host.clock.now_ms();
        let began = host.clock.instant();
        for step in [Step::Hold, Step::Offsets, Step::Records] {
            self.on_all(|_| step.clone()).await?;
        }
        let replies = self.on_all(|_| Step::Release).await;
        self.note_hold(host.clock.since(began));
        let replies = replies?;
        if !host.controller.has_newest_metadata().await {
            return Err("the controller does not respond".to_owned());
        }
        let image = self.brokers.metadata.image();
        let sum = |of: fn(&Reply) -> u64| replies.iter().map(of).fold(0, u64::wrapping_add);
        Ok(Capture {
            taken_ms,
            is_complete: sum(|reply| reply.leaderships) == leaderships(&image),
            state: sum(|reply| reply.state),
            with_tails: self
                .members
                .iter()
                .zip(&replies)
                .filter(|member| member.1.has_tails)
                .map(|member| *member.0)
                .collect(),
            image,
        })
    }

    fn note_hold(&self, took: Duration) {
        let last = std::mem::replace(&mut *self.brokers.last_hold.lock(), took);
        if took.min(last) > USUAL_HOLD && !self.is_partial {
            tracing::info!(
                ?took,
                suppressed = tracing::field::Empty,
                "a slow broker makes transactions wait at each cut"
            );
        }
    }

    /// Executes a step on all brokers, and fails if one of them fails.
    pub(super) async fn on_all(
        &self,
        step: impl FnMut(BrokerId) -> Step,
    ) -> Result<Vec<Reply>, String> {
        self.on_each(step).await.into_iter().collect()
    }

    /// Executes a step on all brokers, and waits for all of them.
    pub(super) async fn on_each(&self, mut step: impl FnMut(BrokerId) -> Step) -> Vec<Response> {
        let calls = self.members.iter().map(|id| self.call(*id, step(*id)));
        let responses = self.members.iter().zip(join_all(calls).await);
        let named =
            responses.map(|(id, response)| response.map_err(|why| format!("broker {id}: {why}")));
        named.collect()
    }

    /// Executes each step on its broker, if that takes part. Returns the replies of those that succeed.
    pub(super) async fn on_some(
        &self,
        steps: impl Iterator<Item = (BrokerId, Step)>,
    ) -> Vec<(BrokerId, Reply)> {
        let steps = steps.filter(|step| self.members.contains(&step.0));
        let calls = steps.map(async |(id, step)| Some((id, self.call(id, step).await.ok()?)));
        join_all(calls).await.into_iter().flatten().collect()
    }

    async fn call(&self, broker: BrokerId, step: Step) -> Response {
        let is_long = matches!(step, Step::Write { .. } | Step::Tails { .. });
        let request = Request {
            attempt: self.id,
            hold_ms: (self.hold > USUAL_HOLD).then_some(self.hold.as_millis() as u64),
            is_partial: self.is_partial,
            step,
        };
        if broker == self.brokers.node_id {
            return self.brokers.own.handle(request).await;
        }
        let timeout = if is_long { MAX_ATTEMPT } else { STEP_TIMEOUT };
        let peers = &self.brokers.peers;
        let reply = peers.send(broker, request, timeout).await;
        reply.map_err(|refusal| refusal.to_string())
    }
}

fn leaderships(image: &Image) -> u64 {
    let all = image.topics().iter().flat_map(|topic| {
        let partitions = (0..).zip(topic.partitions());
        partitions.map(|(index, partition)| {
            messages::leadership(topic.id(), index, partition.leader_epoch)
        })
    });
    all.fold(0, u64::wrapping_add)
}
