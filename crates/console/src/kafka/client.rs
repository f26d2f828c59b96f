//! Routes a request with this broker's metadata, and has a broker execute it.
//!
//! **Retries**: a request is repeated here only if it has not run.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_calls::Refusal;
use strandline_client::{Error, Message, RequestMode, Result, To, versions};
use strandline_coordinator::partition_for_key;
use strandline_env::Clock;
use strandline_metadata::features::require_share_groups;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, METADATA_VERSION};
use strandline_wire::{Api, decode_response, encode_request};

use crate::backend::{Caller, Node};

/// The client id of the console's requests, for quotas and metrics.
pub const CLIENT_ID: &str = "strandline-console";
/// A request waits out a shorter pause of its quota.
pub(crate) const MAX_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) node: Node,
    pub(crate) caller: Caller,
}

impl strandline_client::Client for Client {
    /// This outlasts the failover of a broker that has vanished.
    const RETRY_TIME: Duration = Duration::from_secs(20);

    fn clock(&self) -> &Clock {
        &self.node.host.clock
    }

    async fn call<R: Message>(
        &self,
        to: To<'_>,
        request: &R,
        mode: RequestMode,
    ) -> Result<R::Response> {
        let (api, range) = versions::usable(R::KEY, mode)?;
        let metadata = &self.node.metadata;
        if api.api == Api::ShareGroupDescribe && require_share_groups(&metadata.image()).is_err() {
            return Err(Error::Unsupported(api.name));
        }
        let frame = encode_request(*range.end(), 0, CLIENT_ID, request);
        let frame = frame.map_err(|error| Error::Refused(error.to_string()))?;
        let response = Box::pin(self.execute(self.find(to)?, frame.slice(4..))).await?;
        decode_response::<R>(*range.end(), response)
            .map_err(|error| Error::MaybeDone(error.to_string()))
    }

    async fn leaders(&self, name: &str) -> Result<Arc<[i32]>> {
        let image = self.node.metadata.image();
        let topic = image.topics().by_name(name);
        let topic = topic.ok_or_else(|| Error::Missing(format!("topic {name}")))?;
        let each = topic.partitions().iter();
        Ok(each
            .map(|partition| partition.leader.map_or(-1, |id| id.0))
            .collect())
    }

    async fn broker_ids(&self) -> Result<Vec<i32>> {
        let alive = self.node.metadata.image().cluster().alive_ids();
        Ok(alive.into_iter().map(|id| id.0).collect())
    }

    async fn metadata_level(&self, _: To<'_>) -> Result<i16> {
        let image = self.node.metadata.image();
        Ok(image.features().level(METADATA_VERSION))
    }
}

impl Client {
    pub(crate) fn find(&self, to: To<'_>) -> Result<BrokerId> {
        match to {
            To::Any | To::Controller => Ok(self.node.id),
            To::Broker(..0) => Err(Error::NoLeader("a partition".to_owned())),
            To::Broker(id) => Ok(BrokerId(id)),
            To::Coordinator(name) => {
                let title = format!("group {name}");
                let image = self.node.metadata.image();
                let topic = image.topics().by_name(CONSUMER_OFFSETS_TOPIC);
                let topic = topic.ok_or_else(|| Error::Missing(title.clone()))?;
                let index = partition_for_key(name, topic.partitions().len() as i32);
                let leader = topic
                    .partition(index)
                    .and_then(|partition| partition.leader);
                leader.ok_or_else(|| Error::Unavailable(format!("{title} has no coordinator")))
            }
        }
    }

    async fn execute(&self, broker: BrokerId, frame: Bytes) -> Result<Bytes> {
        let Self { node, caller } = self;
        let mut paused = Duration::ZERO;
        loop {
            let pause = match node.backend.execute(broker, caller, frame.clone()).await {
                Ok(response) => return Ok(response),
                Err(Refusal::Throttled(ms)) => Duration::from_millis(ms),
                Err(refusal) => return Err(Error::MaybeDone(refusal.to_string())),
            };
            if paused + pause > MAX_PAUSE {
                return Err(Error::Throttled(pause));
            }
            // The broker rounds the pause down.
            let pause = pause + Duration::from_millis(1);
            paused += pause;
            node.host.clock.sleep(pause).await;
        }
    }
}
