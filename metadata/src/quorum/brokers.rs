//! The controller fences brokers that are gone, so that clients no longer look for them. Rules: R-16.
//!
//! A process that ended is fenced at once: its connections end, and the operating system refuses a new one. A broker that is
//! merely silent is fenced after `broker.session.timeout.ms`. A new controller dials every broker, as it did not see which
//! connections ended before.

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
const DIAL_TIMEOUT: Duration = Duration::from_millis(250);

/// Until a broker that still accepted connections, and was not heard since, is dialled again.
const DIAL_AGAIN: Duration = Duration::from_millis(50);

/// Time between two looks at the sessions.
const LOOK: Duration = Duration::from_millis(250);

/// The last heartbeat of a broker, or its registration.
#[derive(Debug, Clone, Copy)]
struct Heard {
    at: Instant,
    /// Its connections did not end since.
    is_connected: bool,
}

/// What the controller knows of the brokers besides the metadata. It is not replicated: a new controller begins without it.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    heard: Mutex<HashMap<BrokerId, Heard>>,
    /// The controller before this one, and when it was heard last: the silence that ended its leadership counts.
    predecessor: Mutex<Option<(BrokerId, Instant)>>,
    /// Nodes whose last connection ended.
    lost: Mutex<Vec<BrokerId>>,
    lost_some: Notify,
    /// When the controller last restarted all sessions.
    restarted: Mutex<Option<Instant>>,
    /// Where the logs of partitions end that nobody can lead, as brokers said it with these epochs.
    ends: Mutex<HashMap<BrokerId, (i64, Vec<ReplicaEnd>)>>,
}

impl Sessions {
    /// Notes what a request says beside what it asks for, and adds what is known from others.
    pub(crate) fn note(&self, request: &mut dyn Any, image: &Image, now: Instant) {
        if let Some(Heartbeat { id, epoch }) = request.downcast_ref() {
            match image.cluster().broker(*id) {
                Some(broker) if broker.epoch > *epoch => tracing::info!(
                    broker = id.0,
                    epoch,
                    current = broker.epoch,
                    "refused a heartbeat of an earlier process: another one has registered with the same node.id"
                ),
                _ => self.heard(*id, now),
            }
        }
        if let Some(BrokerRegistration { broker_id, .. }) = request.downcast_ref() {
            self.heard(*broker_id, now);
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

    /// A broker said that it runs.
    fn heard(&self, id: BrokerId, now: Instant) {
        let heard = Heard {
            at: now,
            is_connected: true,
        };
        self.heard.lock().insert(id, heard);
    }

    pub(super) fn was_heard_after(&self, id: BrokerId, moment: Instant) -> bool {
        let heard = self.heard.lock().get(&id).copied();
        heard.is_some_and(|heard| heard.at > moment)
    }

    /// False if the connections of a broker ended after it was heard last. `None` if it was never heard.
    pub(super) fn is_connected(&self, id: BrokerId) -> Option<bool> {
        let heard = self.heard.lock().get(&id).copied();
        heard.map(|heard| heard.is_connected)
    }

    /// All connections of a node ended. If another node with its id is connected, either may have sent the last heartbeat.
    pub(crate) fn lost(&self, id: BrokerId, has_namesake: bool) {
        if let Some(heard) = self.heard.lock().get_mut(&id) {
            heard.is_connected &= has_namesake;
        }
        let mut lost = self.lost.lock();
        if !lost.contains(&id) {
            lost.push(id);
        }
        self.lost_some.notify_one();
    }

    /// When the broker was heard last, counted from `since` at the earliest.
    fn last_heard(&self, id: BrokerId, since: Instant) -> Instant {
        let heard = self.heard.lock().get(&id).map(|heard| heard.at);
        let began = match *self.predecessor.lock() {
            Some((predecessor, heard)) if predecessor == id => heard.min(since),
            _ => since,
        };
        let latest = heard.max(*self.restarted.lock());
        latest.unwrap_or(began).max(began)
    }

    /// Restarts all sessions after a long gap between two confirmations of the leadership.
    ///
    /// The controller was frozen or cut off during such a gap, so healthy brokers look silent.
    fn restart_after_gap(&self, gap: Range<Instant>, timeout: Duration) {
        if gap.end - gap.start > LOOK + timeout / 3 {
            *self.restarted.lock() = Some(gap.end);
        }
    }
}

impl Quorum {
    /// Runs until the node is dropped by its owner: fences brokers while this node is the controller.
    pub(crate) async fn watch_brokers(self: Arc<Self>, own: BrokerId, timeout: Duration) {
        loop {
            let leadership = self.node.leadership();
            if matches!(leadership, Leadership::Here(_)) {
                let watched = self.fence_lost(own, timeout);
                tokio::select! {
                    () = watched => {}
                    () = self.node.leadership_changed(&leadership) => {}
                }
            } else {
                self.node.leadership_changed(&leadership).await;
            }
        }
    }

    /// Fences what is gone, for ever.
    async fn fence_lost(self: &Arc<Self>, own: BrokerId, timeout: Duration) {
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
                clock.sleep(timeout.min(LOOK)).await;
                if self.node.confirm_leadership().await.is_err() {
                    continue;
                }
                let previous = std::mem::replace(&mut confirmed, clock.instant());
                self.sessions
                    .restart_after_gap(previous..confirmed, timeout);
                for broker in others() {
                    if clock.since(self.sessions.last_heard(broker.id, since)) > timeout {
                        self.fence(&broker, "it was not heard for broker.session.timeout.ms")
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
                self.fence_ended(brokers.collect()).await;
                // The connections of a process can end a little before its listeners do.
                suspects.retain(|id, lost| !self.sessions.was_heard_after(*id, *lost));
                let again = if suspects.is_empty() {
                    LOOK
                } else {
                    DIAL_AGAIN
                };
                let _ = clock
                    .timeout(again, self.sessions.lost_some.notified())
                    .await;
                let lost = std::mem::take(&mut *self.sessions.lost.lock());
                suspects.extend(lost.into_iter().map(|id| (id, clock.instant())));
            }
        };
        join(ended, silent).await;
    }

    /// The controller before this one, and when it was heard last.
    fn predecessor(&self) -> Option<(BrokerId, Instant)> {
        let (raft_id, heard) = self.node.last_leader()?;
        let voters = self.node.voters();
        let voter = voters.iter().find(|voter| voter.raft_id == raft_id)?;
        let address: VoterAddress = voter.address.parse().ok()?;
        Some((address.node_id, heard))
    }

    /// Fences those of the brokers whose processes have ended.
    async fn fence_ended(self: &Arc<Self>, brokers: Vec<Arc<BrokerImage>>) {
        join_all(brokers.iter().map(async |broker| {
            if self.has_ended(broker).await {
                self.fence(broker, "its process has ended").await;
            }
        }))
        .await;
    }

    /// True if listeners of a broker refuse connections and none accepts one. Some may be for clients elsewhere, and their address
    /// leads nowhere from here. So if some are silent, the same must be true once more.
    async fn has_ended(&self, broker: &BrokerImage) -> bool {
        let asked = for_others(&broker.listeners);
        for _ in 0..2 {
            let dialled = asked.iter().map(async |listener| {
                let address = if listener.host.contains(':') {
                    format!("[{}]:{}", listener.host, listener.port)
                } else {
                    format!("{}:{}", listener.host, listener.port)
                };
                self.peers.client(&address).probe(DIAL_TIMEOUT).await
            });
            let answers = join_all(dialled).await;
            let are = |what| answers.iter().filter(|answer| **answer == what).count();
            if are(Reachability::Refused) == 0 || are(Reachability::Listening) > 0 {
                return false;
            }
            if are(Reachability::Silent) == 0 {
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
        match self.decide(request).await.map(|answer| answer.result) {
            Ok(Ok(())) => tracing::warn!(broker = broker.id.0, reason, "fenced a broker"),
            // The broker registered again, or another node is the controller now.
            Ok(Err(error)) | Err(error) => {
                tracing::debug!(broker = broker.id.0, %error, "did not fence a broker");
            }
        }
    }
}

/// The listeners that another machine can reach: on loopback, this one would answer. All, if there are no others.
fn for_others(listeners: &[Listener]) -> Vec<&Listener> {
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
    fn loopback_listeners_are_not_dialled_from_another_machine() {
        let listeners = |hosts: &[&str]| -> Vec<Listener> {
            let listener = |host: &&str| Listener {
                name: (*host).to_owned(),
                host: (*host).to_owned(),
                port: 9092,
                security_protocol: SecurityProtocol::Plaintext,
            };
            hosts.iter().map(listener).collect()
        };
        for (hosts, dialled) in [
            (
                &["localhost", "broker-1", "10.0.0.1"][..],
                &["broker-1", "10.0.0.1"][..],
            ),
            (&["127.0.0.1", "::1"], &["127.0.0.1", "::1"]),
        ] {
            let listeners = listeners(hosts);
            let found: Vec<_> = for_others(&listeners)
                .iter()
                .map(|l| l.host.as_str())
                .collect();
            assert_eq!(found, dialled);
        }
    }

    #[test]
    fn a_session_begins_with_the_controller_or_the_last_heartbeat() {
        let (sessions, id) = (Sessions::default(), BrokerId(1));
        let (clock, hands) = strandline_env::Clock::manual(0);
        let began = clock.instant();
        assert_eq!(sessions.last_heard(id, began), began);
        hands.advance(Duration::from_secs(1));
        let heard = clock.instant();
        sessions.heard(id, heard);
        assert_eq!(sessions.last_heard(id, began), heard);
        hands.advance(Duration::from_secs(1));
        let newer = clock.instant();
        assert_eq!(sessions.last_heard(id, newer), newer);
        // The one that led until now was silent before.
        *sessions.predecessor.lock() = Some((id, heard));
        assert_eq!(sessions.last_heard(id, newer), heard);
    }

    #[test]
    fn controller_that_was_cut_off_restarts_all_sessions() {
        let (sessions, id) = (Sessions::default(), BrokerId(1));
        let start = strandline_env::Clock::manual(0).0.instant();
        let at = |seconds| start + Duration::from_secs(seconds);
        let timeout = Duration::from_secs(9);
        *sessions.predecessor.lock() = Some((id, start));
        sessions.restart_after_gap(at(0)..at(1), timeout);
        assert_eq!(sessions.last_heard(id, start), start);
        sessions.restart_after_gap(at(1)..at(20), timeout);
        assert_eq!(sessions.last_heard(id, start), at(20));
    }
}
