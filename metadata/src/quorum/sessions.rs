//! The controller's record of its last contact with each broker. Rule: R-16.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_types::BrokerId;
use tokio::sync::Notify;
use uuid::Uuid;

use crate::controller::partitions::ReplicaEnd;
use crate::image::Image;
use crate::requests::{AnyRequest, Heartbeat};

/// Interval between checks for expired sessions.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The controller was cut off or frozen if it could not confirm its leadership for this long.
const ISOLATION: Duration = Duration::from_secs(1);

/// An election follows the old controller's last message within this time. An older message says
/// nothing about that node, because this one has been cut off or has led since.
const MAX_ELECTION: Duration = Duration::from_secs(5);

/// A broker's latest heartbeat or registration.
#[derive(Debug, Clone, Copy)]
struct LastContact {
    pub(super) at: Instant,
    /// Whether the broker has stayed connected since then.
    is_connected: bool,
    /// The process that asked to register. `None` for a heartbeat.
    registrant: Option<Uuid>,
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
    pub(super) disconnected: Mutex<Vec<BrokerId>>,
    pub(super) on_disconnect: Notify,
    /// The new start time of each session timeout that was postponed.
    extended: Mutex<HashMap<BrokerId, Instant>>,
    /// The sender of each heartbeat that waits for its turn.
    queued: Mutex<Vec<BrokerId>>,
    /// The brokers that got a whole new session after their last contact.
    renewed: Mutex<HashSet<BrokerId>>,
    /// The time of each node's last message.
    calls: Mutex<HashMap<BrokerId, Instant>>,
    /// Each broker's epoch and the log ends that it reported for leaderless partitions.
    ends: Mutex<HashMap<BrokerId, (i64, Vec<ReplicaEnd>)>>,
}

impl Sessions {
    /// Begins a controller's term at `since`. `predecessor` is the last controller that this node
    /// heard, and the time of that message. It keeps at least half of its session `timeout`.
    pub(super) fn begin_term(
        &self,
        predecessor: Option<(BrokerId, Instant)>,
        since: Instant,
        timeout: Duration,
    ) {
        self.renewed.lock().clear();
        self.ends.lock().clear();
        *self.predecessor.lock() = predecessor.and_then(|(id, heard)| {
            let silence = since.saturating_duration_since(heard);
            (silence <= MAX_ELECTION).then(|| (id, heard + silence.saturating_sub(timeout / 2)))
        });
    }

    /// Records any message from a node.
    pub(super) fn record_call(&self, id: BrokerId, now: Instant) {
        self.calls.lock().insert(id, now);
    }

    /// Returns the time of a node's last message, or `since` if that is later.
    pub(super) fn last_call(&self, id: BrokerId, since: Instant) -> Instant {
        self.calls
            .lock()
            .get(&id)
            .map_or(since, |at| since.max(*at))
    }

    /// Records a heartbeat or registration as contact with the broker. For a [`ReportLogEnds`]
    /// request, stores the log ends and attaches the log ends of all brokers to the request.
    pub(crate) fn observe_request(&self, request: &mut AnyRequest, image: &Image, now: Instant) {
        if let AnyRequest::Heartbeat(Heartbeat { id, epoch }) = &*request {
            match image.cluster().broker(*id) {
                Some(broker) if broker.epoch > *epoch => tracing::info!(
                    broker = id.0,
                    epoch,
                    current = broker.epoch,
                    suppressed = tracing::field::Empty,
                    "rejected a heartbeat from an old broker process: a newer process has registered with the same node.id"
                ),
                _ => self.record_contact(*id, None, now),
            }
        }
        if let AnyRequest::RegisterBroker(new) = request {
            self.record_contact(new.broker_id, Some(new.incarnation_id), now);
        }
        if let AnyRequest::ReportLogEnds(report) = request {
            self.record_ends(report.id, report.epoch, report.ends.clone());
            report.known = self.log_ends();
        }
    }

    /// Waits for a request's turn. A broker sends no heartbeat while its last one waits, so its
    /// session runs from the end of that wait.
    pub(super) async fn queue<T>(
        &self,
        request: &AnyRequest,
        image: &Image,
        clock: &Clock,
        turn: impl Future<Output = T>,
    ) -> T {
        let id = match *request {
            AnyRequest::Heartbeat(Heartbeat { id, epoch })
                if image
                    .cluster()
                    .broker(id)
                    .is_some_and(|broker| broker.epoch == epoch) =>
            {
                id
            }
            _ => return turn.await,
        };
        self.queued.lock().push(id);
        let turn = turn.await;
        self.extended.lock().insert(id, clock.instant());
        let mut queued = self.queued.lock();
        if let Some(at) = queued.iter().position(|sender| *sender == id) {
            queued.swap_remove(at);
        }
        turn
    }

    pub(super) fn has_queued_heartbeat(&self, id: BrokerId) -> bool {
        self.queued.lock().contains(&id)
    }

    /// Replaces a broker's log ends, and counts how often it has repeated each.
    fn record_ends(&self, id: BrokerId, epoch: i64, mut new: Vec<ReplicaEnd>) {
        let key = |end: &ReplicaEnd| (end.topic_id, end.partition, end.partition_epoch);
        let mut ends = self.ends.lock();
        if let Some((_, old)) = ends.get(&id).filter(|stored| stored.0 == epoch) {
            let old: HashMap<_, _> = old.iter().map(|end| (key(end), end.repeats)).collect();
            for end in &mut new {
                end.repeats = old
                    .get(&key(end))
                    .map_or(0, |repeats| repeats.saturating_add(1));
            }
        }
        ends.insert(id, (epoch, new));
    }

    /// Returns the reported log ends, each with its broker's id and epoch.
    pub(super) fn log_ends(&self) -> Vec<(BrokerId, i64, ReplicaEnd)> {
        let ends = self.ends.lock();
        let all = ends
            .iter()
            .flat_map(|(id, (epoch, ends))| ends.iter().map(|end| (*id, *epoch, end.clone())));
        all.collect()
    }

    /// Records a heartbeat or registration.
    fn record_contact(&self, id: BrokerId, registrant: Option<Uuid>, now: Instant) {
        let heard = LastContact {
            at: now,
            is_connected: true,
            registrant,
        };
        self.contacts.lock().insert(id, heard);
        self.renewed.lock().remove(&id);
    }

    /// Returns `true` if the broker has registered or sent a heartbeat while this process was the controller.
    pub(super) fn has_contact(&self, id: BrokerId) -> bool {
        self.contacts.lock().contains_key(&id)
    }

    pub(super) fn was_heard_after(&self, id: BrokerId, moment: Instant) -> bool {
        let heard = self.contacts.lock().get(&id).copied();
        heard.is_some_and(|heard| heard.at > moment)
    }

    /// Returns the time of the last contact with another process than `new`, and whether that
    /// process has stayed connected since. An earlier attempt of `new` to register does not count.
    pub(super) fn other_process(&self, id: BrokerId, new: Uuid) -> Option<(Instant, bool)> {
        let heard = self.contacts.lock().get(&id).copied()?;
        (heard.registrant != Some(new)).then_some((heard.at, heard.is_connected))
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
    pub(super) fn last_heard(&self, id: BrokerId, since: Instant) -> Instant {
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
    /// `gap` is the time between two confirmations of the controller's leadership. After the first
    /// long gap, the broker gets a whole session, because its connection needs time to recover. Of
    /// any other gap, two check intervals count, so that even a slow controller fences dead brokers.
    pub(super) fn extend(&self, id: BrokerId, since: Instant, gap: Range<Instant>) {
        if is_isolation(&gap) && self.renewed.lock().insert(id) {
            self.extended.lock().insert(id, gap.end);
        } else if let Some(excess) = (gap.end - gap.start).checked_sub(2 * CHECK_INTERVAL) {
            let start = gap.end.min(self.last_heard(id, since) + excess);
            self.extended.lock().insert(id, start);
        }
    }
}

/// Returns `true` if the time between two confirmations of the leadership was unusually long.
pub(super) fn is_isolation(gap: &Range<Instant>) -> bool {
    gap.end - gap.start >= ISOLATION
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_timeout_runs_from_the_election_or_the_last_heartbeat() {
        let sessions = Sessions::default();
        let id = BrokerId(1);
        let (clock, control) = strandline_env::Clock::manual(0);
        let began = clock.instant();
        assert_eq!(sessions.last_heard(id, began), began);
        control.advance(Duration::from_secs(1));
        let heard = clock.instant();
        sessions.record_contact(id, None, heard);
        assert_eq!(sessions.last_heard(id, began), heard);
        control.advance(Duration::from_secs(1));
        let newer = clock.instant();
        assert_eq!(sessions.last_heard(id, newer), newer);
        // The previous controller's session runs from its last message before the election.
        *sessions.predecessor.lock() = Some((id, heard));
        assert_eq!(sessions.last_heard(id, newer), heard);
    }

    //
    #[test]
    fn repeated_registration_is_not_taken_for_another_process() {
        let sessions = Sessions::default();
        let id = BrokerId(1);
        let now = strandline_env::Clock::manual(0).0.instant();
        let first = Uuid::from_u128(1);
        let second = Uuid::from_u128(2);
        sessions.record_contact(id, Some(first), now);
        assert_eq!(sessions.other_process(id, first), None);
        assert_eq!(sessions.other_process(id, second), Some((now, true)));
    }

    #[test]
    fn session_does_not_run_while_the_controller_is_cut_off() {
        let sessions = Sessions::default();
        let id = BrokerId(1);
        let start = strandline_env::Clock::manual(0).0.instant();
        let at = |seconds| start + Duration::from_secs(seconds);
        *sessions.predecessor.lock() = Some((id, start));
        sessions.extend(id, start, start..start + CHECK_INTERVAL);
        assert_eq!(sessions.last_heard(id, start), start);
        sessions.extend(id, start, at(1)..at(11));
        assert_eq!(sessions.last_heard(id, start), at(11));
        sessions.extend(id, start, at(11)..at(21));
        sessions.extend(id, start, at(21)..at(31));
        assert_eq!(sessions.last_heard(id, start), at(30));
        sessions.record_contact(id, None, at(32));
        sessions.extend(id, start, at(35)..at(45));
        assert_eq!(sessions.last_heard(id, start), at(45));
    }

    //
    #[test]
    fn an_old_message_does_not_shorten_the_session_of_a_former_controller() {
        let sessions = Sessions::default();
        let id = BrokerId(1);
        let start = strandline_env::Clock::manual(0).0.instant();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (elected, timeout, began) in [(2, 9, 0), (3, 2, 2), (20, 9, 20)] {
            sessions.begin_term(Some((id, start)), at(elected), Duration::from_secs(timeout));
            assert_eq!(sessions.last_heard(id, at(elected)), at(began));
        }
    }
}
