//! Clears a topic's folder of the tables of earlier topics with its name, and blocks queries until its own files are back.
//! Rules: T-20, T-21 (see the crate's docs).
//!
//! **Consistency**: a broker lists the objects, marks the chains as leaving, and then confirms that
//! the topic is still deleted. A leader of the restored topic therefore sees the mark, and gives
//! each file a new key. However late a deletion arrives, it finds no file that a table needs.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_types::LeaderEpoch;

use crate::error::TieringError;
use crate::leadership::Leadership;
use crate::partition::RemotePartition;
use crate::partition::id::RemotePartitionId;
use crate::table::move_blockers::Direction;
use crate::table::moved::{Contents, Listed, Role, days_of};
use crate::table::{TableKeys, copy_marker, root};
use crate::tier::RemoteTier;

const PARALLEL_CHAINS: usize = 16;

/// What the newest metadata says of a topic whose table is in the folder of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FormerTopic {
    /// It may return. These are the last leader epochs of its partitions, if they are known.
    Deleted(Vec<LeaderEpoch>),
    /// It has returned under another name. Its leaders move their files.
    Renamed,
    /// It cannot return.
    Purged,
}

/// A chain of a former topic, and the leadership that lets this broker mark it.
struct OpenChain {
    remote: Arc<RemotePartition>,
    leadership: Leadership,
}

impl RemoteTier {
    /// Gives a new copy of a cluster its own root for tables.
    pub async fn separate_tables(&self) -> Result<(), TieringError> {
        let key = copy_marker(self.cluster_id());
        Ok(self.bucket().put(&key, bytes::Bytes::new()).await?)
    }

    /// Returns `true` after [`RemoteTier::separate_tables`]. Any table below that root proves it too.
    pub async fn has_separate_tables(&self) -> Result<bool, TieringError> {
        let root = root(self.cluster_id(), true);
        let children = self.bucket().list_children(&root).await?;
        Ok(!children.objects.is_empty() || !children.prefixes.is_empty())
    }

    /// Returns the names of the topics that have a folder.
    pub async fn table_folders(&self, is_copy: bool) -> Result<Vec<String>, TieringError> {
        self.children(&root(self.cluster_id(), is_copy)).await
    }

    /// Returns the keys that this cluster would have for the other topics in the folder of `own`.
    pub async fn former_tables(&self, own: &TableKeys) -> Result<Vec<TableKeys>, TieringError> {
        let names = self.children(&own.folder()).await?;
        let ids = names.iter().filter_map(|name| name.parse().ok());
        let keys = ids.map(|topic_id| TableKeys {
            topic_id,
            ..own.clone()
        });
        Ok(keys.filter(|keys| keys != own).collect())
    }

    /// Makes the queries of a former topic's files fail. Returns `false` if it must wait.
    ///
    /// The caller must then run [`RemoteTier::clear_former_table`] with the same arguments, which removes the blockers.
    pub async fn block_former_table<F: Future<Output = Option<FormerTopic>>>(
        &self,
        keys: &TableKeys,
        ask: impl Fn() -> F,
    ) -> Result<bool, TieringError> {
        let Contents { listed, blockers } = keys.list_movable(self.bucket()).await?;
        let days = days_of(&listed);
        if !days.is_empty() && ask().await.is_none() {
            return Ok(false);
        }
        blockers
            .cover(self.bucket(), Direction::Leaving, days)
            .await?;
        Ok(true)
    }

    /// Returns `true` if no query can read a file at these keys.
    pub async fn is_table_blocked(&self, keys: &TableKeys) -> Result<bool, TieringError> {
        let Contents { listed, blockers } = keys.list_movable(self.bucket()).await?;
        Ok(days_of(&listed).into_iter().all(|day| blockers.blocks(day)))
    }

    /// Moves the table of a former topic out of its folder. Returns `false` if it must wait.
    ///
    /// `ask` consults the newest metadata. It returns `None` if that fails, or if the topic has the folder's name.
    /// If the topic has got that name back, the caller must run [`RemoteTier::guard_return`], because blockers may remain.
    pub async fn clear_former_table<F: Future<Output = Option<FormerTopic>>>(
        &self,
        keys: &TableKeys,
        ask: impl Fn() -> F,
        now_ms: i64,
    ) -> Result<bool, TieringError> {
        let bucket = self.bucket();
        // An empty folder stays empty only once the topic's last leaders are fenced.
        let mut is_fenced = false;
        loop {
            let Contents { listed, blockers } = keys.list_movable(bucket).await?;
            let is_empty = listed.is_empty() && blockers.is_empty();
            if is_empty && is_fenced {
                return Ok(true);
            }
            let Some(topic) = ask().await else {
                return Ok(false);
            };
            let epochs = match &topic {
                FormerTopic::Purged if is_empty => return Ok(true),
                FormerTopic::Purged => {
                    blockers
                        .cover(bucket, Direction::Leaving, days_of(&listed))
                        .await?;
                    // The blockers go last.
                    let objects = Vec::from_iter(listed.into_iter().map(|entry| entry.object.key));
                    bucket.delete_many(&objects).await?;
                    keys.delete_own_objects(bucket).await?;
                    return Ok(true);
                }
                FormerTopic::Renamed => &[][..],
                FormerTopic::Deleted(epochs) => epochs,
            };
            if listed.is_empty() && is_fenced {
                blockers.remove(bucket).await?;
                continue;
            }
            // A leader may have added days since the first blockers.
            blockers
                .cover(bucket, Direction::Leaving, days_of(&listed))
                .await?;
            let mut chains = self.chains_of(keys, &listed, epochs.len()).await?;
            // A deleted topic's leader may still be bringing its files here from another folder.
            if topic == FormerTopic::Renamed {
                chains.retain(|chain| chain.remote.table().keys() == *keys);
            }
            if !chains.is_empty() {
                // The first check keeps the marks from fencing a leader of the restored topic.
                if topic == FormerTopic::Renamed || ask().await.as_ref() != Some(&topic) {
                    return Ok(false);
                }
                let marks = Vec::from_iter(chains.iter().map(|chain| chain.mark(epochs, now_ms)));
                let marks = stream::iter(marks).buffer_unordered(PARALLEL_CHAINS);
                marks.try_collect::<()>().await?;
                if ask().await.as_ref() != Some(&topic) {
                    return Ok(false);
                }
            }
            drop(chains);
            is_fenced = true;
            let objects = listed.len();
            if objects == 0 {
                continue;
            }
            keys.move_away(bucket, listed).await?;
            tracing::info!(
                topic = keys.topic,
                topic_id = %keys.topic_id,
                objects,
                to = keys.moved_prefix(),
                "moved the table of an earlier topic with this name"
            );
        }
    }

    /// Blocks the days whose files are not yet at `own`, and returns their partitions.
    /// If there are none, it removes the blockers of all moves, so call it again once they have returned.
    /// `restore_stamp` identifies the topic's last undelete. `has_name` asks the newest metadata whether the topic still has this folder.
    pub async fn guard_return<F: Future<Output = bool>>(
        &self,
        own: &TableKeys,
        partition_count: usize,
        restore_stamp: i64,
        has_name: impl Fn() -> F,
    ) -> Result<Vec<i32>, TieringError> {
        let bucket = self.bucket();
        loop {
            let blockers = own.list_movable(bucket).await?.blockers;
            let reads = Vec::from_iter((0..).take(partition_count).map(|partition| async move {
                Ok::<_, TieringError>((partition, self.days_away(own, partition).await?))
            }));
            let reads = stream::iter(reads).buffer_unordered(PARALLEL_CHAINS);
            let mut away: Vec<_> = reads.try_collect().await?;
            away.retain(|(_, days)| !days.is_empty());
            if !away.is_empty() {
                let (partitions, days): (Vec<_>, Vec<_>) = away.into_iter().unzip();
                let days = BTreeSet::from_iter(days.into_iter().flatten());
                blockers
                    .cover(bucket, Direction::Returning { restore_stamp }, days)
                    .await?;
                return Ok(partitions);
            }
            if blockers.is_empty() {
                return Ok(Vec::new());
            }
            // The next topic with the name adds its blockers before it marks the chains.
            if !has_name().await {
                return Err(TieringError::TableChanged);
            }
            blockers.remove(bucket).await?;
        }
    }

    /// Returns the days of a partition's files, unless they are settled at `own`.
    pub async fn days_away(
        &self,
        own: &TableKeys,
        partition: i32,
    ) -> Result<BTreeSet<i32>, TieringError> {
        let remote = match self.open_chain(own, partition).await {
            // Its leader reports that. It must not stop the tables of the other partitions.
            Err(error) if error.is_corruption() => return Ok(BTreeSet::new()),
            chain => chain?.remote,
        };
        let state = remote.table().state().ok().flatten();
        let state = state.filter(|_| !remote.table_mover().is_settled_at(own));
        let files = state.into_iter().flat_map(|state| state.files);
        Ok(files
            .filter(|file| !file.is_lost)
            .map(|file| file.day)
            .collect())
    }

    /// Opens the chains that have a table, of the listed partitions and of the first `count`.
    async fn chains_of(
        &self,
        keys: &TableKeys,
        listed: &[Listed],
        count: usize,
    ) -> Result<Vec<OpenChain>, TieringError> {
        let mut partitions = BTreeSet::from_iter((0..).take(count));
        for entry in listed {
            if let Role::Rows(partition) = entry.role {
                partitions.insert(partition);
            }
        }
        let opens = Vec::from_iter(
            partitions
                .into_iter()
                .map(|partition| self.open_chain(keys, partition)),
        );
        let opens = stream::iter(opens).buffer_unordered(PARALLEL_CHAINS);
        let mut chains: Vec<_> = opens.try_collect().await?;
        chains.retain(|OpenChain { remote, .. }| {
            remote.table().exists() && !remote.view().manifest().deleted
        });
        Ok(chains)
    }

    async fn open_chain(
        &self,
        keys: &TableKeys,
        partition: i32,
    ) -> Result<OpenChain, TieringError> {
        let id = RemotePartitionId {
            topic_id: keys.topic_id,
            topic: keys.topic.clone(),
            partition,
        };
        let leadership = Leadership::default();
        let remote = self.open_partition(id, leadership.clone()).await?;
        Ok(OpenChain { remote, leadership })
    }

    async fn children(&self, prefix: &str) -> Result<Vec<String>, TieringError> {
        let prefixes = self.bucket().list_children(prefix).await?.prefixes;
        let names = prefixes.iter().filter_map(|child| child.rsplit('/').next());
        Ok(names.map(str::to_owned).collect())
    }
}

impl OpenChain {
    async fn mark(&self, epochs: &[LeaderEpoch], now_ms: i64) -> Result<(), TieringError> {
        let index = usize::try_from(self.remote.id().partition).unwrap_or(usize::MAX);
        let last_epoch = epochs.get(index).copied();
        let mover = self.remote.table_mover();
        mover
            .mark_deleted(&self.leadership, last_epoch, now_ms)
            .await
    }
}
