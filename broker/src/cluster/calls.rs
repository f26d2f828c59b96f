//! Sends a call to any broker, which may be this one.

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use strandline_calls::{Call, Refusal, unavailable};
use strandline_cut_writer::messages::{self, CutStep, Reply, Request};
use strandline_types::BrokerId;

use crate::broker::Broker;
use crate::cluster::peers::Peers;

/// The timeout of a call that waits for no long work.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of a cut, or of a command of the import.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_secs(3600);

/// A call that a broker can also send to itself.
pub(crate) trait Local: Call + Clone {
    /// Executes the call on this broker.
    async fn run(self, broker: &Broker) -> Result<Self::Reply, Refusal>;
}

impl Broker {
    /// Calls one broker. The timeout does not apply to this one.
    pub(crate) async fn ask<C: Local>(
        &self,
        peers: &Peers,
        id: BrokerId,
        call: C,
        timeout: Duration,
    ) -> Result<C::Reply, Refusal> {
        if id == self.node_id {
            return call.run(self).await;
        }
        peers
            .ask(id, &call, timeout)
            .await
            .map_err(|refusal| match refusal {
                Refusal::Unavailable(why) => unavailable(format_args!("broker {id}: {why}")),
                other => other,
            })
    }

    /// Calls all live brokers.
    pub(crate) async fn ask_all<C: Local>(&self, call: C) -> Vec<Result<C::Reply, Refusal>> {
        let peers = self.peers();
        let ids = self.metadata.image().cluster().alive_ids();
        let ask = |id| self.ask(&peers, id, call.clone(), TIMEOUT);
        join_all(ids.into_iter().map(ask)).await
    }

    /// Calls the broker that takes the cuts.
    pub(crate) async fn ask_cut_coordinator<C: Local>(
        &self,
        call: C,
        timeout: Duration,
    ) -> Result<C::Reply, Refusal> {
        let cut_coordinator = self.metadata.image().cluster().cut_coordinator();
        let id = cut_coordinator.unwrap_or(self.node_id);
        self.ask(&self.peers(), id, call, timeout).await
    }
}

impl messages::Peers for Peers {
    fn send(
        &self,
        broker: BrokerId,
        request: Request,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Reply, Refusal>> {
        Box::pin(async move { self.ask(broker, &CutStep(request), timeout).await })
    }
}
