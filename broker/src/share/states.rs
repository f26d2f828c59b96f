//! Sends requests to the share coordinators of all brokers.
//!
//! **Retries**: a request is repeated for a few seconds while its coordinator is unavailable.

use std::time::Duration;

use futures::future::join_all;
use strandline_env::{Backoff, BackoffOptions, Clock};
use strandline_metadata::Metadata;
use strandline_share::{ShareKey, StateError, StateReply, StateRequest, StateSummary};
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, SHARE_GROUP_STATE_TOPIC};

use crate::cluster::peers::{Bundles, Peers, RequestOrder, Sender};
use crate::coordinators::{ShareCoordinators, coordinator_of};

strandline_calls::calls! {
    /// Executes requests on their coordinators, and returns the replies in order.
    pub(crate) ShareRequests(Vec<Routed>) -> Vec<StateReply>, "share_state";
}

const RETRY_FOR: Duration = Duration::from_secs(4);
const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_millis(5), Duration::from_millis(200));
const CALL_TIMEOUT: Duration = Duration::from_secs(12);
/// One save has at most about 1 MB of JSON.
const MAX_BUNDLE: usize = 64;

/// A request with the partition of its coordinator.
pub(crate) type Routed = (i32, ShareKey, StateRequest);

/// The stored state of all share partitions.
#[derive(Debug)]
pub(crate) struct ShareStates {
    pub(crate) local: ShareCoordinators,
    node_id: BrokerId,
    metadata: Metadata,
    clock: Clock,
    peers: Peers,
    order: RequestOrder,
    bundles: Bundles<Routed, StateReply>,
}

impl ShareStates {
    pub(crate) fn new(
        local: ShareCoordinators,
        node_id: BrokerId,
        metadata: Metadata,
        clock: Clock,
        peers: Peers,
    ) -> Self {
        Self {
            local,
            node_id,
            metadata,
            clock,
            peers,
            order: RequestOrder::default(),
            bundles: Bundles::new(MAX_BUNDLE),
        }
    }

    /// Executes the requests concurrently, and returns their replies in order.
    pub(crate) async fn call(&self, requests: Vec<(ShareKey, StateRequest)>) -> Vec<StateReply> {
        join_all(
            requests
                .iter()
                .map(|(key, request)| self.call_one(key, request)),
        )
        .await
    }

    pub(crate) async fn call_one(&self, key: &ShareKey, request: &StateRequest) -> StateReply {
        let deadline = self.clock.after(RETRY_FOR);
        let mut backoff = Backoff::new(BACKOFF);
        loop {
            let reply = self.attempt(key.clone(), request.clone()).await;
            if reply != Err(StateError::Unavailable) || self.clock.instant() >= deadline {
                return reply;
            }
            self.clock.sleep(backoff.next_delay()).await;
        }
    }

    /// Executes another broker's requests.
    pub(crate) async fn serve(
        &self,
        sender: Option<&Sender>,
        requests: Vec<Routed>,
    ) -> Vec<StateReply> {
        let execute = |(index, key, request)| self.execute(sender, index, key, request);
        join_all(requests.into_iter().map(execute)).await
    }

    /// Executes a request of another broker, or of this one.
    ///
    /// A late deletion or reset would destroy newer state. So the sender must still coordinate the
    /// group, and none of its later requests may have run (SG-24).
    async fn execute(
        &self,
        sender: Option<&Sender>,
        index: i32,
        key: ShareKey,
        request: StateRequest,
    ) -> StateReply {
        let is_action = matches!(
            request,
            StateRequest::Ensure { .. } | StateRequest::Reset { .. } | StateRequest::Delete
        );
        let is_current = |key: &ShareKey| {
            let coordinator = || {
                coordinator_of(
                    &self.metadata.image(),
                    CONSUMER_OFFSETS_TOPIC,
                    &key.group_id,
                )
            };
            sender.is_none_or(|sender| self.order.run(sender, || ()).is_some())
                && (!is_action
                    || coordinator()
                        == Some(sender.map_or(self.node_id, |sender| sender.broker_id)))
        };
        self.local.submit(index, key, request, is_current).await
    }

    async fn attempt(&self, key: ShareKey, request: StateRequest) -> StateReply {
        match self.route(&key) {
            Some((index, Some(leader))) if leader == self.node_id => {
                self.execute(None, index, key, request).await
            }
            Some((index, Some(leader))) => {
                let send = |requests| self.send(leader, requests);
                let reply = self
                    .bundles
                    .submit(leader, (index, key, request), send)
                    .await;
                reply.ok_or(StateError::Unavailable)?
            }
            None if matches!(request, StateRequest::Describe | StateRequest::Delete) => {
                Ok(StateSummary::default())
            }
            None | Some((_, None)) => Err(StateError::Unavailable),
        }
    }

    /// Returns the coordinator's partition and its leader, if the topic exists.
    fn route(&self, key: &ShareKey) -> Option<(i32, Option<BrokerId>)> {
        let image = self.metadata.image();
        let topic = image.topics().by_name(SHARE_GROUP_STATE_TOPIC)?;
        let index = key.state_partition(i32::try_from(topic.partitions().len()).ok()?);
        Some((index, topic.partition(index)?.leader))
    }

    /// Returns no replies if the call fails.
    async fn send(&self, broker: BrokerId, requests: Vec<Routed>) -> Vec<StateReply> {
        let call = ShareRequests(requests);
        let replies = self.peers.ask(broker, &call, CALL_TIMEOUT).await;
        replies.unwrap_or_else(|error| {
            tracing::debug!(%broker, %error, "cannot reach a share coordinator");
            Vec::new()
        })
    }
}
