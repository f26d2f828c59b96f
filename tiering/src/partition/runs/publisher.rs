//! Uploads a new run together with those that it absorbs, and commits it. Rules: SE-11, SE-15, T-4, T-13.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::{Background, random_uuid};
use strandline_types::{LeaderEpoch, Offset};
use tokio::sync::Semaphore;

use super::intact::{IntactRuns, is_superseded};
use crate::error::TieringError;
use crate::manifest::Manifest;
use crate::manifest::chain::{RecordsVersion, Verdict};
use crate::manifest::runs::{RunEntry, RunShape};
use crate::partition::chain::PartitionChain;
use crate::partition::locks::PartitionLocks;
use crate::runs::builder::{RunBuilder, SortedRun};
use crate::runs::merge::Merge;
use crate::runs::plan::{MergePlan, RunLimits};
use crate::runs::reader::StoredRun;
use crate::shared::Shared;
use crate::upload::Transfers;

#[derive(Debug)]
pub(super) struct Publisher {
    chain: Arc<PartitionChain>,
    locks: Arc<PartitionLocks>,
    intact: Arc<IntactRuns>,
    transfers: Arc<Transfers>,
    background: Background,
    /// Limits the broker's merges, and so their memory.
    merges: Arc<Semaphore>,
}

impl Publisher {
    pub(super) fn new(
        shared: &Shared,
        chain: Arc<PartitionChain>,
        locks: Arc<PartitionLocks>,
        intact: Arc<IntactRuns>,
    ) -> Self {
        Self {
            chain,
            locks,
            intact,
            transfers: Arc::clone(&shared.transfers),
            background: shared.uploads.clone(),
            merges: Arc::clone(&shared.run_merges),
        }
    }

    /// See [`super::RemoteRuns::publish`].
    pub(super) async fn publish(
        &self,
        builder: RunBuilder,
        version: RecordsVersion,
        limits: RunLimits,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        if builder.offsets().is_empty() {
            return Ok(());
        }
        let clock = self.chain.bucket().clock();
        let began = clock.instant();
        self.chain.check_may_upload(epoch)?;
        self.check_current(&self.chain.manifest(), &builder.offsets(), version)?;
        let fields = builder.fields().clone();
        let sorted = self.transfers.blocking(|| builder.into_sorted()).await?;
        let new = RunEntry {
            leader_epoch: epoch,
            uuid: random_uuid(),
            offsets: sorted.offsets.clone(),
            fields,
            entries: sorted.entries.len() as u64,
            slices: sorted.slice_ends.len() as u32,
            shape: RunShape::default(),
            log_bytes: self.chain.manifest().estimate_bytes(&sorted.offsets),
            times: sorted.times,
        };
        let _merge = self.merges.acquire().await;
        let _upload = self.locks.upload().await;
        self.chain.check_may_upload(epoch)?;
        let run = self.write(new, Arc::new(sorted), limits, now_ms).await?;
        let stored = self.intact.stored(&run);
        // The grace period of the absorbed runs starts at the commit.
        let took_ms = i64::try_from(clock.since(began).as_millis()).unwrap_or(i64::MAX);
        let now_ms = now_ms.saturating_add(took_ms);
        let committed = self.commit(&stored, version, epoch, now_ms).await;
        // The deletion of the partition may have listed its objects before this one arrived.
        let is_unused = matches!(committed, Err(TieringError::SegmentsChanged));
        if (is_unused || self.chain.manifest().deleted)
            && let Err(error) = self.chain.bucket().delete_many(&[stored.key]).await
        {
            tracing::debug!(%error, "an unused run remains until the next sweep");
        }
        committed
    }

    /// Uploads the new entries with their neighbours. It leaves out a neighbour that is unreadable for good.
    async fn write(
        &self,
        new: RunEntry,
        sorted: Arc<SortedRun>,
        limits: RunLimits,
        now_ms: i64,
    ) -> Result<RunEntry, TieringError> {
        let manifest = self.chain.manifest();
        let mut neighbours = self.intact.of(&manifest);
        // A merge would keep the hashes of expired records for longer.
        neighbours.retain(|run| run.offsets.start >= manifest.log_start_offset);
        let mut new = new;
        loop {
            let plan = MergePlan::new(new.clone(), &neighbours, limits, now_ms);
            let error = match self.upload(&plan, Arc::clone(&sorted)).await {
                Ok(shape) => {
                    return Ok(RunEntry {
                        shape,
                        ..plan.merged
                    });
                }
                Err(error) => error,
            };
            let key = match &error {
                TieringError::Bucket(error) if !error.is_retriable() => Some(error.key()),
                other => other.damaged_key(),
            };
            let name = key.and_then(|key| self.chain.keys().relative(key));
            let is_cause = |run: &&RunEntry| Some(run.relative().as_str()) == name;
            let Some(unreadable) = plan.absorbed.iter().find(is_cause) else {
                return Err(error);
            };
            self.intact.note_failure(unreadable, &error);
            neighbours.retain(|run| run != unreadable);
            new.uuid = random_uuid();
        }
    }

    async fn upload(
        &self,
        plan: &MergePlan,
        sorted: Arc<SortedRun>,
    ) -> Result<RunShape, TieringError> {
        let bucket = Arc::clone(self.chain.bucket());
        let target = self.intact.stored(&plan.merged);
        let absorbed = Vec::from_iter(plan.absorbed.iter().map(|run| self.intact.stored(run)));
        let upload = self.background.run("upload a run", async move {
            let merge = Merge::open(target.layout, sorted, absorbed).await?;
            merge.upload(&bucket, &target.key).await
        });
        upload.await.ok_or(TieringError::Cancelled)?
    }

    async fn commit(
        &self,
        stored: &StoredRun,
        version: RecordsVersion,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let new = &stored.run;
        let _table_waits = self.locks.shared_commit().await;
        loop {
            // T-13: if the chain advances after this check, a sweep may have deleted the object.
            let checked_at = self.chain.manifest().number;
            match stored.check_size().await {
                Err(error) if error.is_gone() => return Err(TieringError::Swept(new.relative())),
                checked => checked?,
            }
            let mut is_done = true;
            let edit = |manifest: &mut Manifest| {
                let is_listed = manifest.runs().contains(new);
                is_done = is_listed || manifest.number == checked_at;
                if is_listed || !is_done {
                    return Ok(Verdict::Keep);
                }
                self.check_current(manifest, &new.offsets, version)?;
                self.insert(manifest, new)
            };
            self.chain.commit(epoch, now_ms, edit).await?;
            if is_done {
                return Ok(());
            }
        }
    }

    /// Lists `new` in place of the runs that it makes useless, which include the absorbed ones.
    fn insert(&self, manifest: &mut Manifest, new: &RunEntry) -> Result<Verdict, TieringError> {
        let name = new.relative();
        let mut pending = manifest.pending_deletes.iter();
        if pending.any(|pending| pending.relative == name) {
            return Err(TieringError::Swept(name));
        }
        let is_within = |run: &RunEntry| {
            new.offsets.start <= run.offsets.start && run.offsets.end <= new.offsets.end
        };
        let mut runs = self.intact.of(manifest);
        runs.retain(|run| run.fields != new.fields || !is_within(run));
        let at = runs.partition_point(|run| run.offsets.start < new.offsets.start);
        runs.insert(at, new.clone());
        let is_useful = |run: &&RunEntry| !is_superseded(run, &new.fields, &runs, manifest);
        let kept = runs.iter().filter(is_useful).cloned().collect();
        manifest.set_runs(kept);
        Ok(Verdict::Write)
    }

    fn check_current(
        &self,
        manifest: &Manifest,
        offsets: &Range<Offset>,
        version: RecordsVersion,
    ) -> Result<(), TieringError> {
        let is_tiered = offsets.start >= 0
            && offsets.end > manifest.log_start_offset
            && Some(offsets.end) <= manifest.end_offset();
        match is_tiered && version == self.chain.records_version() {
            true => Ok(()),
            false => Err(TieringError::SegmentsChanged),
        }
    }
}
