//! Applies the rewinds of partitions to the transactions of a shard. Rules: H-10.

use std::sync::Arc;

use strandline_coordinator::Now;
use strandline_types::{ProducerId, TopicPartition};

use super::{Phase, TransactionShard};
use crate::decide;
use crate::reply::Effects;
use crate::request::Request;
use crate::rewinds::Rewinds;
use crate::state::TransactionState;

impl TransactionShard {
    /// Aborts the undecided transactions that these rewinds concern. `own` is the shard's partition.
    pub fn follow(&mut self, rewinds: Arc<Rewinds>, own: &TopicPartition, now: Now) -> Effects {
        let now_ms = self.begin(now);
        let mut effects = Effects::default();
        if rewinds.last_stamp > self.rewinds.last_stamp {
            self.rewinds = rewinds;
            self.own = Some(own.clone());
            self.abort_rewound(now_ms, &mut effects);
        }
        self.finish(effects)
    }

    /// Returns `true` if the shard is active, and has stored every abort up to the rewind with this stamp.
    pub fn has_applied(&self, stamp: i64) -> bool {
        let mut all = self.entries.values();
        self.phase == Phase::Active
            && self.rewinds.last_stamp >= stamp
            && !all.any(|entry| {
                self.rewinds
                    .must_abort(self.own.as_ref(), &entry.transaction)
            })
    }

    /// Returns the transactional ids that this coordinator has last fenced for a rewind of the partition.
    pub fn fenced_for(
        &self,
        partition: &TopicPartition,
        stamp: i64,
    ) -> impl Iterator<Item = &Arc<str>> {
        let all = self.fenced.iter();
        all.filter(move |(_, fence)| fence.0 >= stamp && fence.1.contains(partition))
            .map(|entry| entry.0)
    }

    /// Returns the producers that have an unfinished transaction, or may begin one.
    pub fn live_producers(&self) -> impl Iterator<Item = ProducerId> {
        let live = self.entries.values().filter(|entry| {
            entry.is_busy()
                || entry.transaction.state == TransactionState::Ongoing
                || !self
                    .rewinds
                    .is_outdated(self.own.as_ref(), &entry.transaction)
        });
        live.map(|entry| entry.transaction.producer.id)
    }

    pub(super) fn abort_rewound(&mut self, now_ms: i64, effects: &mut Effects) {
        let all = self.entries.iter();
        let doomed = all.filter(|entry| {
            self.rewinds
                .must_abort(self.own.as_ref(), &entry.1.transaction)
        });
        for id in doomed.map(|entry| Arc::clone(entry.0)).collect::<Vec<_>>() {
            self.abort_if_rewound(&id, now_ms, effects);
        }
    }

    pub(super) fn abort_if_rewound(&mut self, id: &str, now_ms: i64, effects: &mut Effects) {
        let entry = self.entries.get(id).filter(|entry| entry.pending.is_none());
        let Some(entry) = entry.filter(|entry| {
            self.rewinds
                .must_abort(self.own.as_ref(), &entry.transaction)
        }) else {
            return;
        };
        tracing::warn!(
            transactional_id = id,
            "aborting a transaction, because a partition continues from an earlier end"
        );
        let fenced = decide::fence(&entry.transaction, now_ms);
        self.fenced.insert(
            id.into(),
            (self.rewinds.last_stamp, fenced.partitions.clone()),
        );
        if let Err(error) = self.stage(id, fenced, None, effects) {
            tracing::error!(transactional_id = id, %error, "a transaction cannot be aborted");
        }
    }

    /// Ends what a rewind has left of the request's producer. A repeated EndTxn still gets its outcome.
    pub(super) fn apply_rewinds_to(
        &mut self,
        request: &Request,
        now_ms: i64,
        effects: &mut Effects,
    ) {
        let id = request.transactional_id();
        self.abort_if_rewound(id, now_ms, effects);
        let outdated = self.entries.get_key_value(id).filter(|(_, entry)| {
            !entry.is_busy()
                && self
                    .rewinds
                    .is_outdated(self.own.as_ref(), &entry.transaction)
        });
        if let Some((id, _)) = outdated.filter(|_| !matches!(request, Request::EndTxn(_))) {
            self.remove_ids(&[Arc::clone(id)], effects);
        }
    }
}
