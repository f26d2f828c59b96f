//! A store whose requests wait until the model decides their outcome.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The outcome of one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Success,
    /// A 500 without effect.
    Failure,
    /// A 503 without effect.
    Throttled,
    /// A 403 without effect.
    Denied,
    /// The request takes effect, but returns a 500.
    LostResponse,
    /// The request returns a 500 now and takes effect in a later step.
    LateEffect,
    /// The request never returns, as if the actor had crashed.
    Crash,
}

impl Outcome {
    pub(super) const FAULTS: [Self; 6] = [
        Self::Failure,
        Self::Throttled,
        Self::Denied,
        Self::LostResponse,
        Self::LateEffect,
        Self::Crash,
    ];
}

/// The actor number of late effects and background reads.
const NETWORK: usize = 9;

/// A request that waits for its outcome.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) actor: usize,
    pub(super) description: String,
    pub(super) outcome: oneshot::Sender<Outcome>,
}

/// The shared objects and the requests that wait to access them.
#[derive(Debug, Clone, Default)]
pub(super) struct GatedStore {
    pub(super) objects: Arc<InMemory>,
    pub(super) waiting: Arc<Mutex<Vec<Request>>>,
    /// If set, all requests succeed without waiting.
    pub(super) is_open: Arc<AtomicBool>,
}

tokio::task_local! {
    /// The actor that the current task runs. Background reads have none.
    pub(super) static ACTOR: usize;
}

impl GatedStore {
    async fn outcome(&self, actor: usize, description: String) -> Outcome {
        if self.is_open.load(Ordering::Relaxed) {
            return Outcome::Success;
        }
        let (outcome, decided) = oneshot::channel();
        self.waiting.lock().push(Request {
            actor,
            description,
            outcome,
        });
        decided.await.unwrap_or(Outcome::Crash)
    }

    fn gate<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
        &self,
        method: &str,
        path: &Path,
        request: impl FnOnce(Arc<InMemory>, Path) -> F,
    ) -> BoxFuture<'static, Result<T>> {
        let store = self.clone();
        let description = format!("{method} {}", path.filename().unwrap_or(""));
        let effect = request(Arc::clone(&self.objects), path.clone());
        Box::pin(async move {
            let actor = ACTOR.try_with(|actor| *actor).unwrap_or(NETWORK);
            match store.outcome(actor, description.clone()).await {
                Outcome::Success => return effect.await,
                Outcome::Failure => {}
                Outcome::Throttled => return Err(status(503)),
                Outcome::Denied => return Err(status(403)),
                Outcome::LostResponse => drop(effect.await),
                Outcome::LateEffect => drop(tokio::spawn(async move {
                    store.outcome(NETWORK, description).await;
                    drop(effect.await);
                })),
                Outcome::Crash => std::future::pending().await,
            }
            Err(status(500))
        })
    }
}

fn status(code: u16) -> Error {
    Error::Generic {
        store: "Gated",
        source: format!("status code: {code}").into(),
    }
}

impl fmt::Display for GatedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GatedStore")
    }
}

#[async_trait::async_trait]
impl ObjectStore for GatedStore {
    async fn put_opts(
        &self,
        path: &Path,
        body: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.gate("PUT", path, |store, path| async move {
            store.put_opts(&path, body, options).await
        })
        .await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.gate("GET", path, |store, path| async move {
            store.get_opts(&path, options).await
        })
        .await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let gated = self.clone();
        let delete =
            |store: Arc<InMemory>, path| async move { store.delete(&path).await.map(|()| path) };
        paths
            .and_then(move |path| gated.gate("DELETE", &path, delete))
            .boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let list = |store: Arc<InMemory>, path| async move { Ok(store.list(Some(&path))) };
        self.gate("LIST", prefix.unwrap(), list)
            .try_flatten_stream()
            .boxed()
    }

    async fn put_multipart_opts(
        &self,
        _: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        unreachable!("the model's segments are small")
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        unreachable!("the protocol lists without a delimiter")
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        unreachable!("the protocol copies nothing")
    }
}
