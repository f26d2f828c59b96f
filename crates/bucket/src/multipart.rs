//! Multipart uploads of large objects.
//!
//! The number of parts in flight is bounded, and the object becomes visible only on completion.
//! **Retries**: each part is retried separately, so a failed request does not restart the upload.
//! The local-directory store cannot retry parts and does not need to. **Crash safety**: an
//! incomplete upload leaves hidden parts in the store. [`Bucket::list_unfinished`] finds them.

use std::error::Error as StdError;

use futures::{Stream, StreamExt, TryStreamExt};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, ObjectStoreExt};

use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind, Outcome};
use crate::metrics::Op;
use crate::put_body::PutBody;
use crate::retry::RetryPolicy;

/// A small part size in bytes that all stores accept.
pub const PART_BYTES: usize = 8 * 1024 * 1024;
/// Objects up to this size in bytes are always uploaded in a single request.
pub const SINGLE_PUT_BYTES: u64 = 16 * 1024 * 1024;

impl Bucket {
    /// Writes a large object from a stream of parts. Every part except the last must have
    /// the same size, at least [`PART_BYTES`].
    ///
    /// An error from the stream aborts the upload and is returned as [`BucketErrorKind::Io`] with
    /// [`Outcome::NotDone`]. Only single parts are retried. If the upload fails, start again with a
    /// new key.
    pub async fn put_parts<E>(
        &self,
        key: &str,
        parts: impl Stream<Item = Result<impl Into<PutBody>, E>>,
    ) -> Result<(), BucketError>
    where
        E: Into<Box<dyn StdError + Send + Sync>>,
    {
        let parts = parts.map_ok(Into::into);
        match &self.parts {
            Some(store) => self.put_to_parts(store.as_ref(), key, parts).await,
            None => self.put_to_file(key, parts).await,
        }
    }

    async fn put_to_parts<E>(
        &self,
        store: &dyn MultipartStore,
        key: &str,
        parts: impl Stream<Item = Result<PutBody, E>>,
    ) -> Result<(), BucketError>
    where
        E: Into<Box<dyn StdError + Send + Sync>>,
    {
        let path = &self.path(key);
        let id = self
            .retrying(Op::Put, key, self.retry.part, || async move {
                Ok((store.create_multipart(path).await?, 0))
            })
            .await
            .map_err(not_done)?;
        let upload = Upload {
            store,
            key,
            path,
            id: &id,
        };
        let finished = match self.send_parts(upload, parts).await {
            Ok(ids) => self.complete(upload, ids).await,
            Err(error) => Err(error),
        };
        if let Err(error) = finished {
            if error.outcome() == Outcome::NotDone {
                self.abort(upload).await;
            }
            return Err(error);
        }
        Ok(())
    }

    /// Tries once to discard the parts. The store is probably failing, and the caller is waiting.
    async fn abort(&self, upload: Upload<'_>) {
        let Upload {
            store,
            key,
            path,
            id,
        } = upload;
        let policy = RetryPolicy {
            attempts: 1,
            ..self.retry.delete
        };
        let abort = || async move { Ok((store.abort_multipart(path, id).await?, 0)) };
        if let Err(error) = self.retrying(Op::Delete, key, policy, abort).await {
            tracing::debug!(%error, "could not abort a multipart upload");
        }
    }

    /// Sends all parts and returns their ids in order.
    async fn send_parts<E>(
        &self,
        upload: Upload<'_>,
        parts: impl Stream<Item = Result<PutBody, E>>,
    ) -> Result<Vec<PartId>, BucketError>
    where
        E: Into<Box<dyn StdError + Send + Sync>>,
    {
        // Keep sending while the stream waits: it may need the memory of the parts in flight.
        let mut sent: Vec<_> = parts
            .map_err(|error| failed_source(upload.key, error))
            .enumerate()
            .map(|(number, part)| async move { self.send_part(upload, number, part?).await })
            .buffer_unordered(self.multipart_concurrency)
            .try_collect()
            .await?;
        sent.sort_unstable_by_key(|(number, _)| *number);
        Ok(sent.into_iter().map(|(_, id)| id).collect())
    }

    async fn send_part(
        &self,
        upload: Upload<'_>,
        number: usize,
        part: PutBody,
    ) -> Result<(usize, PartId), BucketError> {
        let Upload {
            store,
            key,
            path,
            id,
        } = upload;
        let len = part.len() as u64;
        let sent = self.retrying(Op::Put, key, self.retry.part.for_size(len), || {
            let payload = part.payload();
            async move { Ok((store.put_part(path, id, number, payload).await?, len)) }
        });
        Ok((number, sent.await.map_err(not_done)?))
    }

    async fn complete(&self, upload: Upload<'_>, parts: Vec<PartId>) -> Result<(), BucketError> {
        let Upload {
            store,
            key,
            path,
            id,
        } = upload;
        let completed = self
            .retrying(Op::Put, key, self.retry.part, || {
                let parts = parts.clone();
                async move { Ok((store.complete_multipart(path, id, parts).await?, 0)) }
            })
            .await;
        match completed {
            Ok(_) => Ok(()),
            // An earlier attempt may have completed the upload although its response was lost. The
            // store then no longer knows the upload id, so check whether the object exists.
            Err(error) if is_unknown_upload(&error) && error.outcome() == Outcome::MaybeDone => {
                self.head(key).await.map(|_| ()).map_err(|_| error)
            }
            Err(error) => Err(error),
        }
    }

    async fn put_to_file<E>(
        &self,
        key: &str,
        parts: impl Stream<Item = Result<PutBody, E>>,
    ) -> Result<(), BucketError>
    where
        E: Into<Box<dyn StdError + Send + Sync>>,
    {
        let path = self.path(key);
        let fail = |error| BucketError::from_store(Op::Put, key, error);
        let mut upload = self.store.put_multipart(&path).await.map_err(fail)?;
        let mut parts = std::pin::pin!(parts);
        while let Some(part) = parts.next().await {
            let sent = match part {
                Ok(part) => upload.put_part(part.payload()).await.map_err(fail),
                Err(error) => Err(failed_source(key, error)),
            };
            if let Err(error) = sent {
                if let Err(abort) = upload.abort().await {
                    tracing::debug!(key, %abort, "could not abort an upload");
                }
                return Err(not_done(error));
            }
        }
        upload.complete().await.map(|_| ()).map_err(fail)
    }
}

/// An upload in progress.
#[derive(Clone, Copy)]
struct Upload<'a> {
    store: &'a dyn MultipartStore,
    key: &'a str,
    path: &'a Path,
    id: &'a MultipartId,
}

/// Azure has no upload ids, and rejects the list of parts as invalid instead.
fn is_unknown_upload(error: &BucketError) -> bool {
    error.is_not_found() || error.kind() == BucketErrorKind::Invalid
}

fn failed_source(key: &str, error: impl Into<Box<dyn StdError + Send + Sync>>) -> BucketError {
    not_done(BucketError::new(Op::Put, key, BucketErrorKind::Io, error))
}

/// Sets [`Outcome::NotDone`], because readers cannot see an incomplete upload.
fn not_done(error: BucketError) -> BucketError {
    error.with_outcome(Outcome::NotDone)
}
