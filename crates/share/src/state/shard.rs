//! The coordinator of one partition of `__share_group_state`.
//!
//! **Consistency**: a request changes the memory at once, and gets its reply when its record is
//! committed. Each record has a key's whole state, so a failed append needs no rollback: the next
//! record includes it. Loads and saves always append, so a replaced coordinator cannot grant them.

use std::collections::BTreeMap;
use std::convert::Infallible;

use strandline_coordinator::{
    Append, AppendBatch, AppendError, AppendToken, CoordinatorRecord, Effects, Machine, Now,
    RecordError, RequestId,
};
use strandline_types::{Offset, TopicId};

use crate::progress::Progress;
use crate::state::messages::{
    Lease, Loaded, ShareKey, StateError, StateReply, StateRequest, StateSummary,
};
use crate::state::snapshot::{Snapshot, decode_key, encode_key};

/// The state of each key, or `None` if its newest record is unreadable. An older record would
/// bring accepted records back, so such a key waits for a reset.
type Entries = BTreeMap<ShareKey, Option<Entry>>;

#[derive(Debug)]
struct Entry {
    snapshot: Snapshot,
    /// The load that has the lease.
    claim: Option<u64>,
    /// Whether a record with this key is committed.
    is_stored: bool,
}

impl Entry {
    fn new(start_offset: Option<Offset>, lease: Lease) -> Self {
        let progress = start_offset.filter(|offset| *offset >= 0).map(Progress::at);
        let snapshot = Snapshot {
            lease,
            leader_epoch: 0,
            ticket: 0,
            log_epoch: -1,
            progress,
        };
        Self {
            snapshot,
            claim: None,
            is_stored: false,
        }
    }

    fn end_lease(&mut self) {
        let Snapshot { lease, ticket, .. } = &mut self.snapshot;
        lease.state_epoch = lease.state_epoch.wrapping_add(1);
        *ticket = 0;
    }

    fn apply(&mut self, request: StateRequest) -> StateReply {
        let mut loaded = None;
        match request {
            StateRequest::Ensure { .. } | StateRequest::Describe | StateRequest::Delete => {}
            StateRequest::Reset { start_offset } => {
                *self = Self::new(Some(start_offset), self.snapshot.lease);
                self.end_lease();
            }
            StateRequest::Load {
                leader_epoch,
                claim,
            } => {
                if leader_epoch < self.snapshot.leader_epoch.max(self.snapshot.log_epoch) {
                    return Err(StateError::StaleLeader);
                }
                if self.claim.replace(claim) != Some(claim) {
                    self.end_lease();
                }
                self.snapshot.leader_epoch = leader_epoch;
                let Snapshot {
                    lease,
                    progress,
                    log_epoch,
                    ..
                } = self.snapshot.clone();
                loaded = Some(Loaded {
                    lease,
                    progress,
                    log_epoch,
                });
            }
            StateRequest::Save(save) => {
                let stored = &mut self.snapshot;
                if save.lease != stored.lease {
                    return Err(StateError::Fenced);
                }
                if !save.progress.is_valid() {
                    return Err(StateError::Invalid);
                }
                if save.ticket > stored.ticket {
                    stored.ticket = save.ticket;
                    stored.log_epoch = save.log_epoch;
                    stored.progress = Some(save.progress);
                }
            }
        }
        Ok(StateSummary {
            loaded,
            ..self.snapshot.summary()
        })
    }
}

/// Collects the records of a partition, in log order.
#[derive(Debug, Default)]
pub struct StateLoader(Entries);

impl StateLoader {
    /// Applies a record. After an error, the caller can continue with the next one.
    pub fn feed(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        let key = decode_key(key)?;
        let Some(value) = value else {
            self.0.remove(&key);
            return Ok(());
        };
        let entry = self.0.entry(key).or_default();
        *entry = None;
        *entry = Some(Entry {
            snapshot: Snapshot::decode(value)?,
            claim: None,
            is_stored: true,
        });
        Ok(())
    }
}

#[derive(Debug)]
struct Waiting {
    id: RequestId,
    key: ShareKey,
    lease: Option<Lease>,
    summary: StateSummary,
}

/// The coordinator. It rejects requests until it is started.
#[derive(Debug, Default)]
pub struct StateShard {
    is_active: bool,
    entries: Entries,
    waiting: BTreeMap<AppendToken, Waiting>,
    appends: u64,
}

impl StateShard {
    /// Starts with the partition's committed records.
    pub fn start(&mut self, loader: StateLoader) {
        self.entries = loader.0;
        self.is_active = true;
    }

    /// Handles a request. It gets exactly one reply, in these effects or in later ones.
    pub fn handle(
        &mut self,
        id: RequestId,
        key: ShareKey,
        request: StateRequest,
        now: Now,
    ) -> Effects<StateReply> {
        let mut effects = Effects::default();
        match self.decide(&key, request, now) {
            Ok((summary, Some(record))) => {
                self.appends += 1;
                let token = AppendToken(self.appends);
                let batch = AppendBatch::Records(vec![record]);
                effects.appends.push(Append { token, batch });
                let lease = self.entry(&key).map(|entry| entry.snapshot.lease);
                self.waiting.insert(
                    token,
                    Waiting {
                        id,
                        key,
                        lease,
                        summary,
                    },
                );
            }
            other => effects.reply(id, other.map(|(summary, _)| summary)),
        }
        effects
    }

    /// Returns the keys whose topic matches.
    pub fn keys_of(&self, matches: impl Fn(TopicId) -> bool) -> Vec<ShareKey> {
        self.entries
            .keys()
            .filter(|key| matches(key.topic_id))
            .cloned()
            .collect()
    }

    fn entry(&mut self, key: &ShareKey) -> Option<&mut Entry> {
        self.entries.get_mut(key)?.as_mut()
    }

    fn decide(
        &mut self,
        key: &ShareKey,
        request: StateRequest,
        now: Now,
    ) -> Result<(StateSummary, Option<CoordinatorRecord>), StateError> {
        if !self.is_active {
            return Err(StateError::Unavailable);
        }
        let encoded = encode_key(key).map_err(|_| StateError::Invalid)?;
        let record = |value| {
            Some(CoordinatorRecord {
                key: encoded,
                value,
            })
        };
        let new = |start| {
            Some(Entry::new(
                start,
                Lease {
                    created_ms: now.wall_ms,
                    state_epoch: 0,
                },
            ))
        };
        match (&request, self.entries.get(key)) {
            (StateRequest::Delete, _) => {
                self.entries.remove(key);
                return Ok((StateSummary::default(), record(None)));
            }
            (StateRequest::Describe, None) => return Ok((StateSummary::default(), None)),
            (StateRequest::Describe, Some(Some(entry)))
            | (
                StateRequest::Ensure { .. },
                Some(Some(
                    entry @ Entry {
                        is_stored: true, ..
                    },
                )),
            ) => {
                return Ok((entry.snapshot.summary(), None));
            }
            (StateRequest::Ensure { start_offset }, None) => {
                self.entries.insert(key.clone(), new(*start_offset));
            }
            (StateRequest::Reset { .. }, None | Some(None)) => {
                self.entries.insert(key.clone(), new(None));
            }
            (StateRequest::Load { .. } | StateRequest::Save(_), None) => {
                return Err(StateError::Unknown);
            }
            (_, Some(_)) => {}
        }
        let entry = self.entry(key).ok_or(StateError::Invalid)?;
        let summary = entry.apply(request)?;
        let value = entry
            .snapshot
            .encode(now.wall_ms)
            .map_err(|_| StateError::Invalid)?;
        Ok((summary, record(Some(value))))
    }
}

impl Machine for StateShard {
    type Reply = StateReply;
    type Action = Infallible;

    fn is_active(&self) -> bool {
        self.is_active
    }

    fn unload(&mut self) -> Effects<StateReply> {
        let mut effects = Effects::default();
        for waiting in std::mem::take(self).waiting.into_values() {
            effects.reply(waiting.id, Err(StateError::Unavailable));
        }
        effects
    }

    fn on_tick(&mut self, _: Now) -> Effects<StateReply> {
        Effects::default()
    }

    fn on_append_result(
        &mut self,
        token: AppendToken,
        result: Result<(), AppendError>,
        _: Now,
    ) -> Effects<StateReply> {
        let mut effects = Effects::default();
        if let Some(Waiting {
            id,
            key,
            lease,
            summary,
        }) = self.waiting.remove(&token)
        {
            if let Some(entry) = self
                .entry(&key)
                .filter(|entry| Some(entry.snapshot.lease) == lease)
            {
                entry.is_stored |= result.is_ok();
            }
            effects.reply(
                id,
                result
                    .map(|()| summary)
                    .map_err(|_| StateError::Unavailable),
            );
        }
        effects
    }

    fn on_append_timeout(&mut self, token: AppendToken, now: Now) -> Effects<StateReply> {
        self.on_append_result(token, Err(AppendError::RequestTimedOut), now)
    }

    fn take_actions(&mut self) -> Vec<Infallible> {
        Vec::new()
    }
}
