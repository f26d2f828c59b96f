//! Reads, copies and deletes the objects that an Iceberg table has in the bucket.
//!
//! **Consistency**: another broker's clean-up can make an object look lost. The table has then
//! changed, so the commit of a repair fails.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::Bucket;
use strandline_tiering::{TableFile, TableState};

use super::groups::{Group, Groups};
use super::locations::{Locations, sequence_of};
use super::manifest::decode_manifest;
use super::metadata::{Snapshot, TableMetadata};
use super::snapshot::{Change, Entries, Share};
use super::statistics::{self, Statistics};
use crate::error::LakeError;
use crate::footer;

const PARALLEL_REQUESTS: usize = 8;
/// Each commit rewrites a partition's manifest, so its older files lose their column statistics beyond this many.
const MAX_STATISTICS: usize = 100_000;
/// Further footers of a partition wait for the next update, so that they delay no new rows.
const MAX_FOOTERS: usize = 128;

#[derive(Debug)]
pub(super) struct Objects {
    pub(super) bucket: Arc<Bucket>,
    pub(super) locations: Locations,
}

impl Objects {
    pub(super) fn is_ours(&self, table: &TableMetadata, snapshot: &Snapshot) -> bool {
        self.locations
            .avro_key(table, &snapshot.manifest_list)
            .is_some()
    }

    /// Returns `None` if the list is missing, damaged, or from another writer.
    pub(super) async fn manifests(
        &self,
        table: &TableMetadata,
        of: &Snapshot,
    ) -> Result<Option<Groups>, LakeError> {
        self.get(table, &of.manifest_list, Groups::decode).await
    }

    /// Reads the manifests of a group.
    pub(super) async fn open<'s>(
        &self,
        table: &TableMetadata,
        group: Group,
    ) -> Result<Change<'s>, LakeError> {
        let mut entries = HashMap::<i32, Entries>::new();
        let mut is_damaged = false;
        for listed in &group.listed {
            let found = self
                .get(table, &listed.url, |file| decode_manifest(file, listed))
                .await?;
            is_damaged |= found.is_none();
            for entry in found.into_iter().flatten() {
                match entry
                    .statistics
                    .partition()
                    .filter(|partition| group.versions.contains_key(partition))
                {
                    Some(partition) => drop(
                        entries
                            .entry(partition)
                            .or_default()
                            .insert(entry.url.clone(), entry),
                    ),
                    None => is_damaged = true,
                }
            }
        }
        Ok(Change {
            group,
            entries,
            is_damaged,
            shares: Default::default(),
        })
    }

    /// Gives the newest files their column statistics.
    pub(super) async fn read_footers(
        &self,
        columns: usize,
        partition: i32,
        entries: &Entries,
        share: &mut Share<'_>,
    ) -> Result<(), LakeError> {
        let limit = MAX_STATISTICS / columns.clamp(1, statistics::MAX_COLUMNS);
        let mut files = Vec::from_iter(share.state.files.iter().filter(|file| !file.is_lost));
        let mut wanted = Vec::new();
        files.sort_by_key(|file| Reverse(file.last_offset));
        // The oldest file shows whether an earlier release has written any.
        let oldest = files
            .iter()
            .min_by_key(|file| file.version)
            .map(|file| file.id);
        for (rank, file) in files.into_iter().enumerate() {
            let is_described = entries
                .get(&self.locations.data_url(partition, file))
                .is_some_and(|entry| entry.statistics.has_columns());
            match (rank < limit || Some(file.id) == oldest, is_described) {
                (true, false) => wanted.push(file),
                (false, true) => drop(
                    share
                        .statistics
                        .insert(file.id, Statistics::of_state(partition, file)),
                ),
                _ => {}
            }
        }
        let read = async |file: &TableFile| {
            let footer = footer::read(
                &self.bucket,
                &self.locations.keys.data(partition, file),
                file.bytes,
            )
            .await?;
            Ok::<_, LakeError>(footer.map(|footer| {
                (
                    file.id,
                    Statistics::of_footer(&footer),
                    statistics::has_delta_encoding(&footer),
                )
            }))
        };
        let reads = Vec::from_iter(wanted.iter().copied().take(MAX_FOOTERS).map(&read));
        let found: Vec<_> = stream::iter(reads)
            .buffer_unordered(PARALLEL_REQUESTS)
            .try_collect()
            .await?;
        for (id, statistics, has_delta_encoding) in found
            .into_iter()
            .flatten()
            .filter(|found| found.1.partition() == Some(partition))
        {
            share.statistics.insert(id, statistics);
            share.has_delta_encoding |= has_delta_encoding;
            share.has_more = wanted.len() > MAX_FOOTERS;
        }
        Ok(())
    }

    /// A merge deletes small files at once, but a snapshot must stay readable. A check also replaces
    /// lost copies, and with `must_verify` damaged ones.
    pub(super) async fn copy_small_files(
        &self,
        index: i32,
        entries: &Entries,
        state: &TableState,
        is_checking: bool,
        must_verify: bool,
    ) -> Result<(), LakeError> {
        let bucket = &self.bucket;
        let keys = &self.locations.keys;
        let copy = async |file: &TableFile| {
            let from = keys.data(index, file);
            let to = keys.snapshot_copy(index, file);
            let is_listed = entries.contains_key(&self.locations.url(&to));
            let is_intact = match (is_checking, must_verify) {
                (_, true) => file.read(bucket, &to, |_| ()).await.is_ok(),
                (true, _) => bucket
                    .head(&to)
                    .await
                    .is_ok_and(|object| object.size == file.bytes),
                _ => is_listed || file.stays_staged && !file.is_reopened,
            };
            if is_intact {
                return Ok(());
            }
            match bucket.copy_within(&from, &to, file.bytes).await {
                // An earlier attempt may have copied the file before its merge.
                Err(error) if error.is_not_found() => bucket.head(&to).await.map(drop),
                copied => copied,
            }
        };
        let copies = Vec::from_iter(
            state
                .files
                .iter()
                .filter(|file| file.is_small && !file.is_lost)
                .map(&copy),
        );
        Ok(stream::iter(copies)
            .buffer_unordered(PARALLEL_REQUESTS)
            .try_collect()
            .await?)
    }

    /// With `must_delete`, deletes the manifests and lists that no snapshot has or can get. Returns the versions that the
    /// snapshots have released, or `None` while one of the oldest is unreadable.
    pub(super) async fn clean_up(
        &self,
        table: &TableMetadata,
        must_delete: bool,
    ) -> Result<Option<HashMap<i32, u64>>, LakeError> {
        let oldest = table.oldest_snapshots();
        let mut needed = HashSet::new();
        let mut released = None::<HashMap<i32, u64>>;
        for snapshot in &oldest {
            let Some(manifests) = self.manifests(table, snapshot).await? else {
                return Ok(None);
            };
            let versions = manifests.versions();
            let version = |partition: &i32| versions.get(partition).map_or(0, |at| *at);
            let all = || versions.keys().map(|index| (*index, u64::MAX)).collect();
            for (partition, lowest) in released.get_or_insert_with(all) {
                *lowest = version(partition).min(*lowest);
            }
            needed.insert(snapshot.manifest_list.clone());
            needed.extend(manifests.listed().map(|manifest| manifest.url.clone()));
        }
        if !must_delete {
            return Ok(Some(released.unwrap_or_default()));
        }
        // A commit that is still in flight has a greater sequence number, or it will fail.
        let limit = oldest.first().map_or(0, |first| first.sequence_number);
        let is_garbage = |key: &String| {
            sequence_of(key).is_some_and(|sequence| sequence <= limit)
                && !needed.contains(&self.locations.url(key))
        };
        let bucket = &self.bucket;
        let prefix = self.locations.avro_prefix(table);
        let keys = bucket.list(&prefix, None).await?.into_iter().map(|o| o.key);
        let garbage: Vec<_> = keys.filter(is_garbage).collect();
        bucket.delete_many(&garbage).await?;
        Ok(Some(released.unwrap_or_default()))
    }

    pub(super) async fn put(&self, key: String, content: Vec<u8>) -> Result<(), LakeError> {
        Ok(self.bucket.put(&key, bytes::Bytes::from(content)).await?)
    }

    async fn get<T>(
        &self,
        table: &TableMetadata,
        url: &str,
        decode: impl FnOnce(&[u8]) -> Option<T>,
    ) -> Result<Option<T>, LakeError> {
        let Some(key) = self.locations.avro_key(table, url) else {
            return Ok(None);
        };
        match self.bucket.get(key).await {
            Err(error) if error.is_not_found() => Ok(None),
            file => Ok(decode(&file?)),
        }
    }
}
