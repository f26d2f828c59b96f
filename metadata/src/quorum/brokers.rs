//! Fences dead brokers so that clients stop using them. Rules: R-16.
//!
//! The controller fences a broker immediately if its process has exited: its connections close and
//! the operating system refuses new connections. An unresponsive broker is fenced after
//! `broker.session.timeout.ms`. A new controller probes every broker, because it has not seen
//! earlier disconnects.
//!
//! The fault may be the controller's own. It therefore fences only while it has a majority, and steps
//! down if most voters cannot call it.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::{join, join_all};
use strandline_peer::Reachability;
use strandline_types::{BrokerId, VoterAddress};

use crate::image::BrokerImage;
use crate::quorum::Quorum;
use crate::quorum::sessions::{CHECK_INTERVAL, is_isolation};
use crate::raft::Leadership;
use crate::record::Listener;
use crate::requests::{FenceBroker, Request};

/// How long a broker may take to accept a connection.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);

/// Interval between probes of a broker that may have exited. Probing stops at its next heartbeat.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// A voter pings its controller several times within this time. It exceeds the controller's lease.
const VOTER_SILENCE: Duration = Duration::from_millis(2500);

impl Quorum {
    /// Fences dead brokers whenever this node is the controller. Runs until cancelled.
    pub(crate) async fn watch_brokers(self: Arc<Self>, own: BrokerId, timeout: Duration) {
        loop {
            let leadership = self.node.leadership();
            if matches!(leadership, Leadership::Here(_)) {
                let watched = self.fence_dead_brokers(own, timeout);
                tokio::select! {
                    () = watched => {}
                    () = self.node.leadership_changed(&leadership) => {}
                }
            } else {
                self.node.leadership_changed(&leadership).await;
            }
        }
    }

    /// Fences brokers whose process has exited or whose session has expired. Runs until cancelled.
    async fn fence_dead_brokers(self: &Arc<Self>, own: BrokerId, timeout: Duration) {
        let clock = &self.peers.clock;
        let since = clock.instant();
        self.sessions.begin_term(self.predecessor(), since, timeout);
        let others = || {
            let image = self.node.image();
            let unfenced = image.cluster().unfenced_brokers();
            let others = unfenced.filter(|broker| broker.id != own);
            others.cloned().collect::<Vec<_>>()
        };
        let ended = async {
            let mut suspects = others()
                .into_iter()
                .map(|broker| (broker.id, since))
                .collect::<HashMap<_, _>>();
            loop {
                let brokers = others().into_iter();
                let brokers = brokers.filter(|broker| suspects.contains_key(&broker.id));
                self.fence_exited(brokers.collect()).await;
                // Keep probing: an exiting process may close its connections shortly before its
                // listeners.
                suspects.retain(|id, lost| !self.sessions.was_heard_after(*id, *lost));
                let disconnected = self.sessions.on_disconnect.notified();
                if suspects.is_empty() {
                    disconnected.await;
                } else {
                    let _ = clock.timeout(PROBE_INTERVAL, disconnected).await;
                }
                let lost = std::mem::take(&mut *self.sessions.disconnected.lock());
                suspects.extend(lost.into_iter().map(|id| (id, clock.instant())));
            }
        };
        join(ended, self.fence_silent(own, since, timeout)).await;
    }

    /// Fences brokers whose session has expired in the term that began at `since`. Runs until cancelled.
    async fn fence_silent(self: &Arc<Self>, own: BrokerId, since: Instant, timeout: Duration) {
        let clock = &self.peers.clock;
        let mut confirmed = since;
        let mut steady_since = since;
        loop {
            clock.tick(timeout.min(CHECK_INTERVAL)).await;
            if self.node.confirm_leadership(None).await.is_err() {
                continue;
            }
            let previous = std::mem::replace(&mut confirmed, clock.instant());
            if is_isolation(&(previous..confirmed)) {
                steady_since = confirmed;
            }
            let image = self.node.image();
            // Until its own broker registers, this node's registration is that of an earlier process.
            let is_watched = |id| id != own || !self.sessions.has_contact(own);
            for broker in image
                .cluster()
                .brokers()
                .filter(|broker| is_watched(broker.id))
            {
                self.sessions.extend(broker.id, since, previous..confirmed);
                if self.sessions.has_queued_heartbeat(broker.id) {
                    continue;
                }
                let heard = self.sessions.last_heard(broker.id, since);
                let overdue = heard + timeout / 2;
                if confirmed <= overdue {
                    continue;
                }
                let reached = self.last_reached(own, since).unwrap_or(confirmed);
                if reached.max(steady_since) + VOTER_SILENCE < confirmed {
                    tracing::warn!(
                        "most voters cannot connect to this controller: another voter takes over; check the firewall and the name service"
                    );
                    self.node.hand_over().await;
                    steady_since = clock.instant();
                } else if !broker.fenced && confirmed > heard + timeout && reached > overdue {
                    self.fence(broker, "no heartbeat within broker.session.timeout.ms")
                        .await;
                }
            }
        }
    }

    /// Returns the time after which a majority of the voters has not called this node. Returns `None`
    /// if the other voters form no majority.
    fn last_reached(&self, own: BrokerId, since: Instant) -> Option<Instant> {
        let mut voters = self.node.voters();
        voters.retain(|voter| voter.votes);
        let addresses = voters
            .iter()
            .filter_map(|voter| voter.address.parse::<VoterAddress>().ok());
        let others = addresses.filter(|voter| voter.node_id != own);
        let mut calls: Vec<_> = others
            .map(|voter| self.sessions.last_call(voter.node_id, since))
            .collect();
        calls.sort_unstable();
        calls.get(voters.len() / 2).copied()
    }

    /// Returns the previous controller and the time of its last message.
    fn predecessor(&self) -> Option<(BrokerId, Instant)> {
        let (raft_id, heard) = self.node.last_leader()?;
        let voters = self.node.voters();
        let voter = voters.iter().find(|voter| voter.raft_id == raft_id)?;
        let address: VoterAddress = voter.address.parse().ok()?;
        Some((address.node_id, heard))
    }

    /// Probes the brokers and fences each broker whose process has exited.
    async fn fence_exited(self: &Arc<Self>, brokers: Vec<Arc<BrokerImage>>) {
        join_all(brokers.iter().map(async |broker| {
            // A firewall that cuts this node off may refuse connections too, and may open at any time.
            if self.has_exited(broker).await
                && self
                    .node
                    .confirm_leadership(Some(Duration::ZERO))
                    .await
                    .is_ok()
                && self.has_exited(broker).await
            {
                self.fence(broker, "its process has ended").await;
            }
        }))
        .await;
    }

    /// Returns `true` if at least one of the broker's listeners refuses connections and none
    /// accepts them.
    ///
    /// A listener for external clients may be unreachable from this node. If any listener is
    /// unreachable, a second probe must confirm the result.
    async fn has_exited(&self, broker: &BrokerImage) -> bool {
        let listeners = listeners_to_probe(&broker.listeners);
        for _ in 0..2 {
            let probed = listeners.iter().map(async |listener| {
                let address = if listener.host.contains(':') {
                    format!("[{}]:{}", listener.host, listener.port)
                } else {
                    format!("{}:{}", listener.host, listener.port)
                };
                self.peers.client(&address).probe(PROBE_TIMEOUT).await
            });
            let results = join_all(probed).await;
            let count = |what| results.iter().filter(|response| **response == what).count();
            if count(Reachability::Refused) == 0 || count(Reachability::Listening) > 0 {
                return false;
            }
            if count(Reachability::Silent) == 0 {
                return true;
            }
        }
        true
    }

    async fn fence(self: &Arc<Self>, broker: &BrokerImage, reason: &str) {
        let request = FenceBroker {
            id: broker.id,
            epoch: broker.epoch,
        };
        let decided = self.decide(request.into_any()).await;
        match decided.map(|response| response.result) {
            Ok(Ok(_)) => tracing::warn!(broker = broker.id.0, reason, "fenced a broker"),
            // The broker registered again, or another node is the controller now.
            Ok(Err(error)) | Err(error) => {
                tracing::debug!(broker = broker.id.0, %error, "did not fence a broker");
            }
        }
    }
}

/// Returns the non-loopback listeners, because a loopback probe would reach the controller's own
/// machine. Returns all listeners if they are all on loopback.
fn listeners_to_probe(listeners: &[Listener]) -> Vec<&Listener> {
    let is_loopback = |listener: &&Listener| {
        let address = listener.host.parse::<IpAddr>();
        listener.host == "localhost" || address.is_ok_and(|address| address.is_loopback())
    };
    let (near, far): (Vec<_>, Vec<_>) = listeners.iter().partition(is_loopback);
    if far.is_empty() { near } else { far }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strandline_types::SecurityProtocol;

    #[test]
    fn loopback_listeners_are_probed_only_if_there_are_no_others() {
        let listeners = |hosts: &[&str]| -> Vec<Listener> {
            let listener = |host: &&str| Listener {
                name: (*host).to_owned(),
                host: (*host).to_owned(),
                port: 9092,
                security_protocol: SecurityProtocol::Plaintext,
            };
            hosts.iter().map(listener).collect()
        };
        for (hosts, probed) in [
            (
                &["localhost", "broker-1", "10.0.0.1"][..],
                &["broker-1", "10.0.0.1"][..],
            ),
            (&["127.0.0.1", "::1"], &["127.0.0.1", "::1"]),
        ] {
            let listeners = listeners(hosts);
            let found: Vec<_> = listeners_to_probe(&listeners)
                .iter()
                .map(|l| l.host.as_str())
                .collect();
            assert_eq!(found, probed);
        }
    }
}
