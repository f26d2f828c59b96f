//! An in-memory store for tests that injects failures and delays.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use object_store::memory::InMemory;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartId, MultipartUpload,
    ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload,
    PutResult, Result,
};
use prometheus_client::registry::Registry;

use crate::{Bucket, BucketOptions, RetryPolicies};

thread_local! {
    static STORE_OF_THREAD: RefCell<Option<Arc<FaultyStore>>> = const { RefCell::new(None) };
}

/// Makes the URL `memory:` open this store on the calling thread, until the next call.
pub fn enter(store: Arc<FaultyStore>) {
    STORE_OF_THREAD.set(Some(store));
}

#[cfg(feature = "testing")]
pub(crate) fn store_of_thread() -> Option<Arc<FaultyStore>> {
    STORE_OF_THREAD.with_borrow(Option::clone)
}

/// Returns bucket options with very short delays between retries.
pub fn options() -> BucketOptions {
    BucketOptions {
        retry: RetryPolicies::eager(),
        ..BucketOptions::default()
    }
}

/// Returns an empty store and a bucket that uses it.
pub fn faulty() -> (Arc<FaultyStore>, Arc<Bucket>) {
    let store = FaultyStore::in_memory();
    let bucket = Bucket::over_store(Arc::clone(&store), options(), &mut Registry::default());
    (store, bucket)
}

/// A fault to inject into one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The request fails with a 500 and has no effect.
    Before,
    /// The request takes effect and then fails with a 500.
    After,
    /// The request fails with a 503 SlowDown and has no effect.
    SlowDown,
    /// The request takes effect after this delay.
    Slow(Duration),
    /// The request fails with a 403 and has no effect.
    Denied,
    /// A GET returns its first byte with one bit flipped.
    Damage,
    /// A GET fails halfway through the body.
    Cut,
}

/// The kind of request that a fault applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum On {
    /// PUT of whole objects, and the requests of multipart uploads.
    Put,
    /// GET and HEAD.
    Get,
    /// LIST.
    List,
    /// DELETE.
    Delete,
    /// A copy within the store.
    Copy,
}

#[derive(Debug)]
struct Plan {
    on: On,
    key_part: String,
    faults: VecDeque<Option<Fault>>,
}

/// A fault-injecting store. Clone the `Arc` to plan faults while a bucket uses it.
pub struct FaultyStore {
    inner: InMemory,
    plans: Mutex<Vec<Plan>>,
    /// Decides about the requests that no plan covers.
    unplanned: Box<dyn Fn(On) -> Option<Fault> + Send + Sync>,
    ignore_conditions: bool,
    gets: AtomicU64,
    part_sizes: Mutex<Vec<(usize, usize)>>,
    aborts: AtomicU64,
}

impl FaultyStore {
    /// Creates an empty store.
    pub fn in_memory() -> Arc<Self> {
        Arc::new(Self::new(InMemory::new()))
    }

    /// Creates a store that treats put-if-absent as an ordinary put.
    pub fn ignoring_conditions() -> Arc<Self> {
        Arc::new(Self {
            ignore_conditions: true,
            ..Self::new(InMemory::new())
        })
    }

    /// Returns another way to the same objects, on which `fault_of` decides about each request.
    pub fn another_path(
        &self,
        fault_of: impl Fn(On) -> Option<Fault> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            unplanned: Box::new(fault_of),
            ..Self::new(self.inner.clone())
        })
    }

    fn new(inner: InMemory) -> Self {
        Self {
            inner,
            plans: Mutex::default(),
            unplanned: Box::new(|_| None),
            ignore_conditions: false,
            gets: AtomicU64::new(0),
            part_sizes: Mutex::default(),
            aborts: AtomicU64::new(0),
        }
    }

    /// Injects `faults` in order, one per request. Only requests of kind `on` whose key contains
    /// `key_part` are affected. `None` lets a request succeed.
    pub fn plan(&self, on: On, key_part: &str, faults: impl IntoIterator<Item = Option<Fault>>) {
        let plan = Plan {
            on,
            key_part: key_part.to_owned(),
            faults: faults.into_iter().collect(),
        };
        self.plans
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(plan);
    }

    /// Returns `true` once all planned faults were injected.
    pub fn all_faults_injected(&self) -> bool {
        let plans = self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        plans.iter().all(|plan| plan.faults.is_empty())
    }

    /// Cancels all planned faults.
    pub fn heal(&self) {
        self.plans
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clear();
    }

    /// Returns the number of GET requests that reached the store.
    pub fn gets(&self) -> u64 {
        self.gets.load(Ordering::Relaxed)
    }

    /// Returns the number of aborted multipart uploads.
    pub fn aborts(&self) -> u64 {
        self.aborts.load(Ordering::Relaxed)
    }

    /// Returns the number and the size of each part that was sent.
    pub fn part_sizes(&self) -> Vec<(usize, usize)> {
        self.part_sizes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Replaces an object directly, bypassing the bucket.
    pub async fn overwrite(&self, key: &str, bytes: impl Into<Bytes>) -> Result<()> {
        self.inner
            .put(&Path::from(key), PutPayload::from(bytes.into()))
            .await
            .map(|_| ())
    }

    fn next(&self, on: On, key: &str) -> Option<Fault> {
        let mut plans = self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        plans
            .iter_mut()
            .find(|plan| plan.on == on && !plan.faults.is_empty() && key.contains(&plan.key_part))
            .and_then(|plan| plan.faults.pop_front())
            .unwrap_or_else(|| (self.unplanned)(on))
    }

    #[expect(clippy::disallowed_methods, reason = "only tests use this store")]
    async fn before(fault: Option<Fault>, key: &str) -> Result<()> {
        match fault {
            Some(Fault::Before) => Err(status(500, "Internal Server Error")),
            Some(Fault::SlowDown) => Err(status(503, "SlowDown")),
            Some(Fault::Denied) => Err(Error::PermissionDenied {
                path: key.to_owned(),
                source: "planned".into(),
            }),
            Some(Fault::Slow(time)) => {
                tokio::time::sleep(time).await;
                Ok(())
            }
            Some(Fault::After | Fault::Damage | Fault::Cut) | None => Ok(()),
        }
    }

    /// Sends a request with a streamed response after a delay.
    #[expect(clippy::disallowed_methods, reason = "only tests use this store")]
    fn later<T: 'static>(
        &self,
        time: Duration,
        request: impl FnOnce(InMemory) -> BoxStream<'static, T> + Send + 'static,
    ) -> BoxStream<'static, T> {
        let store = self.inner.clone();
        let response = async move {
            tokio::time::sleep(time).await;
            request(store)
        };
        futures::stream::once(response).flatten().boxed()
    }

    fn after<T>(fault: Option<Fault>, value: T) -> Result<T> {
        match fault {
            Some(Fault::After) => Err(status(500, "Internal Server Error")),
            _ => Ok(value),
        }
    }
}

async fn damaged(got: GetResult) -> Result<GetResult> {
    map_body(got, |mut bytes| {
        if let Some(first) = bytes.first_mut() {
            *first ^= 1;
        }
        vec![Ok(bytes.into())]
    })
    .await
}

async fn cut(got: GetResult) -> Result<GetResult> {
    map_body(got, |mut bytes| {
        bytes.truncate(bytes.len() / 2);
        vec![Ok(bytes.into()), Err(status(500, "the connection broke"))]
    })
    .await
}

/// Applies `change` to the body of a response.
async fn map_body(
    got: GetResult,
    change: impl FnOnce(Vec<u8>) -> Vec<Result<Bytes>>,
) -> Result<GetResult> {
    let meta = got.meta.clone();
    let range = got.range.clone();
    let attributes = got.attributes.clone();
    let extensions = got.extensions.clone();
    let body = change(got.bytes().await?.to_vec());
    let payload = object_store::GetResultPayload::Stream(futures::stream::iter(body).boxed());
    Ok(GetResult {
        payload,
        meta,
        range,
        attributes,
        extensions,
    })
}

fn status(code: u16, text: &str) -> Error {
    let source = format!("Server returned non-2xx status code: {code} {text}: planned");
    Error::Generic {
        store: "Faulty",
        source: source.into(),
    }
}

impl fmt::Debug for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FaultyStore").finish_non_exhaustive()
    }
}

impl fmt::Display for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FaultyStore")
    }
}

type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

// These signatures are the hand-written expansion of `async_trait`.
#[deny(clippy::missing_trait_methods)]
impl ObjectStore for FaultyStore {
    fn put_opts<'a, 'b, 'c>(
        &'a self,
        location: &'b Path,
        payload: PutPayload,
        mut opts: PutOptions,
    ) -> Pending<'c, PutResult>
    where
        'a: 'c,
        'b: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Put, location.as_ref());
            Self::before(fault, location.as_ref()).await?;
            if self.ignore_conditions {
                opts.mode = PutMode::Overwrite;
            }
            let put = self.inner.put_opts(location, payload, opts).await?;
            Self::after(fault, put)
        })
    }

    fn put_multipart_opts<'a, 'b, 'c>(
        &'a self,
        location: &'b Path,
        opts: PutMultipartOptions,
    ) -> Pending<'c, Box<dyn MultipartUpload>>
    where
        'a: 'c,
        'b: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Put, location.as_ref());
            Self::before(fault, location.as_ref()).await?;
            let upload = self.inner.put_multipart_opts(location, opts).await?;
            Self::after(fault, upload)
        })
    }

    fn get_opts<'a, 'b, 'c>(
        &'a self,
        location: &'b Path,
        options: GetOptions,
    ) -> Pending<'c, GetResult>
    where
        'a: 'c,
        'b: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Get, location.as_ref());
            Self::before(fault, location.as_ref()).await?;
            self.gets.fetch_add(1, Ordering::Relaxed);
            let got = self.inner.get_opts(location, options).await?;
            match fault {
                Some(Fault::Damage) => return damaged(got).await,
                Some(Fault::Cut) => return cut(got).await,
                _ => {}
            }
            Self::after(fault, got)
        })
    }

    fn get_ranges<'a, 'b, 'd, 'c>(
        &'a self,
        location: &'b Path,
        ranges: &'d [std::ops::Range<u64>],
    ) -> Pending<'c, Vec<Bytes>>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        self.inner.get_ranges(location, ranges)
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        match self.next(On::Delete, "") {
            Some(Fault::Slow(time)) => self.later(time, |store| store.delete_stream(locations)),
            Some(fault) => {
                let error = match fault {
                    Fault::Denied => Error::PermissionDenied {
                        path: String::new(),
                        source: "planned".into(),
                    },
                    _ => status(500, "Internal Server Error"),
                };
                futures::stream::once(async move { Err(error) }).boxed()
            }
            None => self.inner.delete_stream(locations),
        }
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.list_with_offset(prefix, &Path::default())
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        match self.next(On::List, prefix.map_or("", |p| p.as_ref())) {
            Some(Fault::Slow(time)) => {
                let prefix = prefix.cloned();
                let offset = offset.clone();
                self.later(time, move |store| {
                    store.list_with_offset(prefix.as_ref(), &offset)
                })
            }
            Some(_) => futures::stream::once(async { Err(status(500, "Internal")) }).boxed(),
            None => self.inner.list_with_offset(prefix, offset),
        }
    }

    fn list_with_delimiter<'a, 'b, 'c>(
        &'a self,
        prefix: Option<&'b Path>,
    ) -> Pending<'c, ListResult>
    where
        'a: 'c,
        'b: 'c,
        Self: 'c,
    {
        self.inner.list_with_delimiter(prefix)
    }

    fn copy_opts<'a, 'b, 'd, 'c>(
        &'a self,
        from: &'b Path,
        to: &'d Path,
        options: CopyOptions,
    ) -> Pending<'c, ()>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Copy, to.as_ref());
            Self::before(fault, to.as_ref()).await?;
            Self::after(fault, self.inner.copy_opts(from, to, options).await?)
        })
    }

    fn rename_opts<'a, 'b, 'd, 'c>(
        &'a self,
        from: &'b Path,
        to: &'d Path,
        options: object_store::RenameOptions,
    ) -> Pending<'c, ()>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        self.inner.rename_opts(from, to, options)
    }
}

impl MultipartStore for FaultyStore {
    fn create_multipart<'a, 'b, 'c>(&'a self, path: &'b Path) -> Pending<'c, MultipartId>
    where
        'a: 'c,
        'b: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Put, path.as_ref());
            Self::before(fault, path.as_ref()).await?;
            Self::after(fault, self.inner.create_multipart(path).await?)
        })
    }

    fn put_part<'a, 'b, 'd, 'c>(
        &'a self,
        path: &'b Path,
        id: &'d MultipartId,
        number: usize,
        data: PutPayload,
    ) -> Pending<'c, PartId>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        self.part_sizes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push((number, data.content_length()));
        Box::pin(async move {
            let fault = self.next(On::Put, path.as_ref());
            Self::before(fault, path.as_ref()).await?;
            Self::after(fault, self.inner.put_part(path, id, number, data).await?)
        })
    }

    fn complete_multipart<'a, 'b, 'd, 'c>(
        &'a self,
        path: &'b Path,
        id: &'d MultipartId,
        parts: Vec<PartId>,
    ) -> Pending<'c, PutResult>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        Box::pin(async move {
            let fault = self.next(On::Put, path.as_ref());
            Self::before(fault, path.as_ref()).await?;
            let completed = self.inner.complete_multipart(path, id, parts).await;
            // S3 returns "not found" for an upload that is already complete.
            let completed = completed.map_err(|source| Error::NotFound {
                path: path.to_string(),
                source: Box::new(source),
            });
            Self::after(fault, completed?)
        })
    }

    fn abort_multipart<'a, 'b, 'd, 'c>(
        &'a self,
        path: &'b Path,
        id: &'d MultipartId,
    ) -> Pending<'c, ()>
    where
        'a: 'c,
        'b: 'c,
        'd: 'c,
        Self: 'c,
    {
        self.aborts.fetch_add(1, Ordering::Relaxed);
        self.inner.abort_multipart(path, id)
    }
}
