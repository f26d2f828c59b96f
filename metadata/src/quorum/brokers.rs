//! Tracks broker sessions and fences dead brokers so that clients stop using them. Rules: R-16.
//!
//! The controller fences a broker immediately if its process has exited: its connections close and
//! the operating system refuses new connections. An unresponsive broker is fenced after
//! `broker.session.timeout.ms`. A new controller probes every broker, because it has not seen
//! earlier disconnects.

use std::any::Any;
use std::collections::HashMap;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::{join, join_all};
use parking_lot::Mutex;
use strandline_peer::Reachability;
use strandline_types::{BrokerId, VoterAddress};
use tokio::sync::Notify;

use crate::controller::cluster::BrokerRegistration;
use crate::controller::partitions::ReplicaEnd;
use crate::image::{BrokerImage, Image};
use crate::quorum::Quorum;
use crate::raft::Leadership;
use crate::record::Listener;
use crate::requests::{FenceBroker, Heartbeat, ReportLogEnds};

/// How long a broker may take to accept a connection.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);

/// Interval between probes of a broker that may have exited. Probing stops at its next heartbeat.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Interval between checks for expired sessions.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A broker's latest heartbeat or registration.
#[derive(Debug, Clone, Copy)]
struct LastContact {
    at: Instant,
    /// Whether the broker has stayed connected since then.
    is_connected: bool,
}

/// The controller's in-memory state about brokers. It is not replicated, so a new controller starts
/// without it.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    contacts: Mutex<HashMap<BrokerId, LastContact>>,
    /// The previous controller and the time of its last message. That node's broker session timeout
    /// runs from this time and not from the election.
    predecessor: Mutex<Option<(BrokerId, Instant)>>,
    /// Nodes whose last connection ended.
    disconnected: Mutex<Vec<BrokerId>>,
    on_disconnect: Notify,
    /// The new start time of each session timeout that [`Sessions::extend`] has postponed.
    extended: Mutex<HashMap<BrokerId, Instant>>,
    /// Each broker's epoch and the log ends that it reported for leaderless partitions.
    ends: Mutex<HashMap<BrokerId, (i64, Vec<ReplicaEnd>)>>,
}

impl Sessions {
    /// Records a heartbeat or registration as contact with the broker. For a [`ReportLogEnds`]
    /// request, stores the log ends and attaches the log ends of all brokers to the request.
    pub(crate) fn observe_request(&self, request: &mut dyn Any, image: &Image, now: Instant) {
        if let Some(Heartbeat { id, epoch }) = request.downcast_ref() {
            match image.cluster().broker(*id) {
                Some(broker) if broker.epoch > *epoch => tracing::info!(
                    broker = id.0,
                    epoch,
                    current = broker.epoch,
                    "rejected a heartbeat from an old broker process: a newer process has registered with the same node.id"
                ),
                _ => self.record_contact(*id, now),
            }
        }
        if let Some(BrokerRegistration { broker_id, .. }) = request.downcast_ref() {
            self.record_contact(*broker_id, now);
        }
        if let Some(report) = request.downcast_mut::<ReportLogEnds>() {
            let mut ends = self.ends.lock();
            ends.insert(report.id, (report.epoch, report.ends.clone()));
            let all = ends.iter();
            let all = all
                .flat_map(|(id, (epoch, ends))| ends.iter().map(|end| (*id, *epoch, end.clone())));
            report.known = all.collect();
        }
    }

    /// Records a heartbeat or registration.
    fn record_contact(&self, id: BrokerId, now: Instant) {
        let heard = LastContact {
            at: now,
            is_connected: true,
        };
        self.contacts.lock().insert(id, heard);
    }

    pub(super) fn was_heard_after(&self, id: BrokerId, moment: Instant) -> bool {
        let heard = self.contacts.lock().get(&id).copied();
        heard.is_some_and(|heard| heard.at > moment)
    }

    /// Returns whether the broker has stayed connected since its last contact, or `None` if there
    /// was no contact.
    pub(super) fn is_connected(&self, id: BrokerId) -> Option<bool> {
        let heard = self.contacts.lock().get(&id).copied();
        heard.map(|heard| heard.is_connected)
    }

    /// Records that a node's last connection ended.
    ///
    /// If another node with the same id is still connected, the session stays connected, because
    /// that node may be the sender of the heartbeats.
    pub(crate) fn record_disconnect(&self, id: BrokerId, has_duplicate_id: bool) {
        if let Some(heard) = self.contacts.lock().get_mut(&id) {
            heard.is_connected &= has_duplicate_id;
        }
        let mut lost = self.disconnected.lock();
        if !lost.contains(&id) {
            lost.push(id);
        }
        self.on_disconnect.notify_one();
    }

    /// Returns the time from which a broker's session timeout runs: its last contact or the
    /// election time `since`, whichever is later. The previous controller's timeout may start
    /// before `since`.
    fn last_heard(&self, id: BrokerId, since: Instant) -> Instant {
        let heard = self.contacts.lock().get(&id).map(|heard| heard.at);
        let began = match *self.predecessor.lock() {
            Some((predecessor, heard)) if predecessor == id => heard.min(since),
            _ => since,
        };
        let latest = heard.max(self.extended.lock().get(&id).copied());
        latest.unwrap_or(began).max(began)
    }

    /// Postpones a broker's session timeout if the controller itself was frozen or cut off, and so
    /// could not receive heartbeats.
    ///
    /// `gap` is the time between two confirmations of the controller's leadership. At most two
    /// check intervals of it count towards the timeout. Some time always counts, so that even a
    /// slow controller eventually fences dead brokers.
    fn extend(&self, id: BrokerId, since: Instant, gap: Range<Instant>) {
        if let Some(excess) = (gap.end - gap.start).checked_sub(2 * CHECK_INTERVAL) {
            let start = gap.end.min(self.last_heard(id, since) + excess);
            self.extended.lock().insert(id, start);
        }
    }
}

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
        *self.sessions.predecessor.lock() = self.predecessor();
        let others = || {
            let image = self.node.image();
            let unfenced = image.cluster().unfenced_brokers();
            let others = unfenced.filter(|broker| broker.id != own);
            others.cloned().collect::<Vec<_>>()
        };
        let silent = async {
            let mut confirmed = since;
            loop {
                clock.sleep(timeout.min(CHECK_INTERVAL)).await;
                if self.node.confirm_leadership().await.is_err() {
                    continue;
                }
                let previous = std::mem::replace(&mut confirmed, clock.instant());
                for broker in others() {
                    self.sessions.extend(broker.id, since, previous..confirmed);
                    if confirmed > self.sessions.last_heard(broker.id, since) + timeout {
                        self.fence(&broker, "no heartbeat within broker.session.timeout.ms")
                            .await;
                    }
                }
            }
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
                let again = if suspects.is_empty() {
                    CHECK_INTERVAL
                } else {
                    PROBE_INTERVAL
                };
                let _ = clock
                    .timeout(again, self.sessions.on_disconnect.notified())
                    .await;
                let lost = std::mem::take(&mut *self.sessions.disconnected.lock());
                suspects.extend(lost.into_iter().map(|id| (id, clock.instant())));
            }
        };
        join(ended, silent).await;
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
            if self.has_exited(broker).await {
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
        match self.decide(request).await.map(|response| response.result) {
            Ok(Ok(())) => tracing::warn!(broker = broker.id.0, reason, "fenced a broker"),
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
    use crate::record::SecurityProtocol;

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

    #[test]
    fn session_timeout_runs_from_the_election_or_the_last_heartbeat() {
        let (sessions, id) = (Sessions::default(), BrokerId(1));
        let (clock, control) = strandline_env::Clock::manual(0);
        let began = clock.instant();
        assert_eq!(sessions.last_heard(id, began), began);
        control.advance(Duration::from_secs(1));
        let heard = clock.instant();
        sessions.record_contact(id, heard);
        assert_eq!(sessions.last_heard(id, began), heard);
        control.advance(Duration::from_secs(1));
        let newer = clock.instant();
        assert_eq!(sessions.last_heard(id, newer), newer);
        // The previous controller's session runs from its last message before the election.
        *sessions.predecessor.lock() = Some((id, heard));
        assert_eq!(sessions.last_heard(id, newer), heard);
    }

    #[test]
    fn session_does_not_run_while_the_controller_is_cut_off() {
        let (sessions, id) = (Sessions::default(), BrokerId(1));
        let start = strandline_env::Clock::manual(0).0.instant();
        let at = |seconds| start + Duration::from_secs(seconds);
        *sessions.predecessor.lock() = Some((id, start));
        sessions.extend(id, start, start..start + CHECK_INTERVAL);
        assert_eq!(sessions.last_heard(id, start), start);
        sessions.extend(id, start, at(1)..at(11));
        sessions.extend(id, start, at(11)..at(21));
        assert_eq!(sessions.last_heard(id, start), at(19));
    }
}
