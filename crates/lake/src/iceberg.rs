//! Registers a table's files in an Iceberg catalogue. See `docs/formats/table.md#iceberg`.
//!
//! **Consistency**: the manifest chains are the only authority, and each snapshot is a copy of
//! their states. A broker replaces a partition's files as a whole, and only with a newer state. The
//! catalogue rejects a commit whose parent is no longer current. A repeated, late or stale commit
//! therefore cannot add a file twice. **Crash safety**: a failed commit leaves manifests that a
//! later call deletes.

mod avro;
mod catalog;
mod locations;
pub(crate) mod manifest;
mod metadata;
mod rest;
mod snapshot;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;
use strandline_tiering::{TableFile, TableKeys, TableState, TopicLabel};
use strandline_types::TopicId;

pub use catalog::Catalog;
use locations::{Locations, sequence_of, state_of};
use manifest::{Entry, Listed, decode_list, decode_manifest};
use metadata::{Snapshot, TableMetadata, partition_fields, to_iceberg};
pub use rest::{CatalogLogin, CatalogOptions, CatalogServer};
use snapshot::{Manifests, NewSnapshot, Object};

use crate::error::LakeError;
use crate::partition_table::Lake;
use crate::schema::{Schema, store};

const TOPIC_ID: &str = "strandline.topic.id";
const CLUSTER_ID: &str = "strandline.cluster.id";
const LOCATION: &str = "strandline.location";
const PARALLEL_COPIES: usize = 8;

/// The Iceberg settings of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IcebergSettings {
    /// 2 or 3. A table is never downgraded.
    pub format_version: u8,
    /// How long a replaced snapshot stays readable.
    pub snapshot_retention_ms: i64,
}

/// The result of an update.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Registered {
    /// For each partition, no snapshot has the files that the versions up to this one have retired.
    pub released_versions: HashMap<i32, u64>,
    /// Whether snapshots await their expiry.
    pub has_old_snapshots: bool,
}

/// A broker's handle to the Iceberg table of one topic.
#[derive(Debug)]
pub struct IcebergTable {
    lake: Lake,
    catalog: Arc<Catalog>,
    locations: Locations,
    name: String,
    /// For each partition, a manifest and a newer version of the state that has the same files.
    unchanged: HashMap<i32, (String, u64)>,
    /// The oldest snapshots at the last clean-up, and the versions that they have released.
    cleaned: (Vec<i64>, HashMap<i32, u64>),
    kept: Vec<TopicId>,
}

impl IcebergTable {
    /// Creates a handle without sending a request.
    pub fn new(lake: Lake, catalog: Arc<Catalog>, keys: TableKeys) -> Self {
        Self {
            lake,
            // In SQL, a dot separates a table from its namespace.
            name: keys.topic.replace('.', "_"),
            locations: Locations::new(keys, &catalog.bucket_url),
            catalog,
            unchanged: HashMap::new(),
            cleaned: Default::default(),
            kept: Vec::new(),
        }
    }

    /// Names the deleted topics that can still return. Dropping their table leaves its data.
    pub fn keep_files_of(&mut self, topics: Vec<TopicId>) {
        self.kept = topics;
    }

    /// Brings the table up to date with the published `states` of some partitions, and expires
    /// snapshots. It replaces the table of an earlier topic if `is_deleted` accepts its id.
    pub async fn update(
        &mut self,
        states: &BTreeMap<i32, Arc<TableState>>,
        settings: IcebergSettings,
        is_deleted: impl Fn(TopicId) -> bool + Send,
        now_ms: i64,
    ) -> Result<Registered, LakeError> {
        let mut found = self.catalog.load(&self.name).await?;
        let owner = found.as_ref().and_then(|table| self.topic_of(table));
        if let Some(earlier) = owner.filter(|id| is_deleted(*id)) {
            self.drop_table(earlier).await?;
            found = None;
        }
        let mut table = match found {
            Some(table) => table,
            None => self.create(settings).await?,
        };
        if table.properties.get(LOCATION) != Some(&self.locations.table_url()) {
            return Err(self.foreign("it belongs to another topic, cluster or bucket"));
        }
        // The schema is read last, so it has all columns of the states and of the table.
        let schema = store::load(&self.lake.bucket, &self.locations.keys).await?;
        if !table.has_structure_of(&schema) {
            return Err(self.foreign("another writer has changed its columns or partitioning"));
        }
        let updates = table.updates_for(&schema, settings.format_version);
        if !updates.is_empty() {
            table = self.catalog.commit(&self.name, &table, &updates).await?;
        }
        if let Some(committed) = self.add_snapshot(&table, states, now_ms).await? {
            table = committed;
        }
        let ids = table.expired_snapshots(now_ms.saturating_sub(settings.snapshot_retention_ms));
        if !ids.is_empty() {
            let updates = [json!({"action": "remove-snapshots", "snapshot-ids": ids})];
            table = self.catalog.commit(&self.name, &table, &updates).await?;
        }
        self.clean_up(&table).await?;
        Ok(Registered {
            released_versions: self.cleaned.1.clone(),
            has_old_snapshots: table.has_old_snapshots(),
        })
    }

    /// Removes the table from the catalogue, after the topic's deletion.
    pub async fn unregister(&self) -> Result<(), LakeError> {
        let (table, topic_id) = (
            self.catalog.load(&self.name).await?,
            self.locations.keys.topic_id,
        );
        if table.and_then(|table| self.topic_of(&table)) == Some(topic_id) {
            self.drop_table(topic_id).await?;
        }
        Ok(())
    }

    /// Drops the table of a deleted topic, and deletes the files that the catalogue has written.
    async fn drop_table(&self, topic_id: TopicId) -> Result<(), LakeError> {
        self.catalog.drop_table(&self.name).await?;
        let keys = TableKeys {
            topic_id,
            ..self.locations.keys.clone()
        };
        match self.kept.contains(&topic_id) {
            true => keys.delete_catalog_files(&self.lake.bucket).await?,
            false => keys.delete_all(&self.lake.bucket).await?,
        }
        Ok(())
    }

    /// Returns the topic of a table that this cluster has created.
    fn topic_of(&self, table: &TableMetadata) -> Option<TopicId> {
        let is_ours = table.properties.get(CLUSTER_ID) == Some(&self.locations.keys.cluster_id);
        table
            .properties
            .get(TOPIC_ID)?
            .parse()
            .ok()
            .filter(|_| is_ours)
    }

    async fn create(&self, settings: IcebergSettings) -> Result<TableMetadata, LakeError> {
        let (keys, location) = (&self.locations.keys, self.locations.table_url());
        let request = json!({
            "name": self.name,
            "location": location,
            "schema": to_iceberg(&Schema::default(), 0),
            "partition-spec": {"spec-id": 0, "fields": partition_fields()},
            "properties": {
                TOPIC_ID: keys.topic_id.to_string(),
                CLUSTER_ID: keys.cluster_id,
                LOCATION: location,
                "format-version": settings.format_version.to_string(),
                "write.metadata.delete-after-commit.enabled": "true",
            },
        });
        let table = self.catalog.create(&request).await?;
        tracing::info!(table = self.name, location, "created an Iceberg table");
        Ok(table)
    }

    /// Commits a snapshot if a state has other files than the table. If the small files of a
    /// partition cannot be copied, it commits the other partitions and then fails.
    async fn add_snapshot(
        &mut self,
        table: &TableMetadata,
        states: &BTreeMap<i32, Arc<TableState>>,
        now_ms: i64,
    ) -> Result<Option<TableMetadata>, LakeError> {
        let manifests = match table.current() {
            Some(current) => self.manifests(table, current).await?,
            None => Manifests::new(),
        };
        let id = (strandline_env::random::<u64>() >> 1).cast_signed();
        let mut snapshot = NewSnapshot::new(table, &self.locations, manifests.clone(), id);
        let mut copied = Ok(());
        for (&partition, state) in states {
            let entries = match manifests.get(&partition) {
                Some((version, _)) if *version >= state.version => continue,
                Some((_, listed)) => {
                    let compared = (listed.url.clone(), state.version);
                    if self.unchanged.get(&partition) == Some(&compared) {
                        continue;
                    }
                    self.entries(table, listed).await?
                }
                None => Vec::new(),
            };
            if let Some((manifest, added)) = snapshot.replace(partition, state, entries)? {
                // A merge may have deleted a file since the worker provided this state.
                if let Err(error) = self.copy_small_files(partition, added).await {
                    snapshot.restore(partition, &manifests);
                    copied = Err(error);
                    continue;
                }
                self.put(manifest).await?;
            } else if let Some((_, listed)) = manifests.get(&partition) {
                let compared = (listed.url.clone(), state.version);
                self.unchanged.insert(partition, compared);
            }
        }
        let Some((list, updates)) = snapshot.finish(now_ms)? else {
            return copied.map(|()| None);
        };
        self.put(list).await?;
        let table = self.catalog.commit(&self.name, table, &updates).await?;
        let label = TopicLabel::of(&self.locations.keys.topic);
        if let Some(snapshots) = self.lake.metrics.snapshots.get(&label) {
            snapshots.inc();
        }
        copied.map(|()| Some(table))
    }

    /// A merge deletes small files at once, but a snapshot must stay readable.
    async fn copy_small_files(&self, index: i32, files: Vec<&TableFile>) -> Result<(), LakeError> {
        let (bucket, keys) = (&self.lake.bucket, &self.locations.keys);
        let copy = async |file: &TableFile| {
            let (from, to) = (keys.data(index, file), keys.snapshot_copy(index, file));
            match bucket.copy_within(&from, &to, file.bytes).await {
                // An earlier attempt may have copied the file before its merge.
                Err(error) if error.is_not_found() => bucket.head(&to).await.map(drop),
                copied => copied,
            }
        };
        let copies: Vec<_> = files
            .into_iter()
            .filter(|f| f.is_small)
            .map(&copy)
            .collect();
        let copies = stream::iter(copies).buffer_unordered(PARALLEL_COPIES);
        Ok(copies.try_collect().await?)
    }

    /// Deletes the manifests and lists that no snapshot has or can get.
    async fn clean_up(&mut self, table: &TableMetadata) -> Result<(), LakeError> {
        let oldest = table.oldest_snapshots();
        let ids: Vec<_> = oldest.iter().map(|snapshot| snapshot.snapshot_id).collect();
        if self.cleaned.0 == ids {
            return Ok(());
        }
        let (mut needed, mut released) = (HashSet::new(), None::<HashMap<i32, u64>>);
        for snapshot in &oldest {
            let manifests = self.manifests(table, snapshot).await?;
            let version = |partition: &i32| manifests.get(partition).map_or(0, |(at, _)| *at);
            let all = || manifests.keys().map(|index| (*index, u64::MAX)).collect();
            for (partition, lowest) in released.get_or_insert_with(all) {
                *lowest = version(partition).min(*lowest);
            }
            needed.insert(snapshot.manifest_list.clone());
            needed.extend(manifests.into_values().map(|(_, listed)| listed.url));
        }
        // A commit that is still in flight has a greater sequence number, or it will fail.
        let limit = oldest.first().map_or(0, |first| first.sequence_number);
        let is_garbage = |key: &String| {
            sequence_of(key).is_some_and(|sequence| sequence <= limit)
                && !needed.contains(&self.locations.url(key))
        };
        let (bucket, prefix) = (&self.lake.bucket, self.locations.avro_prefix(table));
        let keys = bucket.list(&prefix, None).await?.into_iter().map(|o| o.key);
        let garbage: Vec<_> = keys.filter(is_garbage).collect();
        bucket.delete_many(&garbage).await?;
        self.cleaned = (ids, released.unwrap_or_default());
        Ok(())
    }

    async fn manifests(
        &self,
        table: &TableMetadata,
        of: &Snapshot,
    ) -> Result<Manifests, LakeError> {
        let decode = |file: &[u8]| {
            let by_partition = |listed: Listed| {
                let (partition, version) = state_of(&listed.url)?;
                Some((partition, (version, listed)))
            };
            decode_list(file)?.into_iter().map(by_partition).collect()
        };
        self.get(table, &of.manifest_list, decode).await
    }

    async fn entries(&self, table: &TableMetadata, of: &Listed) -> Result<Vec<Entry>, LakeError> {
        let decode = |file: &[u8]| decode_manifest(file, of);
        self.get(table, &of.url, decode).await
    }

    async fn get<T>(
        &self,
        table: &TableMetadata,
        url: &str,
        decode: impl FnOnce(&[u8]) -> Option<T>,
    ) -> Result<T, LakeError> {
        let key = self.locations.avro_key(table, url);
        let key = key.ok_or_else(|| self.foreign("another writer has committed a snapshot"))?;
        let file = self.lake.bucket.get(key).await?;
        decode(&file).ok_or_else(|| LakeError::corrupt(key, "it is not a valid manifest or list"))
    }

    async fn put(&self, (key, content): Object) -> Result<(), LakeError> {
        let content = bytes::Bytes::from(content);
        Ok(self.lake.bucket.put(&key, content).await?)
    }

    fn foreign(&self, why: &'static str) -> LakeError {
        let table = self.name.clone();
        LakeError::ForeignTable { table, why }
    }
}
