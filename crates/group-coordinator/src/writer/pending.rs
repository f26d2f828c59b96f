//! The changes and responses of a consumer group or share group that wait for the log.

use std::collections::{BTreeSet, VecDeque};

use strandline_coordinator::{CoordinatorRecord, RequestId};

use crate::context::Context;
use crate::error::GroupError;
use crate::records::{ConsumerKey, ShareGroupKey};
use crate::reply::Reply;

#[derive(Debug, Default)]
pub(crate) struct GroupWriter {
    /// The work of the next round.
    pub(super) next: Work,
    /// The round in progress, which always has one append in flight.
    pub(super) current: Option<(Work, VecDeque<Vec<CoordinatorRecord>>)>,
    /// True from a failed or late append until a round succeeds.
    pub(super) is_failing: bool,
    /// True from a batch that was too large until a round succeeds. Each record then has its own.
    pub(super) is_splitting: bool,
}

#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) keys: BTreeSet<ConsumerKey>,
    pub(super) share_keys: BTreeSet<ShareGroupKey>,
    /// Whether the log may have a record of the classic group that the consumer group replaced.
    pub(super) must_delete_classic: bool,
    /// Set until the log has the classic group that replaced the consumer group. No member has
    /// this generation.
    pub(super) downgraded_generation: Option<i32>,
    pub(super) replies: Vec<(RequestId, Reply)>,
}

impl Work {
    pub(super) fn has_records(&self) -> bool {
        !self.keys.is_empty() || !self.share_keys.is_empty() || self.must_delete_classic
    }
}

impl GroupWriter {
    /// Returns true if the log has every change.
    pub(crate) fn is_idle(&self) -> bool {
        self.current.is_none() && !self.next.has_records()
    }

    /// Returns true until the round with the key's last change is complete.
    pub(crate) fn is_writing(&self, key: &ShareGroupKey) -> bool {
        let current = self.current.iter().map(|(work, _)| work);
        current
            .chain([&self.next])
            .any(|work| work.share_keys.contains(key))
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.is_failing
    }

    /// Queues keys. Those that the group does not have get tombstones.
    pub(crate) fn write(&mut self, keys: BTreeSet<ConsumerKey>) {
        self.next.keys.extend(keys);
    }

    pub(crate) fn delete_classic(&mut self) {
        self.next.must_delete_classic = true;
    }

    /// Sends a response once the log has all changes up to now.
    pub(crate) fn reply_when_written(&mut self, id: RequestId, reply: Reply) {
        self.next.replies.push((id, reply));
    }

    /// Replaces all waiting responses with an error.
    pub(crate) fn fail_replies(&mut self, error: GroupError, context: &mut Context<'_>) {
        let current = self.current.iter_mut().map(|(work, _)| work);
        for work in current.chain([&mut self.next]) {
            for (id, reply) in work.replies.drain(..) {
                context.effects.reply(id, reply.into_failure(error));
            }
        }
    }
}
