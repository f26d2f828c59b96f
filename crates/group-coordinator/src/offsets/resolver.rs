//! Keeps offsets with their topic through its deletion, its return and its rewinds. Rules: G-61, H-10.
//!
//! A key has a topic's name, which another topic can take. While a topic can be undeleted, its
//! offsets therefore have the key `~<topic id>`. A rewind changes no record: it applies whenever an
//! offset with an older stamp is read.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_types::{NO_PARTITION_LEADER_EPOCH, Offset, ProducerId, TopicId};

use crate::cluster::Cluster;
use crate::offsets::GroupOffsets;
use crate::query::FetchedOffset;
use crate::records::CommittedOffset;

/// No topic's name has this character, and it sorts after all that they have.
const PARKED: char = '~';

/// An offset that has the wrong key.
#[derive(Debug)]
pub(crate) struct Move {
    /// `None` if the key stays, because its tombstone would remove pending offsets too.
    pub(crate) from: Option<Arc<str>>,
    pub(crate) partition: i32,
    /// `None` if the offset is no longer needed.
    pub(crate) to: Option<(String, CommittedOffset)>,
}

/// A group's offsets as its clients see them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OffsetResolver<'a> {
    offsets: &'a GroupOffsets,
    cluster: &'a dyn Cluster,
}

fn parked(id: TopicId) -> String {
    format!("{PARKED}{id}")
}

impl<'a> OffsetResolver<'a> {
    pub(crate) fn new(offsets: &'a GroupOffsets, cluster: &'a dyn Cluster) -> Self {
        Self { offsets, cluster }
    }

    pub(crate) fn is_parked(key: &str) -> bool {
        key.starts_with(PARKED)
    }

    /// Returns the key for an offset of a topic that exists or is kept.
    fn key_of(self, offset: &CommittedOffset) -> Option<Cow<'a, str>> {
        let id = offset.topic_id?;
        let kept = || self.cluster.is_kept(id).then(|| parked(id).into());
        self.cluster.topic_name(id).map(Cow::from).or_else(kept)
    }

    fn is_misplaced(self, key: &str, offset: &CommittedOffset) -> bool {
        self.key_of(offset)
            .map_or(Self::is_parked(key), |proper_key| proper_key != key)
    }

    /// Returns the offset after the rewinds that came after its commit.
    fn lowered(self, topic: &str, partition: i32, offset: &CommittedOffset) -> Offset {
        let id = offset
            .topic_id
            .or_else(|| Some(self.cluster.topic(topic)?.0));
        let end = id.and_then(|id| {
            self.cluster
                .lowest_end_after(id, partition, offset.seen_rewind)
        });
        end.map_or(offset.offset, |end| end.min(offset.offset))
    }

    /// Returns the OffsetFetch result for one partition (G-55, G-56). An in-flight commit counts as
    /// unstable, because it may become durable even if its client received an error.
    pub(crate) fn fetch(self, topic: &str, partition: i32, require_stable: bool) -> FetchedOffset {
        if require_stable && self.offsets.has_pending_commit(topic, partition) {
            return FetchedOffset::unstable(partition);
        }
        let own = self.offsets.get(topic, partition);
        let own = own.filter(|offset| !Self::is_parked(topic) && !self.is_misplaced(topic, offset));
        // The move may wait for a commit.
        let committed = own.or_else(|| {
            self.offsets
                .get(&parked(self.cluster.topic(topic)?.0), partition)
        });
        let mut fetched = FetchedOffset::new(partition, committed);
        let lowered = committed.map(|offset| self.lowered(topic, partition, offset));
        if let Some(lowered) = lowered.filter(|offset| *offset < fetched.offset) {
            fetched.offset = lowered;
            fetched.leader_epoch = NO_PARTITION_LEADER_EPOCH;
        }
        fetched
    }

    /// Returns the visible offsets, each as it is stored and as it is served.
    pub(crate) fn visible(
        self,
    ) -> impl Iterator<Item = (&'a Arc<str>, i32, &'a CommittedOffset, Offset)> {
        let all = self.offsets.committed();
        let all = all.filter(move |(key, _, offset)| {
            !Self::is_parked(key) && !self.is_misplaced(key, offset)
        });
        all.map(move |(key, partition, offset)| {
            (key, partition, offset, self.lowered(key, partition, offset))
        })
    }

    /// Returns the topics that have an offset, or a commit in progress. Some may be deleted.
    pub(crate) fn topic_ids(self) -> BTreeSet<TopicId> {
        let mut ids = BTreeSet::new();
        for (key, slots) in &self.offsets.topics {
            let named = self.cluster.topic(key).map(|(id, _)| id);
            for slot in slots.values() {
                let committed = slot.committed.iter().map(|(_, offset)| offset);
                let offsets = committed.chain(slot.pending.values());
                // A negative offset means "none".
                let offsets = offsets.filter(|offset| offset.offset >= 0);
                ids.extend(offsets.filter_map(|offset| offset.topic_id.or(named)));
                ids.extend(named.filter(|_| slot.in_flight > 0));
            }
        }
        ids
    }

    /// Returns true if the key has an offset that a topic needs now, or after its undelete.
    pub(crate) fn is_needed(self, key: &str, partition: i32) -> bool {
        self.offsets.slot(key, partition).is_some_and(|slot| {
            let is_placed =
                |offset: &CommittedOffset| self.key_of(offset).is_some_and(|to| to == key);
            slot.committed
                .as_ref()
                .is_some_and(|committed| is_placed(&committed.1))
                || slot
                    .pending
                    .values()
                    .any(|offset| self.key_of(offset).is_some())
        })
    }

    /// Returns the moves that are possible now, and whether a pending commit may need another later.
    pub(crate) fn moves(self) -> (Vec<Move>, bool) {
        let mut moves = Vec::new();
        let mut must_repeat = false;
        for (from, slots) in &self.offsets.topics {
            for (&partition, slot) in slots {
                must_repeat |= slot
                    .pending
                    .values()
                    .any(|offset| self.is_misplaced(from, offset));
                let committed = slot.committed.as_ref().map(|committed| &committed.1);
                let Some(offset) = committed.filter(|offset| self.is_misplaced(from, offset))
                else {
                    continue;
                };
                // A copy would outrank a pending offset.
                let is_blocked = self
                    .key_of(offset)
                    .is_some_and(|to| self.offsets.has_pending_commit(&to, partition));
                must_repeat |= is_blocked || !slot.pending.is_empty();
                let from = slot.pending.is_empty().then(|| Arc::clone(from));
                let to = self.copy(partition, offset);
                if !is_blocked && (from.is_some() || to.is_some()) {
                    moves.push(Move {
                        from,
                        partition,
                        to,
                    });
                }
            }
        }
        (moves, must_repeat)
    }

    /// Returns copies of the misplaced offsets that a producer's transaction commits. Under their own
    /// key, the offset of another topic may outrank them.
    pub(crate) fn moves_of(self, producer_id: ProducerId) -> Vec<Move> {
        let slots = self
            .offsets
            .topics
            .iter()
            .flat_map(|(key, slots)| slots.iter().map(move |entry| (key, entry)));
        let moves = slots.filter_map(|(key, (&partition, slot))| {
            let (_, offset) = slot
                .pending
                .iter()
                .rfind(|pending| pending.0.0 == producer_id)?;
            let to = self
                .copy(partition, offset)
                .filter(|_| self.is_misplaced(key, offset))?;
            Some(Move {
                from: None,
                partition,
                to: Some(to),
            })
        });
        moves.collect()
    }

    /// Returns the right key and the value for it, unless that key has this offset or a newer one.
    fn copy(self, partition: i32, offset: &CommittedOffset) -> Option<(String, CommittedOffset)> {
        // The version with an expiry has no topic id.
        let copy = CommittedOffset {
            expire_timestamp_ms: None,
            ..offset.clone()
        };
        let is_known = |stored: &CommittedOffset| {
            *stored == copy
                || stored.topic_id == copy.topic_id
                    && stored.commit_timestamp_ms > copy.commit_timestamp_ms
        };
        let to = self
            .key_of(offset)
            .filter(|to| !self.offsets.get(to, partition).is_some_and(is_known))?;
        Some((to.into_owned(), copy))
    }
}
