//! Lists and deletes the objects below one cluster's prefixes. A borrowed object is never among them.
//!
//! **Crash safety**: the mark changes first and goes last, so the deletion can be repeated. The cuts go before
//! the objects that they name, so no reader chooses a half-deleted cluster.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::{Bucket, BucketError, ObjectInfo, PARCELS_PREFIX};
use strandline_env::random_uuid;
use strandline_types::{TopicId, is_cluster_id};

use crate::bucket_id::BucketIdentity;
use crate::copy_mark::CopyMark;
use crate::key::{self, MOVED_TABLES, RECOVERY_PREFIX, TABLES};
use crate::table::{TableKeys, root};

const PARALLEL_LISTINGS: usize = 32;

/// The objects that one cluster has written.
#[derive(Debug)]
pub struct OwnObjects<'a> {
    bucket: &'a Bucket,
    cluster_id: &'a str,
    objects: Vec<ObjectInfo>,
}

/// Returns the ids of the clusters that have a prefix outside the cuts.
pub async fn cluster_ids(bucket: &Bucket) -> Result<BTreeSet<String>, BucketError> {
    let prefixes = children(bucket, hashes(bucket).await?).await?;
    let names = prefixes.iter().map(|prefix| last_part(prefix));
    Ok(names
        .filter(|name| is_cluster_id(name))
        .map(str::to_owned)
        .collect())
}

impl<'a> OwnObjects<'a> {
    /// Lists the cluster's prefixes, and no other cluster's.
    pub async fn list(bucket: &'a Bucket, cluster_id: &'a str) -> Result<Self, BucketError> {
        let tables = children(bucket, vec![TABLES.to_owned()]).await?;
        let mut parents = children(bucket, tables).await?;
        parents.retain(|prefix| last_part(prefix).parse::<TopicId>().is_ok());
        parents.extend(hashes(bucket).await?);
        parents.extend([RECOVERY_PREFIX, PARCELS_PREFIX, MOVED_TABLES].map(str::to_owned));
        let prefixes = parents
            .iter()
            .map(|parent| format!("{parent}/{cluster_id}"));
        let prefixes = Vec::from_iter(prefixes.chain([root(cluster_id, true)]));
        let objects = stream::iter(prefixes)
            .map(|prefix| async move { bucket.list(&prefix, None).await })
            .buffer_unordered(PARALLEL_LISTINGS)
            .try_concat()
            .await?;
        Ok(Self {
            bucket,
            cluster_id,
            objects,
        })
    }

    /// Returns the number of objects.
    pub fn count(&self) -> u64 {
        self.objects.len() as u64
    }

    /// Returns their total size.
    pub fn bytes(&self) -> u64 {
        self.objects.iter().map(|object| object.size).sum()
    }

    /// Returns `true` if some are files of tables.
    pub fn has_tables(&self) -> bool {
        let mut keys = self.objects.iter().map(|object| &object.key);
        keys.any(|key| TableKeys::of(key).is_some())
    }

    /// Fences the cluster's brokers with a new bucket id, and deletes the objects.
    pub async fn delete(self) -> Result<(), BucketError> {
        let bucket = self.bucket;
        CopyMark::Deleting.write(bucket, self.cluster_id).await?;
        let id_key = key::bucket_id(self.cluster_id);
        let fence = BucketIdentity {
            id: random_uuid(),
            originals: Vec::new(),
        };
        bucket.put(&id_key, fence.encode()).await?;
        let mark_key = key::copy_mark(self.cluster_id);
        let cuts_prefix = format!("{RECOVERY_PREFIX}/{}/cuts/", self.cluster_id);
        let keys = self.objects.into_iter().map(|object| object.key);
        let (cuts, others): (Vec<_>, Vec<_>) = keys
            .filter(|key| *key != id_key && *key != mark_key)
            .partition(|key| key.starts_with(&cuts_prefix));
        for keys in [cuts, others, vec![id_key], vec![mark_key]] {
            bucket.delete_many(&keys).await?;
        }
        Ok(())
    }
}

async fn hashes(bucket: &Bucket) -> Result<Vec<String>, BucketError> {
    let mut prefixes = bucket.list_children("").await?.prefixes;
    prefixes.retain(|name| key::is_hash(name));
    Ok(prefixes)
}

async fn children(bucket: &Bucket, parents: Vec<String>) -> Result<Vec<String>, BucketError> {
    stream::iter(parents)
        .map(|parent| async move { Ok(bucket.list_children(&parent).await?.prefixes) })
        .buffer_unordered(PARALLEL_LISTINGS)
        .try_concat()
        .await
}

fn last_part(prefix: &str) -> &str {
    prefix.rsplit('/').next().unwrap_or(prefix)
}
