//! Registers a table's files in an Iceberg catalogue. See `docs/formats/table.md#iceberg`.
//!
//! **Consistency**: the manifest chains are the only authority, and each snapshot is a copy of
//! their states. A broker replaces a partition's files as a whole, and only with a newer state. The
//! catalogue rejects a commit whose parent is no longer current. A repeated, late or stale commit
//! therefore cannot add a file twice. **Crash safety**: a failed commit leaves manifests that a
//! later call deletes.

mod avro;
mod catalog;
mod columns;
mod lifecycle;
mod locations;
pub(crate) mod manifest;
mod metadata;
mod objects;
mod rest;
mod snapshot;
mod statistics;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde_json::json;
use strandline_tiering::{TableFile, TableState, TopicLabel};
use strandline_types::TopicId;

pub use catalog::Catalog;
use lifecycle::Lifecycle;
use locations::Locations;
use metadata::TableMetadata;
use objects::{Footers, Objects};
pub use rest::{CatalogLogin, CatalogOptions, CatalogServer};
use snapshot::{Manifests, NewSnapshot};

use crate::error::LakeError;
use crate::topic_table::TopicTable;

const VECTORIZATION: &str = "read.parquet.vectorization.enabled";

type States = BTreeMap<i32, Arc<TableState>>;

/// The Iceberg settings of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IcebergSettings {
    /// 2 or 3. A table is never downgraded.
    pub format_version: u8,
    /// How long a replaced snapshot stays readable.
    pub snapshot_retention_ms: i64,
    /// Whether the feature level allows manifests that release 0.3.3 cannot read.
    pub has_format_2: bool,
}

/// The result of an update.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Registered {
    /// For each partition, no snapshot has the files that the versions up to this one have retired.
    pub released_versions: HashMap<i32, u64>,
    /// Whether snapshots await their expiry, or files their statistics.
    pub has_more_work: bool,
}

/// A broker's handle to the Iceberg table of one topic.
#[derive(Debug)]
pub struct IcebergTable {
    topic: Arc<TopicTable>,
    lifecycle: Lifecycle,
    objects: Objects,
    /// For each partition, a manifest and a newer version of the state that has the same files.
    unchanged: HashMap<i32, (String, u64)>,
    /// The oldest snapshots at the last clean-up, and the versions that they have released.
    cleaned: (Vec<i64>, HashMap<i32, u64>),
    /// The round and the format of each partition's last complete check.
    checked: HashMap<i32, (u64, bool)>,
    must_verify: bool,
}

impl IcebergTable {
    /// Creates a handle without sending a request.
    pub fn new(topic: Arc<TopicTable>, catalog: Arc<Catalog>) -> Self {
        let locations = Locations::new(topic.keys.clone(), &catalog.bucket_url);
        Self {
            lifecycle: Lifecycle::new(Arc::clone(&topic), catalog, locations.clone()),
            objects: Objects {
                bucket: Arc::clone(&topic.lake.bucket),
                locations,
            },
            topic,
            unchanged: HashMap::new(),
            cleaned: Default::default(),
            checked: HashMap::new(),
            must_verify: false,
        }
    }

    /// Names the deleted topics that can still return. Dropping their table leaves its data.
    pub fn keep_files_of(&mut self, topics: Vec<TopicId>) {
        self.lifecycle.kept = topics;
    }

    /// Makes the next update read all its objects, or replace the table in the catalogue.
    pub fn request_repair(&mut self, must_recreate: bool) {
        self.lifecycle.must_recreate |= must_recreate;
        self.must_verify = true;
        self.checked.clear();
    }

    /// Brings the table up to date with the published `states` of some partitions, and expires
    /// snapshots. It replaces the table of an earlier topic if `is_deleted` accepts its id.
    pub async fn update(
        &mut self,
        states: &States,
        settings: IcebergSettings,
        is_deleted: impl Fn(TopicId) -> bool + Send,
        now_ms: i64,
    ) -> Result<Registered, LakeError> {
        let has_mixed_days = states
            .values()
            .any(|it| it.files.first().is_some_and(TableFile::is_mixed));
        let mut table = self
            .lifecycle
            .open(settings.format_version, has_mixed_days, is_deleted)
            .await?;
        let has_more = self
            .add_snapshot(&mut table, states, settings.has_format_2, now_ms)
            .await?;
        let ids = table.expired_snapshots(now_ms.saturating_sub(settings.snapshot_retention_ms));
        if !ids.is_empty() {
            let foreign = Vec::from_iter(
                table
                    .snapshots
                    .iter()
                    .filter(|it| !self.objects.is_ours(&table, it))
                    .map(|it| it.snapshot_id),
            );
            let updates = [json!({"action": "remove-snapshots", "snapshot-ids": ids})];
            table = self.lifecycle.commit(&table, &updates).await?;
            if !foreign.is_empty() && foreign.iter().all(|it| ids.contains(it)) {
                self.topic
                    .keys
                    .delete_files_of_other_writers(&self.objects.bucket)
                    .await?;
            }
        }
        let oldest = Vec::from_iter(table.oldest_snapshots().iter().map(|it| it.snapshot_id));
        if self.cleaned.0 != oldest
            && let Some(released) = self.objects.clean_up(&table).await?
        {
            self.cleaned = (oldest, released);
        }
        Ok(Registered {
            released_versions: self.cleaned.1.clone(),
            has_more_work: has_more || table.has_old_snapshots(),
        })
    }

    /// Removes the table from the catalogue, after the topic's deletion.
    pub async fn unregister(&self) -> Result<(), LakeError> {
        self.lifecycle.unregister().await
    }

    /// Returns the manifests of the newest readable snapshot of a broker, and whether it is an older one.
    async fn base(&self, table: &TableMetadata) -> Result<(Manifests, bool), LakeError> {
        for (age, snapshot) in table.lineage().into_iter().enumerate() {
            // A compaction has changed no rows, so undoing it loses nothing.
            if !self.objects.is_ours(table, snapshot) && snapshot.summary["operation"] != "replace"
            {
                return Err(self
                    .lifecycle
                    .foreign("another writer has changed its rows"));
            }
            if let Some(manifests) = self.objects.manifests(table, snapshot).await? {
                return Ok((manifests, age > 0));
            }
        }
        Ok((Manifests::new(), table.current().is_some()))
    }

    /// Commits a snapshot if a state has other files than the table. If the small files of a
    /// partition cannot be copied, it commits the other partitions and then fails. Returns whether
    /// files still lack their statistics.
    async fn add_snapshot(
        &mut self,
        table: &mut TableMetadata,
        states: &States,
        has_format_2: bool,
        now_ms: i64,
    ) -> Result<bool, LakeError> {
        let (objects, check) = (&self.objects, (self.topic.round(), has_format_2));
        let (manifests, is_older) = self.base(table).await?;
        let id = (strandline_env::random::<u64>() >> 1).cast_signed();
        let mut snapshot = NewSnapshot::new(
            table,
            &objects.locations,
            manifests.clone(),
            id,
            has_format_2,
        );
        snapshot.is_repair = is_older;
        // Release 0.3.3 may still write files.
        let (mut copied, mut checked, mut has_delta_encoding) =
            (Ok(()), HashMap::new(), !has_format_2);
        for (&partition, state) in states {
            let (version, listed) = manifests.get(&partition).cloned().unwrap_or_default();
            let compared = listed.first().map(|it| (it.url.clone(), state.version));
            let is_checking = is_older || self.checked.get(&partition) != Some(&check);
            let is_same = version == state.version
                || compared.is_some() && self.unchanged.get(&partition) == compared.as_ref();
            if version > state.version || is_same && !is_checking {
                checked.insert(partition, check);
                continue;
            }
            let mut share = objects.share(table, partition, state, &listed).await?;
            // A merge may have deleted a file since the worker provided this state.
            if let Err(error) = objects
                .copy_small_files(&share, is_checking, self.must_verify)
                .await
            {
                copied = Err(error);
                continue;
            }
            let footers = if has_format_2 {
                objects.read_footers(table, &mut share).await?
            } else {
                Footers::default()
            };
            has_delta_encoding |= footers.has_delta_encoding;
            checked.extend((!footers.has_more).then_some((partition, check)));
            let new = snapshot.replace(share)?;
            self.unchanged.extend(
                compared
                    .filter(|_| new.is_empty())
                    .map(|it| (partition, it)),
            );
            for manifest in new {
                objects.put(manifest).await?;
            }
        }
        let mut updates = Vec::from_iter(
            table
                .setting(VECTORIZATION, "false")
                .filter(|_| has_delta_encoding),
        );
        let is_repair = snapshot.is_repair;
        if let Some((list, more)) = snapshot.finish(now_ms)? {
            objects.put(list).await?;
            updates.extend(more);
        }
        self.commit(table, &updates, is_repair).await?;
        (self.checked, self.must_verify) = (checked, self.must_verify && copied.is_err());
        copied.map(|()| self.checked.len() < states.len())
    }

    async fn commit(
        &self,
        table: &mut TableMetadata,
        updates: &[serde_json::Value],
        is_repair: bool,
    ) -> Result<(), LakeError> {
        let (topic, before) = (&self.topic.keys.topic, table.last_sequence_number);
        if !updates.is_empty() {
            *table = self.lifecycle.commit(table, updates).await?;
        }
        if let Some(snapshots) = self
            .topic
            .lake
            .metrics
            .snapshots
            .get(&TopicLabel::of(topic))
        {
            snapshots.inc_by((table.last_sequence_number > before).into());
        }
        if is_repair {
            tracing::warn!(
                topic,
                "replaced an Iceberg snapshot that had lost its manifests, or that another engine had compacted"
            );
            self.topic.suspect();
        }
        Ok(())
    }
}
