//! Reads a partition's newest manifest together with its sealed lists.
//!
//! **Consistency**: a leader may prune the manifest or expire a list during the read. The read then
//! starts again with the newer manifest.

use std::collections::HashSet;

use futures::{StreamExt, stream};
use strandline_bucket::Bucket;

use super::finding::{Finding, InspectError};
use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::{Manifest, SealedPointer, SegmentEntry, decode_sealed};

/// Number of manifests or sealed lists of one partition that are read concurrently.
pub(super) const PARALLEL_READS: usize = 8;
/// How often a read starts again before a missing object counts as an error.
const MAX_RESTARTS: usize = 10;

/// A partition's log according to one manifest.
#[derive(Debug)]
pub(crate) struct Snapshot {
    pub(super) manifest: Manifest,
    /// The segments and gaps of the log, oldest first, except for those in `bad_lists`.
    pub(crate) segments: Vec<SegmentEntry>,
    pub(crate) bad_lists: Vec<(SealedPointer, TieringError)>,
}

impl Snapshot {
    /// Returns `None` if the partition has no manifest.
    pub(crate) async fn load(
        bucket: &Bucket,
        keys: &PartitionKeys,
    ) -> Result<Option<Self>, TieringError> {
        let mut missing = HashSet::new();
        let mut restarts = 0;
        while let Some(manifest) = newest_manifest(bucket, keys).await? {
            let snapshot = Self::with_lists(bucket, keys, manifest).await;
            let known = missing.len();
            let gone = snapshot
                .bad_lists
                .iter()
                .filter(|(_, error)| error.is_gone());
            missing.extend(gone.map(|(pointer, _)| pointer.uuid));
            // A list is lost if it was already missing before this manifest was read.
            if missing.len() == known || restarts == MAX_RESTARTS {
                return Ok(Some(snapshot));
            }
            restarts += 1;
        }
        Ok(None)
    }

    async fn with_lists(bucket: &Bucket, keys: &PartitionKeys, manifest: Manifest) -> Self {
        let mut segments = Vec::new();
        let mut bad_lists = Vec::new();
        let mut lists = stream::iter(manifest.sealed.clone())
            .map(|pointer| async move { (read_list(bucket, keys, &pointer).await, pointer) })
            .buffered(PARALLEL_READS);
        while let Some((list, pointer)) = lists.next().await {
            match list {
                Ok(list) => segments.extend(list.into_iter().skip(pointer.removed as usize)),
                Err(error) => bad_lists.push((pointer, error)),
            }
        }
        segments.extend_from_slice(&manifest.inline);
        Self {
            manifest,
            segments,
            bad_lists,
        }
    }

    /// Returns the relative names of the log's segment objects, sealed lists, producer objects and runs.
    pub(super) fn live_names(&self) -> HashSet<String> {
        let stored = self.segments.iter().filter(|entry| !entry.is_gap());
        let lists = self
            .manifest
            .sealed
            .iter()
            .map(|list| list.relative.clone());
        stored
            .map(|entry| entry.name().relative())
            .chain(lists)
            .chain(self.manifest.runs().iter().map(|run| run.relative()))
            .chain(
                self.manifest
                    .producer_parts()
                    .iter()
                    .map(|part| part.relative()),
            )
            .collect()
    }

    /// Returns `true` if `offset` is in a list that cannot be read.
    pub(super) fn is_in_bad_list(&self, offset: i64) -> bool {
        let mut lists = self.bad_lists.iter();
        lists.any(|(list, _)| (list.base_offset..=list.last_offset).contains(&offset))
    }

    /// Returns a finding for each list that cannot be read.
    pub(super) fn into_findings(self, keys: &PartitionKeys) -> Result<Vec<Finding>, InspectError> {
        let findings = self.bad_lists.into_iter().map(|(list, error)| {
            let finding = Finding::from_error(&keys.absolute(&list.relative), error)?;
            Ok(finding.at(list.base_offset, list.last_offset))
        });
        findings.collect()
    }
}

/// Returns `None` if the partition has no manifest.
pub(super) async fn newest_manifest(
    bucket: &Bucket,
    keys: &PartitionKeys,
) -> Result<Option<Manifest>, TieringError> {
    let mut restarts = 0;
    loop {
        let listed = bucket.list(&keys.manifests(), None).await?;
        let numbers = listed.iter().filter_map(|o| keys.parse_manifest(&o.key));
        let Some(number) = numbers.max() else {
            return Ok(None);
        };
        match read_manifest(bucket, keys, number).await {
            Err(error) if error.is_gone() && restarts < MAX_RESTARTS => restarts += 1,
            other => return other.map(Some),
        }
    }
}

/// Reads a manifest, and checks that it is stored under its own key.
pub(super) async fn read_manifest(
    bucket: &Bucket,
    keys: &PartitionKeys,
    number: u64,
) -> Result<Manifest, TieringError> {
    let key = keys.manifest(number);
    let found =
        retry_corrupt(|| async { Manifest::decode(&key, &bucket.get(&key).await?) }).await?;
    let own_keys = PartitionKeys::new(&found.cluster_id, found.topic_id, found.partition)?;
    match own_keys.manifest(found.number) {
        own if own == key => Ok(found),
        own => Err(TieringError::corrupt(
            &key,
            format!("it belongs at '{own}'"),
        )),
    }
}

async fn read_list(
    bucket: &Bucket,
    keys: &PartitionKeys,
    pointer: &SealedPointer,
) -> Result<Vec<SegmentEntry>, TieringError> {
    let key = keys.absolute(&pointer.relative);
    retry_corrupt(|| async {
        let list = decode_sealed(pointer, &bucket.get(&key).await?);
        list.map_err(|error| TieringError::undecodable(&key, error))
    })
    .await
}
