//! Copies the cold tier of stopped clusters from one bucket to another.
//!
//! **Consistency**: an object is copied before any object that references it, and the bucket id is
//! written last. **Crash safety**: the target is marked as an unfinished copy until its id is
//! written, and brokers refuse to start with such a bucket. A later call resumes an unfinished
//! copy. **Retries**: the buckets' retry policies apply.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};

use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::{Bucket, BucketError, ObjectInfo, PutNew};
use strandline_env::random_uuid;
use uuid::Uuid;

use crate::bucket_id::{self, BucketId};
use crate::error::TieringError;
use crate::key::{self, ObjectKind, RECOVERY_PREFIX};
use crate::read::budget::ByteBudget;

/// Number of objects copied concurrently.
const PARALLEL_OBJECTS: usize = 32;
/// Memory for the bytes of all objects that are being copied.
const MEMORY_BYTES: u64 = 192 << 20;
/// Memory for one large object: its parts in flight and the next part.
const OBJECT_MEMORY_BYTES: u64 = 48 << 20;

/// Why a bucket was not copied completely.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// A request failed after all retries.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// An id of a bucket cannot be read, or the source is itself an unfinished copy.
    #[error(transparent)]
    Tiering(#[from] TieringError),
    /// The source has no objects of a cold tier.
    #[error("the source contains no Strandline data: check its URL")]
    Empty,
    /// The source has lost the id that its cluster knows.
    #[error(
        "'{key}' is missing in the source: start and stop the brokers once, so that they write it again"
    )]
    MissingId {
        /// The id's object.
        key: String,
    },
    /// The target has data that this copy did not write.
    #[error(
        "the target already holds other data of cluster {cluster_id}: nothing was changed there. Choose an empty bucket or prefix"
    )]
    TargetInUse {
        /// The cluster.
        cluster_id: String,
    },
    /// The target was a complete copy, and differs from the source now.
    #[error(
        "the target is a finished copy, but '{key}' differs from the source now: a broker has used one of the two since. Nothing was \
         changed. To copy again, choose an empty bucket or prefix"
    )]
    Diverged {
        /// An object that is missing in the target or has other content.
        key: String,
    },
    /// An object in the target is missing or differs after it was written.
    #[error("'{key}' is missing or damaged in the target after it was written: repeat the command")]
    Damaged {
        /// The object.
        key: String,
    },
    /// The source changed during the copy.
    #[error(
        "the source changed during the copy: stop the broker that uses it, then repeat the command"
    )]
    SourceChanged,
}

/// The progress of a copy. Another task may read it at any time.
#[derive(Debug, Default)]
pub struct CopyProgress {
    /// Objects to copy; 0 until the source is listed.
    pub all_objects: AtomicU64,
    /// Total size of the objects to copy.
    pub all_bytes: AtomicU64,
    /// Objects in the target that were verified against the source.
    pub objects: AtomicU64,
    /// Bytes that an earlier call already copied.
    pub found_bytes: AtomicU64,
    /// Bytes that this call has read for copying.
    pub copied_bytes: AtomicU64,
}

/// Copies all cold tier data from `from` to `to`. Skips objects that an earlier call copied, and
/// ignores unrelated objects in both buckets. No broker may use either bucket during the copy.
pub async fn copy_bucket(
    from: &Bucket,
    to: &Bucket,
    progress: &CopyProgress,
) -> Result<(), CopyError> {
    let source = list(from).await?;
    if source.is_empty() {
        return Err(CopyError::Empty);
    }
    let cluster_ids: BTreeSet<&str> = source.iter().map(|o| o.cluster_id.as_str()).collect();
    let mut ids = Vec::new();
    let mut is_finished = HashMap::new();
    for cluster_id in cluster_ids {
        let cut_store = format!("{RECOVERY_PREFIX}/{cluster_id}/cuts/");
        let has_cuts = source
            .iter()
            .any(|object| object.info.key.starts_with(&cut_store));
        if has_cuts && bucket_id::read(from, cluster_id).await?.is_none() {
            let key = key::bucket_id(cluster_id);
            return Err(CopyError::MissingId { key });
        }
        // Buckets of older versions have neither cuts nor an id.
        let original = bucket_id::get_or_create(from, cluster_id, random_uuid()).await?;
        let is_copy = claim(to, cluster_id, original.id).await?;
        is_finished.insert(cluster_id.to_owned(), is_copy);
        if !is_copy {
            ids.push((cluster_id, original.for_copy(random_uuid())));
        }
    }
    let copy = BucketCopy {
        from,
        to,
        is_finished,
        progress,
        memory: ByteBudget::new(MEMORY_BYTES),
    };
    copy.run(&source).await?;
    if list(from).await? != source {
        return Err(CopyError::SourceChanged);
    }
    for (cluster_id, id) in ids {
        let key = key::bucket_id(cluster_id);
        to.put(&key, id.encode()).await?;
        if bucket_id::read(to, cluster_id).await? != Some(BucketId::Complete(id)) {
            return Err(CopyError::Damaged { key });
        }
    }
    Ok(())
}

#[derive(Debug, PartialEq, Eq)]
struct Object {
    kind: ObjectKind,
    cluster_id: String,
    info: ObjectInfo,
}

/// Lists all cold tier objects except the bucket ids.
async fn list(bucket: &Bucket) -> Result<Vec<Object>, CopyError> {
    let found = bucket.list("", None).await?;
    let objects = found.into_iter().filter_map(|info| {
        let (cluster_id, kind) = key::parse(&info.key)?;
        let cluster_id = cluster_id.to_owned();
        (kind != ObjectKind::BucketId).then_some(Object {
            kind,
            cluster_id,
            info,
        })
    });
    Ok(objects.collect())
}

/// Marks the target as an unfinished copy. Returns `true` instead if it is already a finished copy.
async fn claim(to: &Bucket, cluster_id: &str, id: Uuid) -> Result<bool, CopyError> {
    let in_use = || CopyError::TargetInUse {
        cluster_id: cluster_id.to_owned(),
    };
    match bucket_id::read(to, cluster_id).await? {
        Some(BucketId::Complete(found)) if found.originals.first() == Some(&id) => return Ok(true),
        Some(BucketId::UnfinishedCopyOf(found)) if found == id => return Ok(false),
        Some(_) => return Err(in_use()),
        None => {}
    }
    let others = list(to).await?;
    if others.iter().any(|object| object.cluster_id == cluster_id) {
        return Err(in_use());
    }
    let mark = bucket_id::encode_unfinished(id);
    match to.put_new(&key::bucket_id(cluster_id), mark).await? {
        PutNew::Created | PutNew::Ours => Ok(false),
        PutNew::Theirs(_) => Err(in_use()),
    }
}

struct BucketCopy<'a> {
    from: &'a Bucket,
    to: &'a Bucket,
    /// Whether the target is already a finished copy, by cluster. A finished copy is only compared.
    is_finished: HashMap<String, bool>,
    progress: &'a CopyProgress,
    memory: ByteBudget,
}

impl BucketCopy<'_> {
    async fn run(&self, source: &[Object]) -> Result<(), CopyError> {
        let bytes: u64 = source.iter().map(|object| object.info.size).sum();
        self.progress.all_bytes.store(bytes, Ordering::Relaxed);
        let objects = source.len() as u64;
        self.progress.all_objects.store(objects, Ordering::Relaxed);
        let target_sizes = sizes(&list(self.to).await?);
        for kind in [ObjectKind::Data, ObjectKind::Manifest, ObjectKind::LastRun] {
            stream::iter(source.iter().filter(|object| object.kind == kind))
                .map(|object| self.object(object, target_sizes.get(&object.info.key).copied()))
                .buffer_unordered(PARALLEL_OBJECTS)
                .try_collect::<()>()
                .await?;
        }
        self.compare_listings(source).await
    }

    /// Copies one object, unless the target has it. `target_size` is the size of the object with this key in the target.
    async fn object(&self, object: &Object, target_size: Option<u64>) -> Result<(), CopyError> {
        let info = &object.info;
        let _memory = self
            .memory
            .acquire(info.size.min(OBJECT_MEMORY_BYTES))
            .await;
        let key = || info.key.clone();
        // Comparing the size and the last bytes is enough, because writes are atomic and data
        // objects have unique names.
        if target_size == Some(info.size) && self.from.has_copy(info, self.to).await? {
            let found = &self.progress.found_bytes;
            found.fetch_add(info.size, Ordering::Relaxed);
        } else if self.is_finished(object) {
            return Err(CopyError::Diverged { key: key() });
        } else {
            let copied = &self.progress.copied_bytes;
            let on_read = |bytes| {
                copied.fetch_add(bytes, Ordering::Relaxed);
            };
            self.from.copy_object(info, self.to, &on_read).await?;
            if !self.from.has_copy(info, self.to).await? {
                return Err(CopyError::Damaged { key: key() });
            }
        }
        self.progress.objects.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn is_finished(&self, object: &Object) -> bool {
        self.is_finished.get(&object.cluster_id) == Some(&true)
    }

    /// Checks that the target has every object of the source. Removes objects that an earlier call
    /// copied but that the source no longer has.
    async fn compare_listings(&self, source: &[Object]) -> Result<(), CopyError> {
        let listed = list(self.to).await?;
        let wanted = sizes(source);
        let target_sizes = sizes(&listed);
        for (key, size) in &wanted {
            if target_sizes.get(key) != Some(size) {
                return Err(CopyError::Damaged { key: key.clone() });
            }
        }
        let mut left_over = Vec::new();
        for object in listed {
            if wanted.contains_key(&object.info.key) {
                continue;
            }
            match self.is_finished.get(&object.cluster_id) {
                Some(true) => {
                    return Err(CopyError::Diverged {
                        key: object.info.key,
                    });
                }
                Some(false) => left_over.push(object.info.key),
                None => {}
            }
        }
        Ok(self.to.delete_many(&left_over).await?)
    }
}

fn sizes(objects: &[Object]) -> HashMap<String, u64> {
    let size = |object: &Object| (object.info.key.clone(), object.info.size);
    objects.iter().map(size).collect()
}

#[cfg(test)]
mod tests;
