//! Reads and writes one cluster's cuts, and their objects.
//!
//! **Consistency**: the cuts are an [`ObjectChain`]. **Crash safety**: objects are written before the cut that names them.
//! **Retries**: the bucket's policies apply. Damaged data is fetched once more.

use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::{Appended, Bucket, ObjectChain, ObjectInfo, PutBody};
use strandline_records::{Batch, BatchHeader, crc32c_append};
use strandline_tiering::{PartitionKeys, RECOVERY_PREFIX};
use strandline_types::{TopicId, TopicName};

use crate::cut::{Cut, ObjectId, Piece, StoredObject};
use crate::error::CutError;

pub(crate) const PARALLEL_REQUESTS: usize = 32;

/// The cuts of one cluster in the bucket. Cheap to clone.
#[derive(Debug, Clone)]
pub struct CutStore {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) cluster_id: Arc<str>,
    /// Roughly the memory that packing or repacking may use.
    pub(crate) memory_bytes: u64,
}

impl CutStore {
    /// Creates the handle without sending a request.
    pub fn new(bucket: Arc<Bucket>, cluster_id: &str) -> Self {
        let cluster_id = cluster_id.into();
        Self {
            bucket,
            cluster_id,
            memory_bytes: u64::MAX,
        }
    }

    /// Limits the memory for writing objects. Less memory means fewer parallel requests.
    #[must_use]
    pub fn with_memory(self, memory_bytes: u64) -> Self {
        Self {
            memory_bytes,
            ..self
        }
    }

    /// Returns the ids of the clusters that have a cut in the bucket.
    pub async fn clusters(bucket: &Arc<Bucket>) -> Result<Vec<String>, CutError> {
        let mut found = Vec::new();
        for prefix in bucket.list_children(RECOVERY_PREFIX).await?.prefixes {
            let id = prefix.rsplit('/').next().unwrap_or_default();
            if !Self::new(Arc::clone(bucket), id)
                .numbers()
                .await?
                .is_empty()
            {
                found.push(id.to_owned());
            }
        }
        Ok(found)
    }

    /// Returns the numbers of the cuts, oldest first.
    pub async fn numbers(&self) -> Result<Vec<u64>, CutError> {
        let links = self.chain().list_from(&self.bucket, 0).await?;
        Ok(links.iter().map(|link| link.number).collect())
    }

    /// Reads a cut.
    pub async fn read(&self, number: u64) -> Result<Cut, CutError> {
        self.read_at(&self.cut_key(number), number).await
    }

    /// Reads the newest cut that is not damaged.
    pub async fn newest_readable(&self) -> Result<Option<Cut>, CutError> {
        for number in self.numbers().await?.into_iter().rev() {
            match self.read(number).await {
                Err(error) if error.is_loss() => {}
                read => return read.map(Some),
            }
        }
        Ok(None)
    }

    /// Returns `true` if the bucket has the cut with this number and time, or has moved past it.
    pub async fn has_reached(&self, number: u64, taken_ms: i64) -> Result<bool, CutError> {
        match self.read(number).await {
            Ok(cut) => Ok(cut.taken_ms == taken_ms),
            Err(error) if error.is_loss() => self.has_passed(number, taken_ms).await,
            Err(error) => Err(error),
        }
    }

    /// A higher number alone proves nothing, because each copy of a bucket numbers its own cuts.
    async fn has_passed(&self, number: u64, taken_ms: i64) -> Result<bool, CutError> {
        let Some(newest) = self.newest_from(number).await? else {
            return Ok(false);
        };
        match self.read(newest).await {
            Ok(cut) => Ok(cut.taken_ms >= taken_ms),
            // A damaged cut shows no difference.
            Err(error) if error.is_loss() => Ok(true),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn read_at(&self, key: &str, number: u64) -> Result<Cut, CutError> {
        self.get_checked(key, |bytes| match Cut::decode(key, &bytes)? {
            cut if cut.number == number => Ok(cut),
            _ => Err(damaged(key, "its number does not match its key")),
        })
        .await
    }

    /// Makes `cut` the newest cut. Fails with [`CutError::Outpaced`] if its number is taken.
    /// After another error, the cut may still be committed.
    pub async fn commit(&self, cut: &Cut) -> Result<(), CutError> {
        let key = self.cut_key(cut.number);
        let bytes = cut.encode();
        // An unreadable cut would let the sweep delete the last readable one.
        Cut::decode(&key, &bytes)?;
        match self.chain().append(&self.bucket, cut.number, bytes).await? {
            Appended::Head => Ok(()),
            Appended::Taken | Appended::NotHead => Err(CutError::Outpaced(cut.number)),
        }
    }

    /// Writes an object.
    pub async fn put(&self, id: ObjectId, content: Vec<Bytes>) -> Result<StoredObject, CutError> {
        let crc = |crc, part: &Bytes| crc32c_append(crc, part);
        let object = StoredObject {
            id,
            bytes: content.iter().map(|part| part.len() as u64).sum(),
            crc: content.iter().fold(0, crc),
            created_ms: self.bucket.clock().now_ms(),
        };
        let body = PutBody::reserved(content, object.crc, ());
        self.bucket.put(&self.object_key(id), body).await?;
        Ok(object)
    }

    /// Reads and verifies an object.
    pub async fn get(&self, object: &StoredObject) -> Result<Bytes, CutError> {
        let key = self.object_key(object.id);
        self.get_checked(&key, |bytes| {
            let is_intact =
                bytes.len() as u64 == object.bytes && crc32c_append(0, &bytes) == object.crc;
            let error = || damaged(&key, "its size or its checksum is wrong");
            is_intact.then_some(bytes).ok_or_else(error)
        })
        .await
    }

    /// Reads one piece without the rest of its object, and verifies its batches.
    pub async fn get_piece(&self, piece: &Piece) -> Result<Vec<Batch>, CutError> {
        let key = self.object_key(piece.object);
        let get = || async {
            let range = piece.position..piece.position + piece.bytes;
            match self.bucket.get_range(&key, range).await {
                Ok(read) => batches_of(piece, read.bytes)
                    .ok_or_else(|| damaged(&key, "a piece has the wrong batches")),
                Err(error) if error.is_not_found() => Err(CutError::Missing { key: key.clone() }),
                Err(error) => Err(error.into()),
            }
        };
        match get().await {
            Err(CutError::Damaged { .. }) => get().await,
            read => read,
        }
    }

    /// Writes the index of each topic that is new in `cut`, or has more partitions than in `previous`.
    pub async fn index_topics(&self, previous: &Cut, cut: &Cut) -> Result<(), CutError> {
        let mut changed = Vec::new();
        for (id, topic) in &cut.topics {
            let known = previous
                .topics
                .get(id)
                .map(|topic| (&topic.name, topic.partitions.len()));
            if known != Some((&topic.name, topic.partitions.len())) {
                changed.push((
                    self.index_key(&topic.name, *id),
                    *id,
                    topic.partitions.len(),
                ));
            }
        }
        self.write_indexes(changed).await
    }

    /// Writes indexes. Each comes with its key, its topic's id and the number of partitions.
    pub(crate) async fn write_indexes(
        &self,
        indexes: Vec<(String, TopicId, usize)>,
    ) -> Result<(), CutError> {
        stream::iter(indexes)
            .map(|(key, id, count)| async move {
                let mut text = String::new();
                for index in (0..).take(count) {
                    if let Ok(keys) = PartitionKeys::new(&self.cluster_id, id, index) {
                        let _ = writeln!(text, "{}/", keys.prefix());
                    }
                }
                Ok(self.bucket.put(&key, Bytes::from(text)).await?)
            })
            .buffer_unordered(PARALLEL_REQUESTS)
            .try_collect()
            .await
    }

    /// Returns the key of an object.
    pub fn object_key(&self, ObjectId { cut, random }: ObjectId) -> String {
        self.key(&format!("objects/{cut:020}-{random:016x}"))
    }

    pub(crate) fn index_key(&self, name: &TopicName, id: TopicId) -> String {
        self.key(&format!("topics/{name}/{id}"))
    }

    pub(crate) fn cut_key(&self, number: u64) -> String {
        self.chain().key(number)
    }

    pub(crate) fn chain(&self) -> ObjectChain {
        ObjectChain::at(self.key("cuts"))
    }

    pub(crate) fn key(&self, name: &str) -> String {
        format!("{RECOVERY_PREFIX}/{}/{name}", self.cluster_id)
    }

    /// Returns the number of the newest cut, unless it is below `first`.
    pub async fn newest_from(&self, first: u64) -> Result<Option<u64>, CutError> {
        Ok(self.chain().head_from(&self.bucket, first).await?)
    }

    /// Returns the objects in the bucket, whether or not a cut names them.
    pub async fn list_objects(&self) -> Result<Vec<ObjectId>, CutError> {
        Ok(self
            .list_sizes()
            .await?
            .iter()
            .map(|object| object.0)
            .collect())
    }

    pub(crate) async fn list_sizes(&self) -> Result<Vec<(ObjectId, u64)>, CutError> {
        let listed = self.bucket.list(&self.key("objects"), None).await?;
        let parse = |object: &ObjectInfo| Some((self.parse_object_key(&object.key)?, object.size));
        Ok(listed.iter().filter_map(parse).collect())
    }

    pub(crate) fn parse_object_key(&self, key: &str) -> Option<ObjectId> {
        let (cut, random) = key.rsplit('/').next()?.split_once('-')?;
        let id = ObjectId {
            cut: cut.parse().ok()?,
            random: u64::from_str_radix(random, 16).ok()?,
        };
        (self.object_key(id) == key).then_some(id)
    }

    async fn get_checked<T>(
        &self,
        key: &str,
        check: impl Fn(Bytes) -> Result<T, CutError>,
    ) -> Result<T, CutError> {
        let get = || async {
            match self.bucket.get(key).await {
                Err(error) if error.is_not_found() => Err(CutError::Missing {
                    key: key.to_owned(),
                }),
                found => Ok(found?),
            }
        };
        if let Ok(checked) = check(get().await?) {
            return Ok(checked);
        }
        check(get().await?)
    }
}

/// Returns `None` unless `bytes` are the piece's batches, with ascending offsets and epochs.
fn batches_of(piece: &Piece, mut bytes: Bytes) -> Option<Vec<Batch>> {
    let is_whole = bytes.len() as u64 == piece.bytes;
    let mut batches = Vec::new();
    let mut next = piece.base_offset;
    let mut epoch = i32::MIN;
    while !bytes.is_empty() {
        let header = BatchHeader::parse(&bytes).ok()?;
        let size = header.size_in_bytes().min(bytes.len());
        let batch = Batch::from_bytes(bytes.split_to(size)).ok()?;
        batch.verify_crc().ok()?;
        if header.base_offset < next || header.partition_leader_epoch < epoch {
            return None;
        }
        next = header.next_offset();
        epoch = header.partition_leader_epoch;
        batches.push(batch);
    }
    (is_whole && next == piece.next_offset).then_some(batches)
}

fn damaged(key: &str, why: &str) -> CutError {
    CutError::Damaged {
        key: key.to_owned(),
        why: why.to_owned(),
    }
}
