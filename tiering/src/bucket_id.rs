//! The bucket id, with which the brokers of a cluster verify that they use the same bucket.
//!
//! A copy of a bucket gets a new id, and also lists the ids of the buckets that it descends from.
//! The listed ids let a cluster accept the copy. The new id lets it detect a broker that still uses
//! the original.

use bytes::Bytes;
use strandline_bucket::{Bucket, PutNew};
use uuid::Uuid;

use crate::error::TieringError;
use crate::key;
use crate::tier::RemoteTier;

/// In an unfinished copy, the id object contains this text followed by the original's id. That
/// content is not a valid id, so every version of the broker refuses to start with the copy.
const UNFINISHED: &str = "unfinished copy of ";

/// The id of a bucket and of the buckets that it was copied from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketIdentity {
    /// The bucket's id.
    pub id: Uuid,
    /// The ids of the buckets that this one descends from, starting with its direct source.
    pub originals: Vec<Uuid>,
}

/// The content of the id object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BucketId {
    /// The bucket is complete.
    Complete(BucketIdentity),
    /// The bucket is an unfinished copy of the bucket with this id.
    UnfinishedCopyOf(Uuid),
}

impl RemoteTier {
    /// Returns the bucket's identity for this cluster, or `None` if no broker has used the bucket
    /// yet.
    pub async fn find_identity(&self) -> Result<Option<BucketIdentity>, TieringError> {
        let found = read(self.bucket(), self.cluster_id()).await?;
        found.map(BucketId::into_complete).transpose()
    }

    /// Returns the bucket's identity for this cluster. If it has none yet, stores `new` as its id.
    pub async fn identity(&self, new: Uuid) -> Result<BucketIdentity, TieringError> {
        get_or_create(self.bucket(), self.cluster_id(), new).await
    }

    /// Gives the bucket a new id for this cluster. Brokers whose metadata has the old id then
    /// refuse the bucket.
    pub async fn replace_identity(&self, id: Uuid) -> Result<(), TieringError> {
        let originals = Vec::new();
        let identity = BucketIdentity { id, originals }.encode();
        Ok(self.bucket().put(&self.identity_key(), identity).await?)
    }

    /// Returns the key of the id object.
    pub fn identity_key(&self) -> String {
        key::bucket_id(self.cluster_id())
    }
}

/// Returns the identity of a complete bucket. If it has none yet, stores `new` as its id.
pub(crate) async fn get_or_create(
    bucket: &Bucket,
    cluster_id: &str,
    new: Uuid,
) -> Result<BucketIdentity, TieringError> {
    if let Some(found) = read(bucket, cluster_id).await? {
        return found.into_complete();
    }
    let key = key::bucket_id(cluster_id);
    let new = BucketIdentity {
        id: new,
        originals: Vec::new(),
    };
    match bucket.put_new(&key, new.encode()).await? {
        PutNew::Created | PutNew::Ours => Ok(new),
        PutNew::Theirs(found) => parse(&key, &found)?.into_complete(),
    }
}

/// Reads the id object. Returns `None` if no broker has used the bucket yet.
pub(crate) async fn read(
    bucket: &Bucket,
    cluster_id: &str,
) -> Result<Option<BucketId>, TieringError> {
    let key = key::bucket_id(cluster_id);
    match bucket.get(&key).await {
        Ok(found) => parse(&key, &found).map(Some),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Encodes the id object of an unfinished copy.
pub(crate) fn encode_unfinished(original: Uuid) -> Bytes {
    format!("{UNFINISHED}{original}").into()
}

impl BucketIdentity {
    /// Returns `true` if the id is a damaged form of `known`. It has no checksum, but two random ids are never this similar.
    pub fn is_damaged_form_of(&self, known: Uuid) -> bool {
        let pairs = self.id.as_bytes().iter().zip(known.as_bytes());
        (1..=4).contains(&pairs.filter(|(ours, theirs)| ours != theirs).count())
    }

    /// Encodes the id object: the bucket's id, followed by the ids of its originals.
    pub(crate) fn encode(&self) -> Bytes {
        let ids = std::iter::once(&self.id).chain(&self.originals);
        let ids: Vec<_> = ids.map(Uuid::to_string).collect();
        ids.join(" ").into()
    }

    /// Returns the identity for a new copy of this bucket.
    pub(crate) fn for_copy(&self, id: Uuid) -> Self {
        let originals = std::iter::once(self.id).chain(self.originals.iter().copied());
        Self {
            id,
            originals: originals.collect(),
        }
    }
}

impl BucketId {
    fn into_complete(self) -> Result<BucketIdentity, TieringError> {
        match self {
            Self::Complete(identity) => Ok(identity),
            Self::UnfinishedCopyOf(_) => Err(TieringError::UnfinishedCopy),
        }
    }
}

fn parse(key: &str, found: &[u8]) -> Result<BucketId, TieringError> {
    let text = std::str::from_utf8(found).unwrap_or_default().trim();
    let corrupt = || TieringError::corrupt(key, "it does not hold an id");
    if let Some(id) = text.strip_prefix(UNFINISHED) {
        return id
            .parse()
            .map(BucketId::UnfinishedCopyOf)
            .map_err(|_| corrupt());
    }
    let ids: Result<Vec<Uuid>, _> = text.split_whitespace().map(str::parse).collect();
    let mut ids = ids.map_err(|_| corrupt())?.into_iter();
    let id = ids.next().ok_or_else(corrupt)?;
    let originals = ids.collect();
    Ok(BucketId::Complete(BucketIdentity { id, originals }))
}
