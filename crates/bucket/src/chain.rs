//! A chain of numbered objects, of which the one with the highest number applies.
//!
//! Manifests and cuts are such chains. A store has no compare-and-swap that works everywhere, so a writer claims
//! the next number with put-if-absent instead of replacing an object. See `docs/formats/bucket-protocol.md`.
//!
//! **Consistency**: old links are deleted, so a writer that has slept can write an old number again. The newest
//! link, the *head*, is never deleted. A write therefore counts only after a listing shows that it is the head.
//! **Crash safety**: a link is one atomic write. **Retries**: the bucket's policies apply.

use bytes::Bytes;

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::{BucketError, Outcome};
use crate::put_new::PutNew;

/// The numbers have this width, so that a listing sorts them.
const DIGITS: usize = 20;

/// The keys of a chain. It holds no state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectChain {
    folder: String,
}

/// A listed object of a chain.
#[derive(Debug, Clone)]
pub struct Link {
    /// Its place in the chain.
    pub number: u64,
    /// What the listing says about it.
    pub object: ObjectInfo,
}

/// The result of [`ObjectChain::append`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appended {
    /// The new link is the head.
    Head,
    /// Another writer has this number.
    Taken,
    /// The link is stored, but a listing shows another head.
    NotHead,
}

impl ObjectChain {
    /// Returns the chain whose links are directly below this prefix.
    pub fn at(folder: String) -> Self {
        Self { folder }
    }

    /// Returns the key of a link.
    pub fn key(&self, number: u64) -> String {
        format!("{}/{number:0DIGITS$}", self.folder)
    }

    /// Returns `None` unless the key is that of a link.
    pub fn number_of(&self, key: &str) -> Option<u64> {
        let digits = key.strip_prefix(&self.folder)?.strip_prefix('/')?;
        let is_number = digits.len() == DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse().ok().filter(|_| is_number)
    }

    /// Lists the links from number `first` on, oldest first. In a versioned bucket, each deleted link leaves a
    /// marker that slows a listing from the start.
    pub async fn list_from(&self, bucket: &Bucket, first: u64) -> Result<Vec<Link>, BucketError> {
        let after = (first > 1).then(|| self.key(first - 1));
        let listed = bucket.list(&self.folder, after.as_deref()).await?;
        let links = listed.into_iter().filter_map(|object| {
            let number = self.number_of(&object.key)?;
            Some(Link { number, object })
        });
        Ok(links.collect())
    }

    /// Returns the number of the head, unless it is below `first`.
    pub async fn head_from(&self, bucket: &Bucket, first: u64) -> Result<Option<u64>, BucketError> {
        let head = self.list_from(bucket, first).await?.pop();
        Ok(head.map(|link| link.number))
    }

    /// Writes a link. `body` must differ from that of any other writer.
    ///
    /// After an error with [`Outcome::MaybeDone`], the link may be the head.
    pub async fn append(
        &self,
        bucket: &Bucket,
        number: u64,
        body: Bytes,
    ) -> Result<Appended, BucketError> {
        if let PutNew::Theirs(_) = bucket.put_new(&self.key(number), body).await? {
            return Ok(Appended::Taken);
        }
        match self.head_from(bucket, number).await {
            Ok(head) if head == Some(number) => Ok(Appended::Head),
            Ok(_) => Ok(Appended::NotHead),
            Err(error) => Err(error.with_outcome(Outcome::MaybeDone)),
        }
    }
}
