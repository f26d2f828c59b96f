//! Commits changes to one partition's manifest chain. No other module writes manifests.
//!
//! - **Consistency**: manifest n+1 is written only with put-if-absent, so one writer wins. A writer
//!   that loses reads the new manifest and decides again.
//! - **Fencing**: each leadership has its own epoch. A writer is fenced by a manifest with a
//!   greater epoch, or with the same epoch from another writer.
//! - **Crash safety**: a commit is one atomic write. Until then the previous manifest applies.
//! - **Retries**: after an error with an unknown outcome, the chain is reloaded before the next
//!   write.
//! - **Cancellation**: as after a crash, the next call reloads the chain.
//!
//! [`strandline_bucket::ObjectChain`] says when a write counts (T-10, T-11).

mod fork;
mod identity;
mod load;
mod sealing;
mod splice;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use strandline_bucket::{Appended, Bucket, Outcome};
use strandline_types::LeaderEpoch;
use tokio::sync::Mutex;

pub(crate) use self::identity::ChainIdentity;
use super::removal::{self, Removal};
use super::{Manifest, SealedLists, Superseded};
use crate::error::TieringError;
use crate::invariants;
use crate::key::PartitionKeys;
use crate::leadership::Leadership;
use crate::violation::Violation;

/// Retention settings of the manifest chain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChainOptions {
    /// The most segments that a sealed list collects.
    pub(crate) seal_segments: usize,
    /// The most segments that a manifest lists directly.
    pub(crate) inline_segments: usize,
    /// How long a replaced list stays in the bucket, in ms.
    pub(crate) delete_grace_ms: i64,
    /// Minimum number of old manifests to keep.
    pub(crate) keep_manifests: u64,
    /// Minimum time to keep an old manifest.
    pub(crate) manifest_grace: Duration,
}

/// The result of an edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Write the edited manifest. If it has replaced segments, their runs are dropped (SE-11).
    Write,
    /// Write the edited manifest, whose new segments have no record that the replaced ones lacked.
    Rewrite,
    /// Write the edited manifest, which may lack the oldest records for this reason.
    Remove(Removal),
    /// Nothing changed, write nothing.
    Keep,
}

/// Identifies the records below a chain's end. Uploads, merges, compaction and retention keep it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordsVersion(u64);

/// No two chains of a process share a version, so one cannot outlive the reopening of its partition.
fn new_records_version() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

struct Head {
    /// The newest manifest known; number 0 when there is none.
    manifest: Arc<Manifest>,
    /// False after a write with an unknown outcome.
    certain: bool,
    /// Whether a restored manifest with a higher number hides this one.
    is_hidden: bool,
    cleared: fork::CheckedManifests,
}

pub(crate) struct Chain {
    bucket: Arc<Bucket>,
    lists: Arc<SealedLists>,
    keys: Arc<PartitionKeys>,
    identity: ChainIdentity,
    options: ChainOptions,
    leadership: Leadership,
    /// Whether this process has written a manifest.
    has_written: AtomicBool,
    records_version: AtomicU64,
    head: Mutex<Head>,
    published: ArcSwap<Manifest>,
}

impl std::fmt::Debug for Chain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Chain")
            .field("keys", &self.keys)
            .finish_non_exhaustive()
    }
}

impl Chain {
    /// Reads the newest manifest.
    pub(crate) async fn open(
        bucket: Arc<Bucket>,
        lists: Arc<SealedLists>,
        keys: Arc<PartitionKeys>,
        identity: ChainIdentity,
        options: ChainOptions,
        leadership: Leadership,
    ) -> Result<Self, TieringError> {
        let empty = Arc::new(identity.empty());
        let chain = Self {
            bucket,
            lists,
            keys,
            identity,
            options,
            leadership,
            has_written: AtomicBool::new(false),
            records_version: AtomicU64::new(new_records_version()),
            head: Mutex::new(Head {
                manifest: Arc::clone(&empty),
                certain: false,
                cleared: fork::CheckedManifests::default(),
                is_hidden: false,
            }),
            published: ArcSwap::new(empty),
        };
        chain.reload(&mut *chain.head.lock().await).await?;
        Ok(chain)
    }

    /// Writes a tombstone after the newest manifest, without reading that manifest. The topic must
    /// be deleted. Open the chain afterwards to find out whether the tombstone is the head.
    pub(crate) async fn write_tombstone_unread(
        bucket: &Bucket,
        keys: &PartitionKeys,
        identity: &ChainIdentity,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let head = keys.chain().head_from(bucket, 0).await?;
        let tombstone = Manifest {
            number: head.unwrap_or(0).saturating_add(1),
            leader_epoch: 0,
            created_ms: now_ms,
            deleted: true,
            ..identity.empty()
        };
        let key = keys.manifest(tombstone.number);
        bucket.put_new(&key, tombstone.encode()).await?;
        Ok(())
    }

    /// Returns the newest known manifest.
    pub(crate) fn manifest(&self) -> Arc<Manifest> {
        self.published.load_full()
    }

    pub(crate) fn records_version(&self) -> RecordsVersion {
        RecordsVersion(self.records_version.load(Ordering::Acquire))
    }

    /// Returns `true` if this process has changed the chain.
    pub(crate) fn has_written(&self) -> bool {
        self.has_written.load(Ordering::Acquire)
    }

    /// Fails if `epoch` has ended or is fenced by the newest known manifest.
    pub(crate) fn check_leader(&self, epoch: LeaderEpoch) -> Result<(), TieringError> {
        self.leadership.check(epoch)?;
        self.check_not_fenced(&self.manifest(), epoch)
    }

    fn check_not_fenced(
        &self,
        manifest: &Manifest,
        epoch: LeaderEpoch,
    ) -> Result<(), TieringError> {
        let is_ours = manifest.writer_id == self.identity.writer_id;
        if manifest.leader_epoch < epoch || manifest.leader_epoch == epoch && is_ours {
            return Ok(());
        }
        Err(TieringError::Fenced {
            epoch,
            by_epoch: manifest.leader_epoch,
            by_writer: manifest.writer_id,
        })
    }

    /// Reads the newest manifest again, as a follower does.
    pub(crate) async fn refresh(&self) -> Result<(), TieringError> {
        self.reload(&mut *self.head.lock().await).await
    }

    /// Commits a change as the leader for `epoch`. `edit` receives the newest manifest, and runs
    /// again whenever another writer wins the race.
    ///
    /// Fails if `edit` fails, the epoch has ended or is fenced, or the store fails. After a store
    /// error, the change may still be committed. The next call reloads the chain to find out.
    pub(crate) async fn commit(
        &self,
        epoch: LeaderEpoch,
        now_ms: i64,
        edit: impl FnMut(&mut Manifest) -> Result<Verdict, TieringError>,
    ) -> Result<Arc<Manifest>, TieringError> {
        self.commit_as(epoch, false, now_ms, edit).await
    }

    /// Like [`Chain::commit`]. With `replaces_leader`, it also fences another writer of the same epoch.
    pub(crate) async fn commit_as(
        &self,
        epoch: LeaderEpoch,
        replaces_leader: bool,
        now_ms: i64,
        mut edit: impl FnMut(&mut Manifest) -> Result<Verdict, TieringError>,
    ) -> Result<Arc<Manifest>, TieringError> {
        let mut head = self.head.lock().await;
        if !head.certain {
            self.reload(&mut head).await?;
        }
        loop {
            self.leadership.check(epoch)?;
            if !replaces_leader || head.manifest.leader_epoch != epoch {
                self.check_not_fenced(&head.manifest, epoch)?;
            }
            if head.manifest.deleted {
                return Err(TieringError::Deleted);
            }
            // The leadership began during the reload.
            if head.is_hidden {
                self.reload(&mut head).await?;
                continue;
            }
            let mut next = Manifest::clone(&head.manifest);
            let verdict = edit(&mut next)?;
            let removal = match (verdict, removal::removed(&head.manifest, &next)) {
                (Verdict::Keep, _) => return Ok(Arc::clone(&head.manifest)),
                (Verdict::Write | Verdict::Rewrite, Some(offsets)) => {
                    return Err(Violation::RemovedWithoutReason(offsets.end).into());
                }
                (Verdict::Write | Verdict::Rewrite, None) => None,
                (Verdict::Remove(reason), offsets) => Some(reason).zip(offsets),
            };
            let replaced = match verdict {
                Verdict::Rewrite => Vec::new(),
                _ => head.manifest.replaced_in(&next),
            };
            let due_ms = now_ms.saturating_add(self.options.delete_grace_ms);
            next.settle_runs(&head.manifest, &replaced, due_ms);
            self.seal_old_segments(&mut next, now_ms).await?;
            self.prune(&mut next, now_ms).await;
            next.number = head.manifest.number + 1;
            next.writer_id = self.identity.writer_id;
            next.broker_id = self.identity.broker_id;
            next.leader_epoch = epoch;
            next.created_ms = now_ms;
            if head.manifest.number > 0 {
                next.superseded.push(Superseded {
                    number: head.manifest.number,
                    at_ms: now_ms,
                });
            }
            invariants::check(&next)?;
            invariants::check_successor(&head.manifest, &next)?;
            if self
                .write(&mut head, Arc::new(next), !replaced.is_empty())
                .await?
            {
                if let Some((reason, offsets)) = removal {
                    reason.log(&self.identity.topic, self.identity.partition, offsets);
                }
                return Ok(Arc::clone(&head.manifest));
            }
        }
    }

    /// Returns `true` if `next` is now the newest manifest, or `false` if another writer won.
    async fn write(
        &self,
        head: &mut Head,
        next: Arc<Manifest>,
        has_other_records: bool,
    ) -> Result<bool, TieringError> {
        let chain = self.keys.chain();
        // If this write is cancelled or fails halfway, the next write must reload the chain first.
        head.certain = false;
        let appended = match chain.append(&self.bucket, next.number, next.encode()).await {
            Ok(appended) => appended,
            Err(error) => {
                head.certain = error.outcome() == Outcome::NotDone;
                return Err(error.into());
            }
        };
        if appended == Appended::Head {
            self.has_written.store(true, Ordering::Release);
            self.publish(head, next, has_other_records);
            return Ok(true);
        }
        self.reload(head).await?;
        let key = chain.key(next.number);
        if head.manifest.number < next.number {
            return Err(TieringError::NotListed { key });
        }
        tracing::info!(key, writer = %head.manifest.writer_id, epoch = head.manifest.leader_epoch, "another writer has advanced the chain");
        // No other writer prunes a number that was written twice. A recent one must stay taken,
        // because the search for forks trusts it.
        let mut superseded = head.manifest.superseded.iter();
        let awaits_pruning =
            !head.manifest.deleted && superseded.any(|superseded| superseded.number == next.number);
        if head.manifest.number > next.number
            && appended == Appended::NotHead
            && !awaits_pruning
            && let Err(error) = self.bucket.delete_many(&[key]).await
        {
            tracing::debug!(%error, "cannot delete an outdated manifest");
        }
        Ok(false)
    }

    /// Publishes a manifest from the bucket. Nothing says what has happened to the records since the known one.
    fn publish_loaded(&self, head: &mut Head, manifest: Arc<Manifest>) {
        let is_other = manifest != head.manifest;
        self.publish(head, manifest, is_other);
    }

    fn publish(&self, head: &mut Head, manifest: Arc<Manifest>, has_other_records: bool) {
        self.published.store(Arc::clone(&manifest));
        // In this order, a reader that has the new version cannot read the old records.
        if has_other_records {
            (self.records_version).store(new_records_version(), Ordering::Release);
        }
        *head = Head {
            manifest,
            certain: true,
            cleared: head.cleared,
            is_hidden: false,
        };
    }
}
