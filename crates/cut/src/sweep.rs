//! Deletes old cuts, and the objects that no remaining or kept cut can name.
//!
//! **Consistency**: a cut names only objects of its predecessor, and objects with its own number.
//! So an object with a number up to n that cut n does not name is unused in all later cuts. This
//! holds for any writer, and needs no clock, so cuts may continue during a sweep of any length. Only a
//! rebuild can continue from an older cut, and a sweep that finds one deletes no objects.
//!
//! **Crash safety**: cuts are deleted before their objects.

use std::collections::{HashMap, HashSet};

use strandline_bucket::StoreKind;

use crate::cut::{Cut, ObjectId};
use crate::error::CutError;
use crate::kept::KeptCuts;
use crate::store::CutStore;

impl CutStore {
    /// Deletes the cuts that were replaced before `before_ms`, except for the predecessor of
    /// `newest`. Returns the objects of `newest` that are missing or have another size.
    pub async fn sweep(&self, newest: &Cut, before_ms: i64) -> Result<HashSet<ObjectId>, CutError> {
        let mut cuts = self.chain().list_from(&self.bucket, 0).await?;
        let own = cuts.iter().find(|cut| cut.number == newest.number);
        let committed_ms = own.map_or(i64::MIN, |cut| cut.object.last_modified_ms);
        cuts.retain(|cut| cut.number < newest.number);
        let listed: HashMap<_, _> = self.list_sizes().await?.into_iter().collect();
        let missing = newest
            .all_objects()
            .filter(|object| listed.get(&object.id) != Some(&object.bytes));
        let missing = missing.map(|object| object.id).collect();
        let old = cuts
            .iter()
            .rfind(|cut| cut.object.last_modified_ms <= before_ms);
        let oldest_kept = match old {
            Some(cut) => self.read(cut.number).await,
            None => return Ok(missing),
        };
        let oldest_kept = match oldest_kept {
            // A later sweep starts from a later cut.
            Err(error) if error.is_loss() => return Ok(missing),
            read => read?,
        };
        let older = cuts
            .into_iter()
            .filter(|cut| cut.number < oldest_kept.number);
        let older: Vec<_> = older.map(|cut| cut.object.key).collect();
        self.bucket.delete_many(&older).await?;
        // A rebuild that skips a damaged cut continues from an older one.
        let named = oldest_kept.all_objects().chain(newest.all_objects());
        let mut named: HashSet<_> = named.map(|object| object.id).collect();
        for number in KeptCuts(self).numbers().await? {
            match KeptCuts(self).read(number).await {
                Ok(kept) => named.extend(kept.all_objects().map(|object| object.id)),
                Err(error) if error.is_loss() => {}
                Err(error) => return Err(error),
            }
        }
        if self.may_be_rebuilt(newest).await? {
            return Ok(missing);
        }
        let unused = listed.into_keys();
        let unused = unused.filter(|id| id.cut <= oldest_kept.number && !named.contains(id));
        let unused: Vec<_> = unused.map(|id| self.object_key(id)).collect();
        self.bucket.delete_many(&unused).await?;
        self.sweep_indexes(newest, committed_ms).await?;
        self.delete_temporary_files(before_ms.min(newest.taken_ms - TEMPORARY_MS))
            .await?;
        Ok(missing)
    }

    /// Returns `true` unless the current cut is from the same cluster as `known`.
    async fn may_be_rebuilt(&self, known: &Cut) -> Result<bool, CutError> {
        Ok(match self.newest_from(known.number).await? {
            Some(number) if number == known.number => false,
            Some(number) => self.read(number).await?.bucket_id != known.bucket_id,
            None => true,
        })
    }

    /// Restores missing indexes, and deletes those of deleted topics. A newer cut may have more topics, so only the indexes
    /// that are older than `newest` count. `committed_ms` is its time by the store's clock.
    async fn sweep_indexes(&self, newest: &Cut, committed_ms: i64) -> Result<(), CutError> {
        let topics = newest.topics.iter();
        let mut unlisted: HashMap<_, _> = topics
            .map(|(id, topic)| {
                (
                    self.index_key(&topic.name, *id),
                    (*id, topic.partitions.len()),
                )
            })
            .collect();
        let mut listed = self.bucket.list(&self.key("topics"), None).await?;
        listed.retain(|object| {
            unlisted.remove(&object.key).is_none() && object.last_modified_ms < committed_ms
        });
        let missing = unlisted
            .into_iter()
            .map(|(key, (id, count))| (key, id, count));
        self.write_indexes(missing.collect()).await?;
        let keys: Vec<_> = listed.into_iter().map(|object| object.key).collect();
        Ok(self.bucket.delete_many(&keys).await?)
    }

    /// A broker that is killed while it writes to a directory leaves a temporary file.
    async fn delete_temporary_files(&self, before_ms: i64) -> Result<(), CutError> {
        if self.bucket.kind() != StoreKind::LocalDirectory {
            return Ok(());
        }
        let prefix = self.key("");
        for upload in self
            .bucket
            .list_unfinished(prefix.trim_end_matches('/'))
            .await?
        {
            if upload.started_ms < before_ms {
                self.bucket.abort_unfinished(&upload).await?;
            }
        }
        Ok(())
    }
}

/// A younger temporary file may belong to a write in progress.
const TEMPORARY_MS: i64 = 600_000;
