//! Verifies one partition: its manifests, sealed lists, segment objects and runs. Rules: SE-14.
//!
//! **Consistency**: the order of the reads prevents false alarms while a leader changes the partition.
//!
//! 1. List the objects, then read the newest manifest and check its segments.
//! 2. If an object is missing or unreferenced, read the newest manifest again.
//! 3. A missing object is lost only if it is still in the log, because a leader removes an object from
//!    the log before it deletes it.
//! 4. An unreferenced object counts only if it still exists, because a leader deletes an object before
//!    it drops the pending delete.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::{StreamExt, stream};
use strandline_bucket::{Bucket, ObjectInfo};

use super::finding::{Finding, FindingKind, InspectError};
use super::segment::{CHUNK_BYTES, PARALLEL_OBJECTS, SegmentChecker};
use super::snapshot::{PARALLEL_READS, Snapshot, read_manifest};
use super::unreferenced::Unreferenced;
use crate::error::TieringError;
use crate::invariants;
use crate::key::PartitionKeys;
use crate::manifest::Manifest;
use crate::producers::layer::Layer;
use crate::read::segment::SegmentRef;
use crate::runs::reader::StoredRun;
use crate::table::TABLE_TAG;
use crate::violation::Violation;

/// The progress of a verification. Another task may read it at any time.
#[derive(Debug, Default)]
pub struct VerifyProgress {
    /// Partitions to check; 0 until the bucket is listed.
    pub all_partitions: AtomicU64,
    /// Partitions that are done.
    pub partitions: AtomicU64,
    /// Segment objects that are done.
    pub segments: AtomicU64,
    /// Bytes of segment objects that passed their checks.
    pub bytes: AtomicU64,
}

/// The result for one partition.
#[derive(Debug, Default)]
pub(super) struct Checked {
    pub(super) has_objects: bool,
    pub(super) is_deleted: bool,
    pub(super) has_table: bool,
    /// The number of runs that passed their checks.
    pub(super) runs: u64,
    pub(super) findings: Vec<Finding>,
    /// `<topic>-<index>`, from any readable manifest.
    pub(super) name: Option<String>,
}

/// The verification of one partition.
#[derive(Debug)]
pub(super) struct PartitionCheck<'a> {
    pub(super) bucket: &'a Arc<Bucket>,
    pub(super) keys: &'a PartitionKeys,
    pub(super) segments: &'a SegmentChecker<'a>,
    pub(super) progress: &'a VerifyProgress,
    pub(super) orphan_before_ms: i64,
    pub(super) result: Checked,
}

impl PartitionCheck<'_> {
    pub(super) async fn run(mut self) -> Result<Checked, InspectError> {
        match self.bucket.list(self.keys.prefix(), None).await {
            Ok(listed) => self.check(&listed).await?,
            Err(error) => self.failed(self.keys.prefix(), error.into())?,
        }
        // A damaged newest manifest is read twice.
        self.result.findings.sort();
        self.result.findings.dedup();
        Ok(self.result)
    }

    async fn check(&mut self, listed: &[ObjectInfo]) -> Result<(), InspectError> {
        let bucket = self.bucket;
        let keys = self.keys;
        let orphan_before_ms = self.orphan_before_ms;
        self.result.has_objects = !listed.is_empty();
        self.check_manifests(listed).await?;
        let mut snapshot = match Snapshot::load(bucket, keys).await {
            Ok(snapshot) => snapshot,
            Err(error) => return self.failed(&keys.manifests(), error),
        };
        let mut missing = Vec::new();
        if let Some(snapshot) = &snapshot {
            missing = self.check_segments(snapshot, listed).await?;
            missing.extend(self.check_runs(&snapshot.manifest).await?);
        }
        let all = Unreferenced {
            keys,
            listed,
            snapshot: None,
            orphan_before_ms,
        };
        let before = Unreferenced {
            snapshot: snapshot.as_ref(),
            ..all
        };
        if !missing.is_empty() || !before.objects().is_empty() {
            snapshot = match Snapshot::load(bucket, keys).await {
                Ok(snapshot) => snapshot,
                Err(error) => return self.failed(&keys.manifests(), error),
            };
        }
        let after = Unreferenced {
            snapshot: snapshot.as_ref(),
            ..all
        };
        self.result.findings.extend(after.findings(bucket).await);
        snapshot.map_or(Ok(()), |snapshot| self.check_log(snapshot, missing))
    }

    /// Decodes all manifests, and checks that each may follow the previous one (T-3, T-5).
    async fn check_manifests(&mut self, listed: &[ObjectInfo]) -> Result<(), InspectError> {
        let bucket = self.bucket;
        let keys = self.keys;
        let numbers = listed.iter().filter_map(|o| keys.parse_manifest(&o.key));
        let mut manifests = stream::iter(numbers)
            .map(|number| async move { (read_manifest(bucket, keys, number).await, number) })
            .buffered(PARALLEL_READS);
        let mut previous: Option<Manifest> = None;
        let mut violations = Vec::new();
        let mut highest_epoch = None;
        let mut has_forked = false;
        while let Some((read, number)) = manifests.next().await {
            match read {
                Ok(manifest) => {
                    // Compare only direct successors of live manifests. Pruning leaves holes.
                    if let Some(before) = previous.filter(|m| m.number + 1 == number && !m.deleted)
                        && let Err(violation) = invariants::check_successor(&before, &manifest)
                    {
                        violations.push((before.number, violation));
                    }
                    has_forked |= Some(manifest.leader_epoch) < highest_epoch;
                    highest_epoch = highest_epoch.max(Some(manifest.leader_epoch));
                    previous = Some(manifest);
                }
                // The leader has pruned it.
                Err(error) if error.is_gone() => {}
                Err(error) => self.failed(&keys.manifest(number), error)?,
            }
        }
        let Some(newest) = previous else {
            return Ok(());
        };
        self.result.name = Some(format!("{}-{}", newest.topic, newest.partition));
        // Restored manifests are between those of later leaders, which have continued above them.
        if has_forked && highest_epoch == Some(newest.leader_epoch) {
            return Ok(());
        }
        for (before, violation) in violations {
            // A deposed leader may reuse a pruned number. That manifest is not part of the chain.
            if newest.superseded.iter().any(|old| old.number == before) {
                self.violated(&keys.manifest(before + 1), &violation);
            }
        }
        Ok(())
    }

    /// Checks all segment objects. Returns the missing ones, which retention may have deleted.
    async fn check_segments(
        &mut self,
        snapshot: &Snapshot,
        listed: &[ObjectInfo],
    ) -> Result<Vec<Finding>, InspectError> {
        let keys = self.keys;
        let checker = self.segments;
        let sizes: &HashMap<&str, u64> = &listed.iter().map(|o| (&*o.key, o.size)).collect();
        let mut checks = stream::iter(snapshot.segments.iter().filter(|entry| !entry.is_gap()))
            .map(|entry| async move {
                let segment = SegmentRef::new(keys, entry.clone(), CHUNK_BYTES);
                let size = sizes.get(&*segment.key).copied();
                (checker.check(&segment, size).await, segment)
            })
            .buffer_unordered(PARALLEL_OBJECTS);
        let mut missing = Vec::new();
        while let Some((checked, SegmentRef { key, entry, .. })) = checks.next().await {
            self.progress.segments.fetch_add(1, Ordering::Relaxed);
            let Err(error) = checked else { continue };
            let finding =
                Finding::from_error(&key, error)?.at(entry.base_offset, entry.last_offset);
            match finding.kind {
                FindingKind::Missing => missing.push(finding),
                _ => self.result.findings.push(finding),
            }
        }
        for part in snapshot.manifest.producer_parts() {
            if let Err(error) = Layer::read(self.bucket, keys, part, -1).await {
                let finding = Finding::from_error(&keys.absolute(&part.relative()), error)?;
                match finding.kind {
                    FindingKind::Missing => missing.push(finding),
                    _ => self.result.findings.push(finding),
                }
            }
        }
        Ok(missing)
    }

    /// Checks all runs. Returns the findings, which count only if the run is still listed afterwards.
    async fn check_runs(&mut self, manifest: &Manifest) -> Result<Vec<Finding>, InspectError> {
        let mut findings = Vec::new();
        for run in manifest.runs() {
            let offsets = run.offsets.clone();
            let stored = StoredRun::new(
                self.bucket,
                self.keys,
                manifest.topic_id,
                manifest.partition,
                run,
            );
            let key = stored.key.clone();
            let Err(error) = stored.verify().await else {
                self.result.runs += 1;
                continue;
            };
            let mut finding = Finding::from_error(&key, error)?.at(offsets.start, offsets.end - 1);
            if matches!(finding.kind, FindingKind::Missing | FindingKind::Corrupt) {
                finding.kind = FindingKind::DamagedRun;
                finding.detail += ". No record is lost, and searches still find them all";
            }
            findings.push(finding);
        }
        Ok(findings)
    }

    /// Reports the lost objects, the gaps and the unreadable lists of the final snapshot.
    fn check_log(
        &mut self,
        snapshot: Snapshot,
        mut missing: Vec<Finding>,
    ) -> Result<(), InspectError> {
        let keys = self.keys;
        let live = snapshot.live_names();
        let manifest_key = keys.manifest(snapshot.manifest.number);
        self.result.is_deleted = snapshot.manifest.deleted;
        self.result.has_table = snapshot.manifest.tagged.get(TABLE_TAG).is_some();
        // The manifest's decoder cannot check T-6 for the segments in sealed lists.
        for delete in &snapshot.manifest.pending_deletes {
            if live.contains(&delete.relative) {
                let violation = Violation::LiveObjectDeleted(delete.relative.clone());
                self.violated(&manifest_key, &violation);
            }
        }
        let findings = &mut self.result.findings;
        missing.retain(|lost| {
            // A borrowed object has another prefix.
            let name = keys.relative(&lost.key).or(lost.key.rsplit('/').next());
            name.is_some_and(|name| live.contains(name))
        });
        findings.extend(missing);
        for gap in snapshot.segments.iter().filter(|entry| entry.is_gap()) {
            let detail = "these records were lost before their upload, and consumers skip them";
            let finding = Finding::new(FindingKind::Gap, &manifest_key, detail);
            findings.push(finding.at(gap.base_offset, gap.last_offset));
        }
        findings.extend(snapshot.into_findings(keys)?);
        Ok(())
    }

    fn violated(&mut self, key: &str, violation: &Violation) {
        let finding = Finding::new(FindingKind::Corrupt, key, violation.to_string());
        self.result.findings.push(finding);
    }

    fn failed(&mut self, key: &str, error: TieringError) -> Result<(), InspectError> {
        self.result.findings.push(Finding::from_error(key, error)?);
        Ok(())
    }
}
