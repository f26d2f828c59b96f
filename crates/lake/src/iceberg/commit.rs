//! Commits a snapshot that changes some partitions.
//!
//! **Retries**: all requests for single files come first. An attempt then only loads the table, writes
//! its objects at once and commits, so a broker with many partitions loses no more races than others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_env::{Backoff, BackoffOptions};
use strandline_tiering::{TableState, TopicLabel};

use super::columns::leaves;
use super::groups::{Group, Groups, Versions};
use super::lifecycle::Lifecycle;
use super::metadata::TableMetadata;
use super::objects::Objects;
use super::properties::VECTORIZATION;
use super::snapshot::{Change, Entries, NewSnapshot, Share};
use crate::error::LakeError;
use crate::topic_table::TopicTable;

const PARALLEL_MANIFESTS: usize = 32;
const PARALLEL_PARTITIONS: usize = 16;
const MAX_CONFLICTS: u32 = 10;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(20),
    max: Duration::from_secs(1),
    jitter: 0.5,
};

/// The published state of each partition.
pub(super) type States = BTreeMap<i32, Arc<TableState>>;

/// The manifests that the next snapshot starts from.
#[derive(Debug)]
pub(super) struct Base {
    pub(super) groups: Groups,
    /// Whether the current snapshot is unreadable, or another engine's compaction.
    pub(super) is_older: bool,
}

pub(super) struct Commit<'a> {
    pub(super) topic: &'a TopicTable,
    pub(super) lifecycle: &'a Lifecycle,
    pub(super) objects: &'a Objects,
    pub(super) must_verify: bool,
    pub(super) now_ms: i64,
}

impl Commit<'_> {
    /// Reads the newest readable snapshot of a broker.
    pub(super) async fn base(&self, table: &TableMetadata) -> Result<Base, LakeError> {
        for (age, snapshot) in table.lineage().into_iter().enumerate() {
            // A compaction has changed no rows, so undoing it loses nothing.
            if !self.objects.is_ours(table, snapshot) && snapshot.summary["operation"] != "replace"
            {
                return Err(self
                    .lifecycle
                    .foreign("another writer has changed its rows"));
            }
            if let Some(groups) = self.objects.manifests(table, snapshot).await? {
                return Ok(Base {
                    groups,
                    is_older: age > 0,
                });
            }
        }
        Ok(Base {
            groups: Groups::default(),
            is_older: table.current().is_some(),
        })
    }

    /// Reads the groups, and prepares the files of their `states`. A partition that fails keeps its files, and its error is returned too.
    pub(super) async fn prepare<'s>(
        &self,
        table: &TableMetadata,
        groups: Vec<Group>,
        states: &'s States,
        unchecked: &BTreeSet<i32>,
    ) -> Result<(Vec<Change<'s>>, Option<LakeError>), LakeError> {
        let reads = Vec::from_iter(
            groups
                .into_iter()
                .map(|group| self.objects.open(table, group)),
        );
        let mut changes: Vec<Change<'s>> = stream::iter(reads)
            .buffered(PARALLEL_MANIFESTS)
            .try_collect()
            .await?;
        let columns = leaves(table.current_schema()).len();
        let none = Entries::new();
        let mut work = Vec::new();
        for (at, change) in changes.iter().enumerate() {
            for (&partition, &version) in &change.group.versions {
                if let Some(state) = states
                    .get(&partition)
                    .filter(|state| state.version >= version)
                {
                    let is_checking = change.is_damaged || unchecked.contains(&partition);
                    let entries = change.entries.get(&partition).unwrap_or(&none);
                    work.push(async move {
                        let share =
                            Box::pin(self.share(columns, partition, entries, state, is_checking))
                                .await;
                        (at, partition, share)
                    });
                }
            }
        }
        let shares: Vec<_> = stream::iter(work)
            .buffer_unordered(PARALLEL_PARTITIONS)
            .collect()
            .await;
        let mut failure = None;
        for (at, partition, share) in shares {
            match share {
                Ok(share) => drop(changes[at].shares.insert(partition, share)),
                // A merge may have deleted a file since the worker provided this state.
                Err(error) => failure = Some(error),
            }
        }
        Ok((changes, failure))
    }

    /// Commits the changes, unless the table has their files. Returns the versions in the table.
    /// Fails if another broker has changed one of their groups.
    pub(super) async fn run(
        &self,
        table: &mut TableMetadata,
        mut base: Base,
        changes: &[Change<'_>],
    ) -> Result<Versions, LakeError> {
        let partitions = changes
            .iter()
            .flat_map(|change| change.group.versions.keys().copied())
            .collect();
        let has_delta_encoding = changes
            .iter()
            .flat_map(|change| change.shares.values())
            .any(|share| share.has_delta_encoding);
        if has_delta_encoding {
            self.lifecycle.offer(table, VECTORIZATION, "false").await;
        }
        let mut backoff = Backoff::new(BACKOFF);
        let overtaken =
            || LakeError::Catalog("another writer has changed the same partitions".to_owned());
        loop {
            let newest = self.lifecycle.reload(table).await?.ok_or_else(overtaken)?;
            let [before, now] = [&*table, &newest]
                .map(|metadata| metadata.current().map(|snapshot| snapshot.snapshot_id));
            *table = newest;
            if before != now {
                base = self.base(table).await?;
                if !base
                    .groups
                    .of(&partitions)
                    .iter()
                    .eq(changes.iter().map(|change| &change.group))
                {
                    return Err(overtaken());
                }
            }
            match self.attempt(table, &base, changes).await {
                Err(LakeError::Rejected { status: 409, .. })
                    if backoff.attempts() < MAX_CONFLICTS => {}
                result => return result,
            }
            self.objects
                .bucket
                .clock()
                .sleep(backoff.next_delay())
                .await;
        }
    }

    async fn share<'s>(
        &self,
        columns: usize,
        partition: i32,
        entries: &Entries,
        state: &'s TableState,
        is_checking: bool,
    ) -> Result<Share<'s>, LakeError> {
        let mut share = Share {
            state,
            statistics: Default::default(),
            has_more: false,
            has_delta_encoding: false,
        };
        self.objects
            .copy_small_files(partition, entries, state, is_checking, self.must_verify)
            .await?;
        self.objects
            .read_footers(columns, partition, entries, &mut share)
            .await?;
        Ok(share)
    }

    async fn attempt(
        &self,
        table: &mut TableMetadata,
        base: &Base,
        changes: &[Change<'_>],
    ) -> Result<Versions, LakeError> {
        let id = (strandline_env::random::<u64>() >> 1).cast_signed();
        let mut snapshot =
            NewSnapshot::new(table, &self.objects.locations, base.groups.clone(), id);
        snapshot.is_repair = base.is_older;
        let mut objects = snapshot.apply(changes)?;
        let mut updates = Vec::new();
        if let Some((list, more)) = snapshot.finish(self.now_ms)? {
            objects.push(list);
            updates.extend(more);
        }
        let versions = snapshot.groups.versions();
        let is_repair = snapshot.is_repair;
        let is_new = !objects.is_empty();
        let puts = Vec::from_iter(
            objects
                .into_iter()
                .map(|(key, content)| self.objects.put(key, content)),
        );
        stream::iter(puts)
            .buffer_unordered(PARALLEL_MANIFESTS)
            .try_collect::<()>()
            .await?;
        if !updates.is_empty() {
            *table = self.lifecycle.commit(table, &updates).await?;
        }
        let topic = &self.topic.keys.topic;
        if let Some(snapshots) = self
            .topic
            .lake
            .metrics
            .snapshots
            .get(&TopicLabel::of(topic))
        {
            snapshots.inc_by(is_new.into());
        }
        if is_repair {
            tracing::warn!(
                topic,
                "replaced an Iceberg snapshot that had lost its manifests, or that another engine had compacted"
            );
            self.topic.suspect();
        }
        Ok(versions)
    }
}
