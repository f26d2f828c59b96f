//! A remote store and the default settings for it, with all sizes divided by 256.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use parking_lot::Mutex;
use strandline_bucket::Bucket;
use strandline_bucket::testing::FaultyStore;
use strandline_tiering::{RemotePartition, RemoteTierOptions};
use strandline_types::{BrokerId, Offset};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::support::{Log, Spec, options};

/// One scaled MiB.
pub(crate) const MIB: u64 = 4096;
/// Speed of the link in scaled MiB per second.
pub(crate) const LINK_SPEED: u32 = 300;
/// Speed limit of one response, as on S3.
const RESPONSE_SPEED: u32 = 90;

/// Returns the scaled defaults, without a cache.
pub(crate) fn scaled(bucket: &Arc<Bucket>) -> RemoteTierOptions {
    let mut options = RemoteTierOptions::new(
        Arc::clone(bucket),
        "cluster",
        BrokerId(1),
        "/nowhere".into(),
    )
    .for_remote_store();
    for bytes in [
        &mut options.chunk_bytes,
        &mut options.request_bytes,
        &mut options.max_put_bytes,
        &mut options.upload_memory_bytes,
        &mut options.read_ahead_max_bytes,
        &mut options.read_ahead_budget_bytes,
        &mut options.fill_budget_bytes,
    ] {
        *bytes /= 256;
    }
    options.run_bytes = options.run_bytes.map(|bytes| bytes / 256);
    options.block_bytes /= 256;
    options.index_interval_bytes = MIB;
    options.cache_memory_bytes = 0;
    options
}

/// Returns a log with four batches per MiB, and one record per batch.
pub(crate) fn log_of(segments: u64, segment_mib: u64) -> Log {
    let segment = vec![Spec::plain(1, 951, 0); segment_mib as usize * 4];
    let log = Log::new(&vec![segment; segments as usize]);
    assert_eq!(log.segments[0][0].size_in_bytes() as u64, MIB / 4);
    log
}

/// Reads `from..to` of all partitions like a consumer. Each fetch takes 1 MiB per partition, and
/// waits at most 500 ms. The consumer processes 1,000 MiB per second.
pub(crate) async fn consume(partitions: &[Arc<RemotePartition>], from: Offset, to: Offset) {
    let mut readers: Vec<_> = partitions
        .iter()
        .map(|partition| (partition, from))
        .collect();
    while !readers.is_empty() {
        let reads = readers.iter_mut().map(async |(partition, offset)| {
            let read = partition.reader().read(*offset, MIB as usize, true);
            if let Ok(read) = timeout(Duration::from_millis(500), read).await {
                *offset = read.unwrap().end_offset;
            }
        });
        futures::future::join_all(reads).await;
        sleep(Duration::from_millis(readers.len() as u64)).await;
        readers.retain(|(_, offset)| *offset < to);
    }
}

/// Returns a bucket whose GETs have a latency and share one link equally.
pub(crate) fn distant(store: &Arc<FaultyStore>, latency: Duration) -> Arc<Bucket> {
    let store = Arc::clone(store);
    let free_at = Arc::new(Mutex::new(Instant::now()));
    Bucket::over_plain_store(
        Arc::new(Link {
            store,
            latency,
            free_at,
        }),
        options(),
    )
}

#[derive(Debug)]
struct Link {
    store: Arc<FaultyStore>,
    latency: Duration,
    free_at: Arc<Mutex<Instant>>,
}

impl std::fmt::Display for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Link")
    }
}

#[async_trait::async_trait]
impl ObjectStore for Link {
    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        sleep(self.latency).await;
        let mut got = self.store.get_opts(path, options).await?;
        let GetResultPayload::Stream(mut body) = got.payload else {
            unreachable!("the store is in memory")
        };
        let body = body.next().await.unwrap()?;
        let free_at = Arc::clone(&self.free_at);
        let pieces: Vec<_> = body
            .chunks(MIB as usize)
            .map(|piece| body.slice_ref(piece))
            .collect();
        let pieces = stream::iter(pieces).then(move |piece| {
            let mib = Duration::from_secs(piece.len() as u64) / MIB as u32;
            let now = Instant::now();
            let mut free_at = free_at.lock();
            *free_at = now.max(*free_at) + mib / LINK_SPEED;
            let arrival = (now + mib / RESPONSE_SPEED).max(*free_at);
            async move {
                sleep_until(arrival).await;
                Ok(piece)
            }
        });
        got.payload = GetResultPayload::Stream(pieces.boxed());
        Ok(got)
    }

    async fn put_opts(
        &self,
        path: &Path,
        body: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.store.put_opts(path, body, options).await
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(path, options).await
    }

    fn delete_stream(
        &self,
        paths: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.store.delete_stream(paths)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.store.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store.copy_opts(from, to, options).await
    }
}
