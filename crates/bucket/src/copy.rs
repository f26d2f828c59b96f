//! Copies single objects within a bucket or between buckets, and compares the copies.
//!
//! **Crash safety**: a copy is atomic, like every write. **Retries**: an object is read in pieces,
//! and each piece is retried separately.

mod azure;

use bytes::Bytes;
use futures::{Stream, TryStreamExt, stream};
use object_store::ObjectStoreExt;

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::BucketError;
use crate::metrics::Op;
use crate::multipart::{PART_BYTES, SINGLE_PUT_BYTES};
use crate::options::StoreKind;
use crate::put_body::PutBody;
use crate::retry::RetryPolicy;

/// Number of bytes that [`Bucket::has_copy`] compares at the end of an object and its copy.
const COMPARED_BYTES: u64 = 64 * 1024;

impl Bucket {
    /// Lets the store copy an object of `bytes` bytes. Fails if `from` does not exist. If `to`
    /// exists, it must have the same content.
    pub async fn copy_within(&self, from: &str, to: &str, bytes: u64) -> Result<(), BucketError> {
        self.copy_with(self.retry.write.for_size(bytes), from, to, bytes)
            .await
    }

    /// Like [`Bucket::copy_within`], with one attempt. Once the copy exists, no request is on its way.
    pub async fn copy_once(&self, from: &str, to: &str, bytes: u64) -> Result<(), BucketError> {
        let policy = RetryPolicy {
            attempts: 1,
            ..self.retry.write.for_size(bytes)
        };
        self.copy_with(policy, from, to, bytes).await
    }

    async fn copy_with(
        &self,
        policy: RetryPolicy,
        from: &str,
        to: &str,
        bytes: u64,
    ) -> Result<(), BucketError> {
        let source = &self.path(from);
        let target = &self.path(to);
        let copy = self.retrying(Op::Put, to, policy, || async move {
            // In a directory, only this call is a single step: it creates a hard link.
            let copied = if self.kind == StoreKind::LocalDirectory {
                match self.store.copy_if_not_exists(source, target).await {
                    Err(object_store::Error::AlreadyExists { .. }) => Ok(()),
                    copied => copied,
                }
            } else if let StoreKind::Azure = self.kind
                && let Some(rest) = &self.rest
            {
                azure::copy(self, rest, source, target, bytes).await
            } else {
                self.store.copy(source, target).await
            };
            copied.map(|()| ((), 0))
        });
        match copy.await {
            Err(error)
                if error.is_unconfirmed_404() && self.confirm_absence(Op::Get, from).await =>
            {
                Err(error.confirmed_404())
            }
            copied => copied,
        }
    }

    /// Copies an object to the same key in `to`, replacing any existing object. Buffers at most 16
    /// MiB for a small object, and a few parts of 8 MiB for a large object. Calls `on_read` with
    /// the length of each piece.
    pub async fn copy_object(
        &self,
        object: &ObjectInfo,
        to: &Self,
        on_read: &(dyn Fn(u64) + Sync),
    ) -> Result<(), BucketError> {
        let pieces = self.pieces(object, on_read);
        if object.size > SINGLE_PUT_BYTES {
            return to.put_parts(&object.key, pieces).await;
        }
        let pieces: Vec<Bytes> = pieces.try_collect().await?;
        to.put(&object.key, PutBody::from(pieces)).await
    }

    fn pieces<'a>(
        &'a self,
        object: &'a ObjectInfo,
        on_read: &'a (dyn Fn(u64) + Sync),
    ) -> impl Stream<Item = Result<Bytes, BucketError>> + 'a {
        stream::try_unfold(0, move |start| async move {
            if start >= object.size {
                return Ok(None);
            }
            let end = object.size.min(start + PART_BYTES as u64);
            let bytes = self.get_range(&object.key, start..end).await?.bytes;
            on_read(bytes.len() as u64);
            Ok(Some((bytes, end)))
        })
    }

    /// Returns `true` if `to` has an object with the same key, size and last 64 KiB.
    pub async fn has_copy(&self, object: &ObjectInfo, to: &Self) -> Result<bool, BucketError> {
        let theirs = match to.size_and_suffix(object).await {
            Err(error) if error.is_not_found() => return Ok(false),
            theirs => theirs?,
        };
        Ok(theirs == self.size_and_suffix(object).await?)
    }

    /// Returns the size and the last bytes of an object. Uses HEAD if the object is empty, because
    /// stores reject range reads of empty objects.
    async fn size_and_suffix(&self, object: &ObjectInfo) -> Result<(u64, Bytes), BucketError> {
        if object.size == 0 {
            return Ok((self.head(&object.key).await?.size, Bytes::new()));
        }
        let end = self.get_suffix(&object.key, COMPARED_BYTES).await?;
        Ok((end.object_size, end.bytes))
    }
}
