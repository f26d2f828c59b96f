//! Basic object store requests: read or write objects, read ranges, list and delete.
//!
//! **Consistency**: in all supported stores, reads and listings see every completed write. **Crash
//! safety**: writes are atomic. The local-directory store syncs the file and its directory before
//! it returns. **Retries**: this layer retries according to [`RetryPolicies`]; the layers above do
//! not. **Cancellation**: a cancelled write may still take effect.

use std::fmt;
use std::future::{Future, ready};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{GetRange, ObjectStore, ObjectStoreExt, PutMode, PutPayload};
use parking_lot::Mutex;
use strandline_env::{Background, Clock};

use crate::activity::{Activity, Counters};
use crate::body;
use crate::buffers::BufferPool;
use crate::error::{BucketError, BucketErrorKind, Outcome};
use crate::in_flight::InFlight;
use crate::metrics::{BucketMetrics, Op};
use crate::options::StoreKind;
use crate::protection::Protection;
use crate::put_body::PutBody;
use crate::rest::Rest;
use crate::retry::{RetryPolicies, RetryPolicy};

/// One attempt of a request. It returns the number of payload bytes.
type Attempt<'a> = BoxFuture<'a, object_store::Result<u64>>;

/// Metadata of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectInfo {
    /// Key without the bucket's prefix.
    pub key: String,
    /// Size in bytes.
    pub size: u64,
    /// Last change in ms since the Unix epoch, by the store's clock.
    pub last_modified_ms: i64,
    /// Identifies the content, if the store provides an ETag.
    pub e_tag: Option<String>,
}

/// One page of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectPage {
    /// The objects, sorted by key.
    pub objects: Vec<ObjectInfo>,
    /// `false` if more pages may follow.
    pub is_last: bool,
}

/// The result of a range read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeRead {
    /// The bytes read. Shorter than requested only at the end of the object.
    pub bytes: Bytes,
    /// Size of the whole object in bytes.
    pub object_size: u64,
}

/// The client for all access to the object store. Keys are relative to the prefix in its URL.
pub struct Bucket {
    pub(crate) store: Arc<dyn ObjectStore>,
    /// The multipart API of `store`. `None` if the store cannot retry individual parts.
    pub(crate) parts: Option<Arc<dyn MultipartStore>>,
    /// `None` unless the store is remote.
    pub(crate) rest: Option<Rest>,
    /// The settings that an earlier probe has logged.
    pub(crate) logged_protections: Mutex<Vec<Protection>>,
    pub(crate) prefix: Path,
    pub(crate) kind: StoreKind,
    pub(crate) url: String,
    pub(crate) retry: RetryPolicies,
    pub(crate) metrics: BucketMetrics,
    pub(crate) reads: InFlight,
    pub(crate) writes: InFlight,
    /// Tests of the store must not wait for other requests, or a busy store would count as down.
    pub(crate) probes: InFlight,
    pub(crate) activity: Counters,
    pub(crate) multipart_concurrency: usize,
    pub(crate) buffers: BufferPool,
    pub(crate) clock: Clock,
    pub(crate) latency: Mutex<Option<std::time::Duration>>,
    pub(crate) background: Background,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket")
            .field("url", &self.url)
            .finish_non_exhaustive()
    }
}

impl Bucket {
    /// Returns how the store has responded so far.
    pub fn activity(&self) -> Activity {
        self.activity.read()
    }

    /// Returns the URL that the bucket was opened with.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the kind of store.
    pub fn kind(&self) -> StoreKind {
        self.kind
    }

    /// Returns the clock for timeouts and back-off. The cold tier also uses it.
    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// Returns the bucket's metrics.
    pub fn metrics(&self) -> &BucketMetrics {
        &self.metrics
    }

    pub(crate) fn path(&self, key: &str) -> Path {
        let mut path = self.prefix.clone();
        for part in key.split('/').filter(|part| !part.is_empty()) {
            path = path.join(part);
        }
        path
    }

    /// Returns the common start of all paths under `prefix`. It is empty or ends with a slash.
    pub(crate) fn path_prefix(&self, prefix: &str) -> String {
        match self.path(prefix).as_ref() {
            "" => String::new(),
            path => format!("{path}/"),
        }
    }

    pub(crate) fn key_of(&self, path: &Path) -> String {
        match path.prefix_match(&self.prefix) {
            Some(parts) => parts
                .map(|p| p.as_ref().to_owned())
                .collect::<Vec<_>>()
                .join("/"),
            None => path.to_string(),
        }
    }

    /// Creates or replaces an object. After an error, check [`BucketError::outcome`].
    pub async fn put(&self, key: &str, body: impl Into<PutBody>) -> Result<(), BucketError> {
        let body: PutBody = body.into();
        let path = self.path(key);
        let bytes = body.len() as u64;
        self.retrying(Op::Put, key, self.retry.write.for_size(bytes), || {
            let payload = body.payload();
            let path = &path;
            async move { Ok((self.store.put(path, payload).await.map(|_| ())?, bytes)) }
        })
        .await
    }

    /// Reads a whole object.
    pub async fn get(&self, key: &str) -> Result<Bytes, BucketError> {
        Ok(self.get_with_info(key).await?.0)
    }

    /// Reads a whole object and its metadata.
    pub async fn get_with_info(&self, key: &str) -> Result<(Bytes, ObjectInfo), BucketError> {
        let path = self.path(key);
        self.retrying(Op::Get, key, self.retry.read, || {
            let path = &path;
            async move {
                let response = self.store.get(path).await?;
                let info = self.info(response.meta.clone());
                let bytes = response.bytes().await?;
                let len = bytes.len() as u64;
                Ok(((bytes, info), len))
            }
        })
        .await
    }

    /// Reads `range`, which must start inside the object. The read stops at the end of the object.
    pub async fn get_range(&self, key: &str, range: Range<u64>) -> Result<RangeRead, BucketError> {
        self.get_part(key, GetRange::Bounded(range)).await
    }

    /// Reads the last `len` bytes of an object, or all of it if it is smaller.
    pub async fn get_suffix(&self, key: &str, len: u64) -> Result<RangeRead, BucketError> {
        if self.kind == StoreKind::Azure {
            // Azure has no suffix ranges.
            let size = self.head(key).await?.size;
            return self.get_range(key, size.saturating_sub(len)..size).await;
        }
        self.get_part(key, GetRange::Suffix(len)).await
    }

    async fn get_part(&self, key: &str, range: GetRange) -> Result<RangeRead, BucketError> {
        let path = self.path(key);
        self.retrying(Op::Get, key, self.retry.read, || {
            let (path, range) = (&path, range.clone());
            async move {
                let result = self.begin_get(path, range).await?;
                let object_size = result.meta.size;
                let bytes = body::collect(result, &self.buffers).await?;
                let len = bytes.len() as u64;
                Ok((RangeRead { bytes, object_size }, len))
            }
        })
        .await
    }

    /// Returns the size and modification time of an object.
    pub async fn head(&self, key: &str) -> Result<ObjectInfo, BucketError> {
        let path = self.path(key);
        self.retrying(Op::Head, key, self.retry.read, || {
            let path = &path;
            async move { Ok((self.info(self.store.head(path).await?), 0)) }
        })
        .await
    }

    pub(crate) fn info(&self, meta: object_store::ObjectMeta) -> ObjectInfo {
        ObjectInfo {
            // Some stores quote the ETag in headers, but not in listings.
            e_tag: meta.e_tag.map(|tag| tag.trim_matches('"').to_owned()),
            key: self.key_of(&meta.location),
            size: meta.size,
            last_modified_ms: meta.last_modified.timestamp_millis(),
        }
    }

    /// Lists all objects under `prefix` with a key greater than `start_after`, sorted by key. The
    /// prefix matches whole path segments only.
    pub async fn list(
        &self,
        prefix: &str,
        start_after: Option<&str>,
    ) -> Result<Vec<ObjectInfo>, BucketError> {
        let mut found = Vec::new();
        let mut after = start_after.map(str::to_owned);
        loop {
            let page = self.list_page(prefix, after.as_deref()).await?;
            found.extend(page.objects);
            if page.is_last {
                return Ok(found);
            }
            after = found.last().map(|info: &ObjectInfo| info.key.clone());
        }
    }

    /// Returns the first page of [`Bucket::list`]. Each page is one request with its own timeout
    /// and retries. A store with unordered listings returns all objects in one page.
    pub async fn list_page(
        &self,
        prefix: &str,
        start_after: Option<&str>,
    ) -> Result<ObjectPage, BucketError> {
        let path = self.path(prefix);
        let offset = start_after.map(|key| self.path(key));
        let limit = self.kind.page_objects();
        let mut found = self
            .retrying(Op::List, prefix, self.retry.list, || {
                let (path, offset) = (&path, &offset);
                async move {
                    let listing = match offset {
                        Some(offset) => self.store.list_with_offset(Some(path), offset),
                        None => self.store.list(Some(path)),
                    };
                    // Older versions of Azure's API ignore the offset.
                    let listing =
                        listing.try_filter(|meta| ready(Some(&meta.location) > offset.as_ref()));
                    let found: Vec<_> = listing.take(limit).try_collect().await?;
                    Ok((found, 0))
                }
            })
            .await?;
        let is_last = found.len() < limit;
        found.sort_by(|a, b| a.location.cmp(&b.location));
        let objects = found.into_iter().map(|meta| self.info(meta)).collect();
        Ok(ObjectPage { objects, is_last })
    }

    /// Deletes objects. Missing objects count as deleted.
    ///
    /// Returns only the first error, but several objects may remain. Retry with all the keys.
    pub async fn delete_many(&self, keys: &[String]) -> Result<(), BucketError> {
        if let Some(limit) = self.kind.bulk_delete_objects() {
            for some in keys.chunks(limit) {
                self.delete_bulk(some).await?;
            }
            return Ok(());
        }
        stream::iter(keys.to_vec())
            .map(|key| async move { self.delete(&key).await })
            .buffer_unordered(8)
            .try_collect::<Vec<()>>()
            .await?;
        Ok(())
    }

    async fn delete(&self, key: &str) -> Result<(), BucketError> {
        let path = self.path(key);
        let deleted = self
            .retrying(Op::Delete, key, self.retry.delete, || {
                let path = &path;
                async move { Ok((self.store.delete(path).await?, 0)) }
            })
            .await;
        match deleted {
            Err(error) if error.is_not_found() => Ok(()),
            other => other,
        }
    }

    async fn delete_bulk(&self, keys: &[String]) -> Result<(), BucketError> {
        let Some(first) = keys.first() else {
            return Ok(());
        };
        let paths: Vec<Path> = keys.iter().map(|key| self.path(key)).collect();
        self.retrying(Op::Delete, first, self.retry.delete, || {
            let paths = paths.clone();
            async move {
                let paths = stream::iter(paths).map(Ok).boxed();
                let mut outcomes = self.store.delete_stream(paths);
                let mut failed = None;
                while let Some(outcome) = outcomes.next().await {
                    match outcome {
                        Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                        Err(error) => failed = failed.or(Some(error)),
                    }
                }
                failed.map_or(Ok(((), 0)), Err)
            }
        })
        .await
    }

    /// Sends one conditional PUT without retries. `put_new` builds on this.
    pub(crate) async fn try_create(&self, key: &str, body: &Bytes) -> Result<(), BucketError> {
        let path = self.path(key);
        let policy = RetryPolicy {
            attempts: 1,
            ..self.retry.conditional
        };
        self.retrying(Op::Put, key, policy, || {
            let payload = PutPayload::from_bytes(body.clone());
            let path = &path;
            async move {
                self.store
                    .put_opts(path, payload, PutMode::Create.into())
                    .await?;
                Ok(((), body.len() as u64))
            }
        })
        .await
    }

    /// Runs a request with retries, the concurrency limit and metrics. `attempt` returns the value
    /// and the number of payload bytes.
    pub(crate) async fn retrying<T, F, Fut>(
        &self,
        op: Op,
        key: &str,
        policy: RetryPolicy,
        mut attempt: F,
    ) -> Result<T, BucketError>
    where
        T: Send,
        F: FnMut() -> Fut + Send,
        Fut: Future<Output = Result<(T, u64), object_store::Error>> + Send,
    {
        let result = &Mutex::new(None);
        let mut erased = || {
            let keep = move |(value, bytes)| {
                *result.lock() = Some(value);
                bytes
            };
            attempt().map_ok(keep).boxed()
        };
        self.run_attempts(op, key, policy, &mut erased).await?;
        let value = result.lock().take();
        Ok(value.unwrap_or_else(|| unreachable!("a successful attempt stores its value")))
    }

    /// The loop of [`Bucket::retrying`]. It is not generic, so all requests share its code.
    async fn run_attempts<'a>(
        &self,
        op: Op,
        key: &str,
        policy: RetryPolicy,
        attempt: &mut (dyn FnMut() -> Attempt<'a> + Send),
    ) -> Result<(), BucketError> {
        let mut maybe_done = false;
        for number in 1.. {
            let in_flight = if key.starts_with("probe") {
                &self.probes
            } else if op.is_write() {
                &self.writes
            } else {
                &self.reads
            };
            let slot = in_flight.acquire().await;
            let (started, counted) = (self.clock.instant(), self.activity.begin());
            // Connections are pooled, so a small request may open one that later carries bulk data.
            let response = self.background.attach(attempt());
            let response = self.clock.timeout(policy.request_timeout, response);
            let (response, took) = (response.await, self.clock.since(started));
            let error = match response {
                Ok(Ok(bytes)) => {
                    counted.end(None);
                    slot.succeeded(bytes, policy.request_timeout);
                    self.metrics.observe(op, key, "ok", bytes, took);
                    return Ok(());
                }
                Ok(Err(error)) => BucketError::from_store(op, key, error),
                Err(_) => {
                    let text = format!("no response within {:?}", policy.request_timeout);
                    BucketError::new(op, key, BucketErrorKind::Timeout, text)
                }
            };
            counted.end(Some(error.kind()));
            match error.kind() {
                BucketErrorKind::Timeout | BucketErrorKind::Throttled => slot.overloaded(),
                _ => drop(slot),
            }
            self.metrics.observe(op, key, error.kind().label(), 0, took);
            maybe_done |= error.outcome() == Outcome::MaybeDone;
            // Retrying is safe: PUT of the same bytes and DELETE are idempotent.
            if !policy.may_retry(error.kind(), number) {
                return Err(error.after_attempts(maybe_done));
            }
            tracing::debug!(%error, attempt = number, "request to the store failed, trying again");
            self.back_off(policy, number).await;
        }
        unreachable!("the loop always returns")
    }

    /// Sleeps after a failed attempt. `attempt` counts from 1.
    pub(crate) async fn back_off(&self, policy: RetryPolicy, attempt: u32) {
        let wait = policy.backoff(attempt, strandline_env::random());
        self.clock.sleep(wait).await;
    }
}
