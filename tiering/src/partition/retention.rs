//! Retention of a partition's cold tier. Rules: S-21, S-22.
//!
//! **Crash safety**: the manifest lists an expired object until it is deleted, so no object leaks.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::{LeaderEpoch, Offset};

use super::chain::PartitionChain;
use super::locks::PartitionLocks;
use crate::error::TieringError;
use crate::expire::{Bookmark, ExpirePlan, ExpireRequest, ExpireWithUpload, Expired};
use crate::manifest::chain::Verdict;
use crate::manifest::removal::Removal;
use crate::manifest::{Manifest, ManifestView, PendingDelete, SealedPointer};

/// Number of objects per delete call. Progress is tracked per batch.
const DELETE_BATCH_SIZE: usize = 1000;
/// The bookmarks of retention itself, and of the search for a lowered retention's start.
const FRONT: usize = 0;
const LOOK_AHEAD: usize = 1;

/// Expires the oldest segments of a partition's chain, and deletes their objects after the grace period.
/// Kafka's counterpart is `RLMExpirationTask`.
#[derive(Debug)]
pub struct Retention {
    chain: Arc<PartitionChain>,
    locks: Arc<PartitionLocks>,
    /// Where earlier runs stopped in a sealed list, so that an idle run need not fetch it.
    bookmarks: Mutex<[Option<Bookmark>; 2]>,
}

impl Retention {
    pub(super) fn new(chain: Arc<PartitionChain>, locks: Arc<PartitionLocks>) -> Self {
        Self {
            chain,
            locks,
            bookmarks: Mutex::default(),
        }
    }

    /// Applies retention by committing a new log start offset. A later call deletes the expired
    /// objects after the grace period. Call this periodically even if retention is unlimited.
    pub async fn expire(
        &self,
        request: ExpireRequest,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Expired, TieringError> {
        self.expire_for(Removal::DeleteRecords, request, epoch, now_ms)
            .await
    }

    /// Returns the log start offset that [`Retention::expire`] would reach. Changes nothing.
    pub async fn start_after_expiry(
        &self,
        request: &ExpireRequest,
        now_ms: i64,
    ) -> Result<Offset, TieringError> {
        if let Some(start) = self.known_start_after_expiry(request, now_ms) {
            return Ok(start);
        }
        let view = self.chain.view();
        let mut plan = new_plan(view.manifest(), request, u64::MAX, now_ms);
        for list in &view.manifest().sealed {
            if plan.skips(list) {
                continue;
            }
            let live = view.live_segments(list).await?;
            if let Some(at) = live.iter().position(|entry| !plan.removes(entry)) {
                self.bookmarks.lock()[LOOK_AHEAD] =
                    Some(Bookmark::new(list, &live[..at], &live[at]));
                return Ok(plan.log_start_offset);
            }
        }
        view.manifest()
            .inline
            .iter()
            .all(|entry| plan.removes(entry));
        Ok(plan.log_start_offset)
    }

    /// Like [`Retention::start_after_expiry`], but returns `None` instead of reading a sealed list.
    pub fn known_start_after_expiry(&self, request: &ExpireRequest, now_ms: i64) -> Option<Offset> {
        let manifest = self.chain.manifest();
        let plan = new_plan(&manifest, request, u64::MAX, now_ms);
        Some(
            plan.without_lists(&manifest, &*self.bookmarks.lock())?
                .log_start_offset,
        )
    }

    /// Like [`Retention::expire`]. `start_reason` says why the request's log start has moved.
    pub async fn expire_for(
        &self,
        start_reason: Removal,
        mut request: ExpireRequest,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Expired, TieringError> {
        let due_by_ms = if request.without_grace {
            i64::MAX
        } else {
            now_ms
        };
        self.chain.check_leader(epoch)?;
        let end_offset = self.chain.view().end_offset();
        let deleted = self
            .delete_due(self.chain.view().manifest(), due_by_ms)
            .await;
        let _table_waits = self.locks.shared_commit().await;
        loop {
            let view = self.chain.view();
            if view.end_offset() != end_offset {
                // A late commit has tiered some of these bytes, and they must not count twice.
                request.local_unuploaded_bytes = 0;
            }
            let limit = self.expiry_limit(view.manifest(), &request, &deleted);
            let planned = self.plan_expiry(&view, &request, limit, now_ms).await;
            if planned.as_ref().is_err_and(TieringError::is_gone) {
                // A deposed leader may have expired the sealed list.
                self.chain.refresh().await?;
            }
            let planned = planned?;
            let plan = &planned.plan;
            let reason = match plan.log_start_offset > request.log_start_offset {
                true => Removal::Retention,
                false => start_reason,
            };
            let Some(committed) = self
                .commit_expiry(&view, &planned, reason, &deleted, epoch, now_ms)
                .await?
            else {
                continue;
            };
            self.count_expired(plan.segments);
            return Ok(Expired {
                log_start_offset: committed.log_start_offset,
                segments: plan.segments,
                bytes: plan.bytes,
                has_more: plan.has_more,
            });
        }
    }

    pub(super) fn count_expired(&self, segments: u64) {
        if segments > 0 {
            let expired = &self.chain.metrics().expired_segments;
            expired.get_or_create(&self.chain.label()).inc_by(segments);
        }
    }

    /// Plans an upload's expiry. Returns `None` after a failure, which must not delay the upload.
    pub(super) async fn plan_shared_expiry(
        &self,
        by: ExpireWithUpload,
        now_ms: i64,
    ) -> Option<SharedExpiry> {
        let view = self.chain.view();
        let request = ExpireRequest {
            log_start_offset: 0,
            retention_ms: by.retention_ms,
            arrival_grace: by.arrival_grace,
            retention_bytes: -1,
            local_unuploaded_bytes: 0,
            without_grace: false,
        };
        // Deletions cost nothing, and repeating them keeps a change of the clock from leaking objects.
        let deleted = self
            .delete_due(view.manifest(), by.deleted_by_ms.min(by.confirmed_ms))
            .await;
        let start_ms = by.arrival_grace.retention_start_ms(
            view.oldest_times()?,
            by.retention_ms,
            by.confirmed_ms,
        );
        let is_due = start_ms <= by.confirmed_ms.saturating_sub(by.retention_ms);
        let planned = if is_due {
            let limit = self.expiry_limit(view.manifest(), &request, &deleted);
            self.plan_expiry(&view, &request, limit, by.confirmed_ms)
                .await
                .ok()?
        } else {
            PlannedExpiry {
                plan: ExpirePlan::new(&request, 0, 0, 0, now_ms),
                front: ExpiredEntries::default(),
            }
        };
        Some(SharedExpiry {
            number: view.manifest().number,
            planned,
            deleted,
            due_ms: self.chain.delete_due_ms(now_ms),
        })
    }

    /// Deletes the objects whose grace period is over, but writes no manifest.
    pub async fn delete_expired(
        &self,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        self.chain.check_leader(epoch)?;
        let manifest = self.chain.manifest();
        let due = manifest
            .pending_deletes
            .iter()
            .filter(|pending| pending.due_ms <= now_ms);
        let keys: Vec<_> = due
            .map(|pending| self.chain.keys().absolute(&pending.relative))
            .collect();
        for batch in keys.chunks(DELETE_BATCH_SIZE) {
            self.chain.bucket().delete_many(batch).await?;
        }
        Ok(())
    }

    /// Commits the plan. Returns `None` if the chain has advanced since the plan was made.
    async fn commit_expiry(
        &self,
        view: &ManifestView,
        planned: &PlannedExpiry,
        reason: Removal,
        deleted: &HashSet<String>,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Option<Arc<Manifest>>, TieringError> {
        let due_ms = self.chain.delete_due_ms(now_ms);
        let mut is_plan_current = true;
        let committed = self
            .chain
            .commit(epoch, now_ms, |manifest| {
                is_plan_current = manifest.number == view.manifest().number;
                if !is_plan_current {
                    return Ok(Verdict::Keep);
                }
                let changed = apply(manifest, planned, deleted, due_ms);
                Ok(if changed {
                    Verdict::Remove(reason)
                } else {
                    Verdict::Keep
                })
            })
            .await?;
        Ok(is_plan_current.then_some(committed))
    }

    async fn plan_expiry(
        &self,
        view: &ManifestView,
        request: &ExpireRequest,
        max_segments: u64,
        now_ms: i64,
    ) -> Result<PlannedExpiry, TieringError> {
        let manifest = view.manifest();
        let mut front = ExpiredEntries::default();
        let known = new_plan(manifest, request, max_segments, now_ms)
            .without_lists(manifest, &*self.bookmarks.lock());
        if let Some(plan) = known.filter(|plan| plan.segments == 0) {
            return Ok(PlannedExpiry { plan, front });
        }
        let mut plan = new_plan(manifest, request, max_segments, now_ms);
        for pointer in &manifest.sealed {
            let live = view.live_segments(pointer).await?;
            let removed = live.iter().take_while(|entry| plan.removes(*entry)).count();
            front.names.extend(
                live.iter()
                    .take(removed)
                    .filter(|entry| !entry.is_gap())
                    .map(|entry| entry.name().relative()),
            );
            if let Some(first) = live.get(removed) {
                if removed > 0 {
                    let bytes = live.iter().skip(removed).map(|entry| entry.log_bytes).sum();
                    let partial = SealedPointer {
                        base_offset: first.base_offset,
                        removed: pointer.removed + removed as u32,
                        log_bytes: bytes,
                        ..pointer.clone()
                    };
                    front.partial = Some(partial.with_first(first));
                } else {
                    self.bookmarks.lock()[FRONT] = Some(Bookmark::new(pointer, &[], first));
                }
                return Ok(PlannedExpiry { plan, front });
            }
            front.lists += 1;
            front.names.push(pointer.relative.clone());
        }
        let removed = manifest
            .inline
            .iter()
            .take_while(|entry| plan.removes(*entry))
            .count();
        let names = manifest
            .inline
            .iter()
            .take(removed)
            .filter(|entry| !entry.is_gap())
            .map(|entry| entry.name().relative());
        front.names.extend(names);
        front.inline = removed;
        Ok(PlannedExpiry { plan, front })
    }

    /// Returns how many segments may expire now. There is no limit if the new log start is at or
    /// past the tiered end, because then no segment may remain.
    fn expiry_limit(
        &self,
        manifest: &Manifest,
        request: &ExpireRequest,
        deleted: &HashSet<String>,
    ) -> u64 {
        let is_beyond = |end| request.log_start_offset >= end;
        if manifest.end_offset().is_some_and(is_beyond) {
            return u64::MAX;
        }
        let pending = manifest.pending_deletes.iter();
        let pending = pending.filter(|p| !deleted.contains(&p.relative)).count();
        self.chain.max_pending_deletes().saturating_sub(pending) as u64
    }

    /// Returns `true` if a pending delete is due, or if its due time needs correcting because a
    /// clock was ahead.
    pub fn has_due_deletes(&self, now_ms: i64) -> bool {
        let latest_ms = self.chain.delete_due_ms(now_ms);
        let manifest = self.chain.manifest();
        let mut pending = manifest.pending_deletes.iter();
        pending.any(|object| object.due_ms <= now_ms || object.due_ms > latest_ms)
    }

    /// Deletes the objects that are due by `due_by_ms`, and returns the names of the deleted
    /// objects.
    async fn delete_due(&self, manifest: &Manifest, due_by_ms: i64) -> HashSet<String> {
        let due = manifest
            .pending_deletes
            .iter()
            .filter(|pending| pending.due_ms <= due_by_ms);
        let due: Vec<&str> = due.map(|pending| pending.relative.as_str()).collect();
        let mut deleted = HashSet::new();
        for batch in due.chunks(DELETE_BATCH_SIZE) {
            let keys: Vec<String> = batch
                .iter()
                .map(|name| self.chain.keys().absolute(name))
                .collect();
            if let Err(error) = self.chain.bucket().delete_many(&keys).await {
                tracing::warn!(%error, "cannot delete expired objects from the bucket; the next retention run will retry");
                break;
            }
            deleted.extend(batch.iter().map(|name| (*name).to_owned()));
        }
        deleted
    }
}

fn new_plan(
    manifest: &Manifest,
    request: &ExpireRequest,
    max_segments: u64,
    now_ms: i64,
) -> ExpirePlan {
    let start = manifest.log_start_offset;
    let bytes = manifest.log_bytes();
    ExpirePlan::new(request, start, bytes, max_segments, now_ms)
}

/// The result of retention for one manifest.
#[derive(Debug)]
struct PlannedExpiry {
    plan: ExpirePlan,
    front: ExpiredEntries,
}

/// The entries that expiry removes from the front of a manifest.
#[derive(Debug, Default)]
struct ExpiredEntries {
    lists: usize,
    partial: Option<SealedPointer>,
    inline: usize,
    names: Vec<String>,
}

/// Retention by age that an upload's manifest also commits.
#[derive(Debug)]
pub(super) struct SharedExpiry {
    /// The manifest for which it was planned.
    number: u64,
    planned: PlannedExpiry,
    deleted: HashSet<String>,
    due_ms: i64,
}

impl SharedExpiry {
    /// Returns the verdict for a manifest that has just got a new segment.
    pub(super) fn apply(&self, manifest: &mut Manifest) -> Verdict {
        match manifest.number == self.number
            && apply(manifest, &self.planned, &self.deleted, self.due_ms)
        {
            true => Verdict::Remove(Removal::Retention),
            false => Verdict::Write,
        }
    }

    /// Returns how many segments have expired if the upload has written this manifest.
    pub(super) fn segments_in(&self, number: u64) -> u64 {
        if number == self.number + 1 {
            self.planned.plan.segments
        } else {
            0
        }
    }
}

/// Returns `true` if the manifest has changed.
fn apply(
    manifest: &mut Manifest,
    planned: &PlannedExpiry,
    deleted: &HashSet<String>,
    due_ms: i64,
) -> bool {
    let PlannedExpiry { plan, front } = planned;
    let start = manifest.log_start_offset;
    let deletes = manifest.pending_deletes.len();
    manifest
        .pending_deletes
        .retain(|p| !deleted.contains(&p.relative));
    let mut deletes_changed = manifest.pending_deletes.len() != deletes;
    for pending in &mut manifest.pending_deletes {
        // Clamp times written by a clock that was ahead.
        deletes_changed |= pending.due_ms > due_ms;
        pending.due_ms = pending.due_ms.min(due_ms);
    }
    remove_front(manifest, front, due_ms);
    manifest.log_start_offset = start.max(plan.log_start_offset);
    trim_epochs(manifest);
    plan.segments > 0 || deletes_changed || manifest.log_start_offset != start
}

fn remove_front(manifest: &mut Manifest, front: &ExpiredEntries, due_ms: i64) {
    manifest
        .sealed
        .drain(..front.lists.min(manifest.sealed.len()));
    if let Some(partial) = &front.partial
        && let Some(first) = manifest.sealed.first_mut()
    {
        *first = partial.clone();
    }
    manifest
        .inline
        .drain(..front.inline.min(manifest.inline.len()));
    let names = front.names.iter().cloned();
    let deletes = names.map(|relative| PendingDelete { relative, due_ms });
    manifest.pending_deletes.extend(deletes);
    if manifest.end_offset().is_none() {
        manifest.set_producer_parts(&[], due_ms);
    }
}

/// Removes the epochs that end at or below the log start offset.
fn trim_epochs(manifest: &mut Manifest) {
    let start = manifest.log_start_offset;
    let ended = manifest
        .epochs
        .iter()
        .skip(1)
        .take_while(|next| next.start_offset <= start)
        .count();
    manifest.epochs.drain(..ended);
}
