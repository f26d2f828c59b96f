//! One fetch session: its partitions, and which of them are active. Rules: F-40 to F-45.

use strandline_types::{IsolationLevel, Principal};

use crate::active::Active;
use crate::partitions::{
    ActivePartition, Order, PartitionFetch, PartitionKey, PartitionOutcome, Partitions,
};

/// The session fields of a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionRequest {
    /// The client's identity.
    pub principal: Principal,
    /// The session to continue or to close, or 0.
    pub session_id: i32,
    /// 0 opens a session, and -1 fetches without one.
    pub epoch: i32,
    /// Whether the request names its topics by id.
    pub uses_topic_ids: bool,
    /// Whether a follower sent the request.
    pub is_follower: bool,
    /// `None` if the partitions cannot report their changes, so that each fetch must read all.
    pub view: Option<ReadView>,
    /// The longest interval at which the fetches read a partition that has not changed.
    pub max_idle_ms: i64,
    /// The partitions that are new, or have a new position.
    pub partitions: Vec<PartitionFetch>,
    /// The partitions that leave the session.
    pub forgotten: Vec<PartitionKey>,
}

/// What decides a partition's result, apart from the partition. If it changes, a fetch reads all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadView {
    /// The offset of the metadata that authorizes and redirects a consumer. `None` for a follower.
    pub metadata_offset: Option<i64>,
    /// Whether the client may see open transactions.
    pub isolation: IsolationLevel,
    /// Whether a follower may serve the client (F-26).
    pub has_rack: bool,
}

/// Why a session cannot continue (F-40). The client starts a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionError {
    /// No session has this id.
    Unknown,
    /// The request does not have the session's next epoch.
    WrongEpoch,
    /// The client opened the session with topic names and now sends topic ids, or the other way round.
    TopicIdMismatch,
}

#[derive(Debug)]
pub(crate) struct Session {
    uses_topic_ids: bool,
    next_epoch: i32,
    view: Option<ReadView>,
    pub(crate) partitions: Partitions,
    pub(crate) active: Active,
}

impl Session {
    /// Creates the session of a full request. Each partition's order is its position in the request.
    pub(crate) fn new(request: &SessionRequest) -> Self {
        let partitions = Partitions::of(&request.partitions);
        let mut active = Active::default();
        active.add_all(&partitions);
        // A partition that is listed twice is watched under an order that the session lacks.
        let has_duplicates = partitions.len() < request.partitions.len();
        Self {
            uses_topic_ids: request.uses_topic_ids,
            next_epoch: 1,
            view: request.view.filter(|_| !has_duplicates),
            partitions,
            active,
        }
    }

    /// Checks that an incremental request continues this session.
    pub(crate) fn check(&self, request: &SessionRequest) -> Result<(), SessionError> {
        if self.next_epoch != request.epoch {
            return Err(SessionError::WrongEpoch);
        }
        if self.uses_topic_ids != request.uses_topic_ids {
            return Err(SessionError::TopicIdMismatch);
        }
        Ok(())
    }

    /// Applies an incremental request, and returns the partitions to read.
    pub(crate) fn update(&mut self, request: SessionRequest, now_ms: i64) -> Vec<ActivePartition> {
        self.next_epoch = next_epoch(self.next_epoch);
        for fetch in request.partitions {
            self.active.add(self.partitions.put(fetch));
        }
        for key in &request.forgotten {
            self.partitions.forget(key);
        }
        if request.view.is_none() || request.view != self.view {
            self.view = request.view;
            self.active.add_all(&self.partitions);
        }
        self.active
            .add_due(&self.partitions, now_ms, request.max_idle_ms);
        self.active.partitions(&self.partitions)
    }

    /// Deactivates a partition if its result shows that the client lacks nothing.
    pub(crate) fn deactivate_if_idle(&mut self, order: Order, outcome: &PartitionOutcome) {
        if let Some(cached) = self.partitions.at(order)
            && outcome.is_at_end(cached.fetch.fetch_offset)
            && !cached.is_news(outcome)
        {
            self.active.remove(order);
        }
    }

    /// Records the result that the client gets. Returns `true` if an incremental response must include it.
    pub(crate) fn record(&mut self, order: Order, outcome: &PartitionOutcome) -> bool {
        let Some(cached) = self.partitions.at_mut(order) else {
            return true;
        };
        let is_news = cached.is_news(outcome);
        cached.report(outcome);
        if outcome.has_records {
            self.active.remove(order);
            self.active.add(self.partitions.move_to_end(order));
        } else if outcome.is_at_end(cached.fetch.fetch_offset) {
            self.active.remove(order);
        }
        is_news
    }
}

/// Returns the next session epoch, which wraps around to 1 (F-41).
pub(crate) fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}
