//! Staged changes, which become visible only after their append has committed.
//!
//! Rules: G-20, G-31, G-53, G-59, G-60, G-61, T-43, X-71.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::classic::Member;
use crate::records::CommittedOffset;
use crate::reply::Effects;
use crate::reply::{OffsetCommitReply, OffsetDeleteReply, Reply};
use strandline_coordinator::{
    Append, AppendBatch, AppendError, AppendToken, CoordinatorRecord, RequestId, TransactionEnd,
};
use strandline_types::ProducerId;

/// The change to apply when an append completes.
#[derive(Debug)]
pub(crate) enum Change {
    /// The leader's assignment (G-31).
    Assignment {
        group: Arc<str>,
        assignments: BTreeMap<String, Bytes>,
    },
    /// A static member rejoined with a new id (G-20).
    StaticRejoin {
        group: Arc<str>,
        rejoin: Box<StaticRejoin>,
    },
    /// A generation without members (G-6). No request waits for it.
    EmptyGeneration { group: Arc<str> },
    /// A batch of the group's writer, which holds the waiting responses.
    Round { group: Arc<str> },
    /// Starts of added partitions, and partition counts (G-65). No request waits for them.
    Growth,
    /// An offset commit (G-53).
    Commit {
        group: Arc<str>,
        commit: Box<StagedCommit>,
    },
    /// A transactional offset commit. The offsets stay pending until the transaction ends (G-62).
    PendingCommit {
        group: Arc<str>,
        producer_id: ProducerId,
        commit: Box<StagedCommit>,
    },
    /// The marker of a transaction (T-43).
    EndTransaction {
        end: TransactionEnd,
        request: Option<RequestId>,
    },
    /// Tombstones of offsets.
    RemoveOffsets {
        group: Arc<str>,
        keys: Vec<(Arc<str>, i32)>,
        reason: Removal,
    },
    /// Tombstones for a group and for its last offsets, `keys`. `request` is set for DeleteGroups.
    RemoveGroup {
        group: Arc<str>,
        keys: Vec<(Arc<str>, i32)>,
        request: Option<RequestId>,
    },
}

/// Why offsets are removed.
#[derive(Debug)]
pub(crate) enum Removal {
    /// The offsets expired. If the append fails, the next scan retries (G-60).
    Expired,
    /// The topic was deleted. The offsets are removed even if the append fails (G-61).
    TopicDeleted,
    /// An OffsetDelete or a group deletion needs several batches, and this is not the last one.
    /// After the last batch, the shard checks that these offsets are gone (G-59).
    EarlierBatch,
    /// The last batch of an OffsetDelete. `earlier_keys` holds the keys of its other batches
    /// (G-59).
    Requested {
        request: Option<RequestId>,
        reply: OffsetDeleteReply,
        earlier_keys: Vec<(Arc<str>, i32)>,
    },
}

/// The state needed to complete or revert the rejoin of a static member.
#[derive(Debug)]
pub(crate) struct StaticRejoin {
    /// The waiting request, or `None` if its response was already sent.
    pub(crate) request: Option<RequestId>,
    pub(crate) generation: i32,
    pub(crate) member_id: Arc<str>,
    /// The member before the rejoin, with its old id.
    pub(crate) previous: Member,
    pub(crate) previous_leader: Option<Arc<str>>,
    pub(crate) supports_skip_assignment: bool,
}

/// An offset commit and its prepared response.
#[derive(Debug)]
pub(crate) struct StagedCommit {
    /// The waiting request, or `None` if its response was already sent.
    pub(crate) request: Option<RequestId>,
    pub(crate) reply: OffsetCommitReply,
    pub(crate) offsets: Vec<(Arc<str>, i32, CommittedOffset)>,
}

impl Change {
    /// Takes the request that is waiting for this change and returns its id with an error response.
    /// Returns `None` if there is no such request, or if the group's member holds the request
    /// (JoinGroup and SyncGroup).
    pub(crate) fn refuse(&mut self, error: AppendError) -> Option<(RequestId, Reply)> {
        match self {
            Self::Commit { commit, .. } => {
                let (request, reply) = commit.refuse(error)?;
                Some((request, Reply::OffsetCommit(reply)))
            }
            Self::PendingCommit { commit, .. } => {
                let (request, reply) = commit.refuse(error)?;
                Some((request, Reply::TxnOffsetCommit(reply)))
            }
            Self::EndTransaction { request, .. } => {
                let request = request.take()?;
                Some((request, Reply::TransactionEnd(Err(error))))
            }
            Self::RemoveOffsets {
                reason: Removal::Requested { request, .. },
                ..
            } => {
                let reply = OffsetDeleteReply::failed(error.into());
                Some((request.take()?, Reply::OffsetDelete(reply)))
            }
            Self::RemoveGroup { request, .. } => {
                let request = request.take()?;
                Some((request, Reply::DeleteGroup(Err(error.into()))))
            }
            Self::RemoveOffsets { .. }
            | Self::Assignment { .. }
            | Self::StaticRejoin { .. }
            | Self::Round { .. }
            | Self::Growth
            | Self::EmptyGeneration { .. } => None,
        }
    }
}

impl StagedCommit {
    fn refuse(&mut self, error: AppendError) -> Option<(RequestId, OffsetCommitReply)> {
        let request = self.request.take()?;
        let topics = std::mem::take(&mut self.reply.topics);
        let mut reply = OffsetCommitReply { topics };
        reply.fail_pending(error.into());
        Some((request, reply))
    }
}

/// A change that is waiting for the result of its own append or of earlier appends.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) change: Change,
    result: Option<Result<(), AppendError>>,
}

/// The appends in progress, in log order.
#[derive(Debug, Default)]
pub(crate) struct Staged {
    last_token: u64,
    pending: BTreeMap<AppendToken, Pending>,
}

impl Staged {
    /// Returns the token of the next append. Tokens are ordered like log positions.
    pub(crate) fn next_token(&self) -> AppendToken {
        AppendToken(self.last_token + 1)
    }

    /// Makes all future tokens greater than `position`, the position of the last loaded record.
    pub(crate) fn resume_after(&mut self, position: AppendToken) {
        self.last_token = self.last_token.max(position.0);
    }

    pub(crate) fn push(
        &mut self,
        effects: &mut Effects,
        records: Vec<CoordinatorRecord>,
        change: Change,
    ) -> AppendToken {
        self.push_batch(effects, AppendBatch::Records(records), change)
    }

    pub(crate) fn push_batch(
        &mut self,
        effects: &mut Effects,
        batch: AppendBatch,
        change: Change,
    ) -> AppendToken {
        let token = self.next_token();
        self.last_token = token.0;
        self.pending.insert(
            token,
            Pending {
                change,
                result: None,
            },
        );
        effects.appends.push(Append { token, batch });
        token
    }

    /// Stores the result of an append. Ignores unknown tokens, which date from before the shard was
    /// unloaded.
    pub(crate) fn resolve(&mut self, token: AppendToken, result: Result<(), AppendError>) {
        if let Some(pending) = self.pending.get_mut(&token) {
            pending.result.get_or_insert(result);
        }
    }

    /// Removes a change temporarily. See [`Self::put_back`].
    pub(crate) fn take(&mut self, token: AppendToken) -> Option<Pending> {
        self.pending.remove(&token)
    }

    pub(crate) fn put_back(&mut self, token: AppendToken, pending: Pending) {
        self.pending.insert(token, pending);
    }

    /// Removes and returns the oldest change if its append has a result. The caller therefore
    /// applies changes in log order, even if results arrive out of order.
    pub(crate) fn pop_resolved(
        &mut self,
    ) -> Option<(AppendToken, Change, Result<(), AppendError>)> {
        let first = self.pending.first_entry()?;
        let result = first.get().result?;
        let (token, pending) = first.remove_entry();
        Some((token, pending.change, result))
    }

    /// Removes all changes and returns them in log order.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = Change> + use<> {
        std::mem::take(&mut self.pending)
            .into_values()
            .map(|pending| pending.change)
    }
}
