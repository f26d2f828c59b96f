//! Writes, reads and deletes parcels. Rules: Z-7, Z-8.
//!
//! **Retries**: none, because sending the bytes is quicker. **Crash safety** and **cancellation**:
//! the sweep deletes the parcels that their writer has left. No parcel is needed after its round.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_bucket::{Bucket, BucketError, BucketOptions, PARCELS_PREFIX};
use strandline_types::BrokerId;
use tokio::sync::OnceCell;
use uuid::Uuid;

use crate::envelope::Piece;
use crate::error::TransferError;

/// A writer deletes its parcels at this age.
const KEPT: Duration = Duration::from_secs(60);
/// The sweep deletes parcels at this age.
const ABANDONED_MS: i64 = 600_000;

#[derive(Debug)]
pub(super) struct Store {
    /// The broker's client, whose connections have a low priority.
    shared: Arc<Bucket>,
    /// Most brokers never need a client for parcels.
    own: OnceCell<Arc<Bucket>>,
    options: BucketOptions,
    prefix: String,
    node_id: BrokerId,
    written: Mutex<VecDeque<(Instant, Uuid)>>,
}

impl Store {
    pub(super) fn new(
        shared: Arc<Bucket>,
        options: BucketOptions,
        cluster_id: &str,
        node_id: BrokerId,
    ) -> Self {
        Self {
            shared,
            own: OnceCell::new(),
            options,
            prefix: format!("{PARCELS_PREFIX}/{cluster_id}"),
            node_id,
            written: Mutex::default(),
        }
    }

    pub(super) fn node_id(&self) -> BrokerId {
        self.node_id
    }

    fn key(&self, writer: BrokerId, parcel: Uuid) -> String {
        format!("{}/{writer}/{parcel}", self.prefix)
    }

    /// Returns the client for parcels.
    pub(super) async fn connect(&self) -> Result<Arc<Bucket>, TransferError> {
        let open = async || {
            let shared = Arc::clone(&self.shared);
            let options = self.options.clone();
            let opened =
                strandline_env::spawn_blocking(move || shared.another_client(options)).await;
            opened
                .map_err(|error| error.to_string())?
                .map_err(|error| error.to_string())
        };
        let own = self.own.get_or_try_init(open).await;
        own.cloned().map_err(TransferError::NoStore)
    }

    pub(super) async fn put(&self, parcel: Uuid, body: Vec<Bytes>) -> Result<(), TransferError> {
        let bucket = self.connect().await?;
        let key = self.key(self.node_id, parcel);
        let now = bucket.clock().instant();
        self.written.lock().push_back((now, parcel));
        self.run(async move { bucket.put(&key, body).await }).await
    }

    pub(super) async fn get(&self, writer: BrokerId, piece: Piece) -> Result<Bytes, TransferError> {
        let bucket = self.connect().await?;
        let start = u64::from(piece.start);
        let range = start..start + u64::from(piece.len);
        let key = self.key(writer, piece.parcel);
        let read = self.run(async move { bucket.get_range(&key, range).await });
        Ok(read.await?.bytes)
    }

    /// Keeps a request's checksums and TLS off the async workers.
    async fn run<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, BucketError>> + Send + 'static,
    ) -> Result<T, TransferError> {
        let result = self
            .options
            .background
            .run("transfer a parcel", request)
            .await;
        Ok(result.ok_or_else(|| TransferError::NoStore("its task has panicked".to_owned()))??)
    }

    /// Deletes this broker's old parcels. After a failure they are left to the sweep.
    pub(super) async fn delete_own(&self) -> Result<(), BucketError> {
        let keys = {
            let mut written = self.written.lock();
            let clock = self.shared.clock();
            let count = written.partition_point(|parcel| clock.since(parcel.0) >= KEPT);
            Vec::from_iter(
                written
                    .drain(..count)
                    .map(|parcel| self.key(self.node_id, parcel.1)),
            )
        };
        self.shared.delete_many(&keys).await
    }

    /// Deletes the abandoned parcels of all brokers.
    pub(super) async fn sweep(&self) -> Result<(), BucketError> {
        let before_ms = self.shared.clock().now_ms() - ABANDONED_MS;
        let mut listing = self.shared.listing(&self.prefix);
        while let Some(page) = listing.next_page().await? {
            let old = page
                .into_iter()
                .filter(|object| object.last_modified_ms < before_ms);
            let keys = Vec::from_iter(old.map(|object| object.key));
            self.shared.delete_many(&keys).await?;
        }
        Ok(())
    }
}
