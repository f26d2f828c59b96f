//! Publishes, searches and drops the runs of a partition's index. Rules: SE-10, SE-11, SE-13, SE-15.
//!
//! **Crash safety**: one commit lists the new run, and schedules the deletion of those that it absorbs.
//! Until then, the new object is an orphan. **Consistency**: that commit fails if records may have been
//! replaced since the caller began to read them.

mod intact;
mod publisher;

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use futures::future::join_all;
use strandline_bucket::ObjectInfo;
use strandline_types::{LeaderEpoch, Offset};

use self::intact::{IntactRuns, is_superseded};
use self::publisher::Publisher;
use super::chain::PartitionChain;
use super::locks::PartitionLocks;
use crate::error::TieringError;
use crate::manifest::Manifest;
use crate::manifest::chain::{RecordsVersion, Verdict};
use crate::manifest::runs::{RunEntry, RunFields};
use crate::runs::builder::RunBuilder;
use crate::runs::candidates::Candidates;
use crate::runs::lookups::Lookups;
use crate::runs::plan::{RunLimits, uncovered};
use crate::runs::terms::TermGroups;
use crate::shared::Shared;

/// A run is built again once compaction has left less than its records divided by this.
const OUTGROWN_DIVISOR: u64 = 4;
/// A smaller run is not worth that.
const MIN_OUTGROWN_BYTES: u64 = 1 << 20;

/// A run of the newest known manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunInfo {
    /// The name of its object, relative to the partition's prefix.
    pub name: String,
    /// The offsets that it covers. The first ones may have expired.
    pub offsets: Range<Offset>,
    /// What it has hashed.
    pub fields: RunFields,
    /// The number of its pairs of a hash and a slice.
    pub entries: u64,
    /// The size of its object.
    pub object_bytes: u64,
    /// The first timestamp that its builder got, in ms, or -1.
    pub first_timestamp_ms: i64,
    /// The greatest one.
    pub max_timestamp_ms: i64,
    /// Whether this broker has found its object missing or corrupt.
    pub is_damaged: bool,
}

/// The stored part of a partition's index. It sends no request for a partition without runs.
#[derive(Debug)]
pub struct RemoteRuns {
    chain: Arc<PartitionChain>,
    intact: Arc<IntactRuns>,
    lookups: Arc<Lookups>,
    publisher: Publisher,
}

impl RemoteRuns {
    pub(super) fn new(
        shared: &Shared,
        chain: Arc<PartitionChain>,
        locks: Arc<PartitionLocks>,
    ) -> Self {
        let intact = Arc::new(IntactRuns::new(Arc::clone(&chain)));
        Self {
            publisher: Publisher::new(shared, Arc::clone(&chain), locks, Arc::clone(&intact)),
            lookups: Arc::clone(&shared.lookups),
            chain,
            intact,
        }
    }

    /// Returns a value that changes when records may have been added or replaced below the chain's end.
    /// Take it before you read the records of a run.
    pub fn records_version(&self) -> RecordsVersion {
        self.chain.records_version()
    }

    /// Returns the runs by their first offsets.
    pub fn list(&self) -> Vec<RunInfo> {
        let describe = |run: RunEntry| RunInfo {
            is_damaged: self.intact.is_damaged(&run),
            name: run.relative(),
            offsets: run.offsets,
            fields: run.fields,
            entries: run.entries,
            object_bytes: run.shape.object_bytes,
            first_timestamp_ms: run.times.first_ms,
            max_timestamp_ms: run.times.max_ms,
        };
        let runs = self.chain.manifest().runs();
        runs.into_iter().map(describe).collect()
    }

    /// Returns the size of all runs.
    pub fn object_bytes(&self) -> u64 {
        self.chain.manifest().index_bytes()
    }

    /// Returns the ascending tiered offsets that have no intact run of these `fields`.
    pub fn missing(&self, fields: &RunFields) -> Vec<Range<Offset>> {
        let manifest = self.chain.manifest();
        let tiered = manifest.log_start_offset..manifest.end_offset().unwrap_or(0);
        let runs = self.intact.of(&manifest);
        uncovered(tiered, runs.iter().filter(|run| run.fields == *fields))
    }

    /// Stores the builder's hashes as a run, which absorbs its smaller neighbours. Metadata level 5 must be active.
    ///
    /// Fails with [`TieringError::SegmentsChanged`] if `version` is outdated or the offsets are not tiered, and
    /// otherwise like an upload. After a store error, the run may still be committed.
    pub async fn publish(
        &self,
        builder: RunBuilder,
        version: RecordsVersion,
        limits: RunLimits,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let publish = (self.publisher).publish(builder, version, limits, epoch, now_ms);
        Box::pin(publish).await
    }

    /// Drops the runs that are damaged or superseded, and those whose records compaction has mostly removed.
    /// Without `wanted` fields, it drops all.
    pub async fn prune(
        &self,
        wanted: Option<&RunFields>,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let fewer = |manifest: &Manifest| {
            let intact = self.intact.of(manifest);
            let is_useful = |run: &&RunEntry| {
                wanted.is_some_and(|wanted| !is_superseded(run, wanted, &intact, manifest))
                    && !is_outgrown(run, manifest)
            };
            let kept = Vec::from_iter(intact.iter().filter(is_useful).cloned());
            (kept.len() < manifest.runs().len()).then_some(kept)
        };
        if fewer(&self.chain.manifest()).is_none() {
            return Ok(());
        }
        let edit = |manifest: &mut Manifest| {
            let Some(kept) = fewer(manifest) else {
                return Ok(Verdict::Keep);
            };
            manifest.set_runs(kept);
            Ok(Verdict::Write)
        };
        self.chain.commit(epoch, now_ms, edit).await.map(drop)
    }

    /// Returns the `offsets` that can have a match. `query` gives the terms for the fields of a run, or `None`
    /// if they cannot serve the search. Offsets without a usable run are candidates, so this cannot fail.
    pub async fn candidates(
        &self,
        offsets: Range<Offset>,
        mut query: impl FnMut(&RunFields) -> Option<TermGroups>,
    ) -> Candidates {
        let mut runs = self.intact.of(&self.chain.manifest());
        runs.retain(|run| run.overlaps(&offsets));
        let mut queries = HashMap::new();
        let mut lookups = Vec::new();
        for run in &runs {
            let groups = queries.entry(&run.fields);
            if let Some(groups) = groups.or_insert_with(|| query(&run.fields)).clone() {
                let hits = self.lookups.find(self.intact.stored(run), groups);
                lookups.push(async move { (run, hits.await) });
            }
        }
        let mut candidates = Candidates::all(offsets);
        for (run, hits) in join_all(lookups).await {
            match hits {
                Ok(hits) => candidates.narrow(run.offsets.clone(), &hits),
                Err(error) => self.intact.note_failure(run, &error),
            }
        }
        candidates
    }

    /// Notes the runs that are missing or truncated. The listing may be older than some of them.
    pub(super) async fn check_listing(&self, listed: &[ObjectInfo]) {
        for run in self.intact.of(&self.chain.manifest()) {
            let stored = self.intact.stored(&run);
            let is_listed = |object: &ObjectInfo| {
                object.size == run.shape.object_bytes && object.key == stored.key
            };
            if !listed.iter().any(is_listed)
                && let Err(error) = stored.check_size().await
            {
                self.intact.note_failure(&run, &error);
            }
        }
    }
}

/// Otherwise the index of a compacted topic would grow with all that was ever written to it.
fn is_outgrown(run: &RunEntry, manifest: &Manifest) -> bool {
    run.shape.object_bytes >= MIN_OUTGROWN_BYTES
        && (manifest.log_start_offset..manifest.cleaned_end()).contains(&run.offsets.start)
        && manifest.estimate_bytes(&run.offsets) < run.log_bytes / OUTGROWN_DIVISOR
}
