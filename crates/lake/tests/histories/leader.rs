//! A leader that works on the table until it crashes. It never learns of its deposition.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use rand::RngExt;
use rand::rngs::StdRng;
use strandline_bucket::Bucket;
use strandline_env::Background;
use strandline_lake::{
    Aborted, Lake, LakeError, LakeMetrics, PartitionTable, Situation, TableSettings, Transactions,
};
use strandline_tiering::{
    ExpireRequest, Leadership, MergeLimits, RemotePartition, RemotePartitionId, RemoteTier,
    RemoteTierOptions, TieringError,
};
use strandline_types::{BrokerId, Offset, TopicId};
use tokio::task::AbortHandle;
use tokio::time::sleep;
use uuid::Uuid;

use crate::log::Log;

/// What the leaders share.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) log: Mutex<Log>,
    pub(crate) settings: Mutex<TableSettings>,
}

impl World {
    /// The time starts in 1970, a few days after the newest record.
    fn now_ms(&self) -> i64 {
        1_000_000_000 + self.bucket.clock().monotonic_ms()
    }

    pub(crate) fn table(&self) -> PartitionTable {
        PartitionTable::new(Lake {
            bucket: Arc::clone(&self.bucket),
            cpu: Background::default(),
            metrics: LakeMetrics::default(),
        })
    }

    /// Returns `true` if the table is idle.
    pub(crate) async fn step(
        &self,
        table: &mut PartitionTable,
        remote: &RemotePartition,
        epoch: i32,
    ) -> Result<bool, LakeError> {
        let situation = Situation {
            settings: *self.settings.lock(),
            epoch,
            log_start_offset: remote.view().log_start_offset(),
            stable_end: remote.view().end_offset().unwrap_or(0),
            history_bytes: 1000,
            released_version: u64::MAX,
            is_store_full: false,
        };
        let progress = table.step(remote, self, &situation, self.now_ms()).await?;
        Ok(progress.is_idle)
    }
}

impl Transactions for World {
    async fn aborted(&self, offsets: Range<Offset>) -> Result<Vec<Aborted>, LakeError> {
        Ok(self.log.lock().aborted(&offsets))
    }
}

#[derive(Debug)]
pub(crate) struct Leader {
    world: Arc<World>,
    pub(crate) remote: Arc<RemotePartition>,
    epoch: i32,
    worker: AbortHandle,
}

impl Leader {
    pub(crate) async fn start(world: &Arc<World>, epoch: i32) -> Self {
        let bucket = Arc::clone(&world.bucket);
        let mut options = RemoteTierOptions::new(bucket, "c", BrokerId(epoch), "/nowhere".into());
        (options.cache_memory_bytes, options.delete_grace_ms) = (0, 0);
        (options.keep_manifests, options.manifest_grace) = (2, Duration::ZERO);
        let tier = RemoteTier::open(options, &mut Registry::default()).unwrap();
        let id = RemotePartitionId {
            topic_id: TopicId(Uuid::from_u128(7)),
            topic: "t".into(),
            partition: 3,
        };
        let leadership = Leadership::default();
        leadership.begin(epoch);
        let remote = loop {
            if let Ok(remote) = tier.open_partition(id.clone(), leadership.clone()).await {
                break remote;
            }
        };
        let (shared, chain) = (Arc::clone(world), Arc::clone(&remote));
        let worker = tokio::spawn(async move {
            let mut table = shared.table();
            loop {
                match shared.step(&mut table, &chain, epoch).await {
                    Ok(false) => {}
                    Err(LakeError::Tiering(TieringError::Fenced { .. })) => return,
                    _ => sleep(Duration::from_millis(200)).await,
                }
            }
        });
        Self {
            world: Arc::clone(world),
            remote,
            epoch,
            worker: worker.abort_handle(),
        }
    }

    pub(crate) fn crash(&self) {
        self.worker.abort();
    }

    pub(crate) async fn upload(&self) {
        loop {
            let view = self.remote.view();
            let from = view.end_offset().unwrap_or(view.log_start_offset());
            let Some(segment) = self.world.log.lock().segment(from) else {
                return;
            };
            let (limit, now_ms) = (segment.offsets.end, self.world.now_ms());
            let upload = self
                .remote
                .upload(Arc::new(segment), limit, self.epoch, now_ms);
            if upload.await.is_err() {
                let _ = self.remote.refresh().await;
            }
        }
    }

    pub(crate) async fn delete_records(&self, rng: &mut StdRng) {
        let end = self.remote.view().end_offset().unwrap_or(0);
        let request = ExpireRequest {
            log_start_offset: rng.random_range(0..=end),
            retention_ms: -1,
            retention_bytes: -1,
            local_unuploaded_bytes: 0,
            without_grace: true,
        };
        let now_ms = self.world.now_ms();
        let _ = self.remote.expire(request, self.epoch, now_ms).await;
    }

    pub(crate) async fn merge_segments(&self) {
        let limits = MergeLimits {
            segments: 2,
            bytes: u64::MAX,
            span_ms: i64::MAX,
        };
        let now_ms = self.world.now_ms();
        let _ = self.remote.merge(limits, self.epoch, now_ms).await;
        let _ = self.remote.sweep(self.epoch, now_ms).await;
    }

    /// Completes the table, including a sweep. No step may fail.
    pub(crate) async fn finish(&self) {
        self.crash();
        let (world, mut table) = (&self.world, self.world.table());
        while !world
            .step(&mut table, &self.remote, self.epoch)
            .await
            .unwrap()
        {}
    }

    pub(crate) async fn delete_topic(&self) {
        let now_ms = self.world.now_ms();
        self.remote.delete_all(self.epoch, now_ms).await.unwrap();
    }
}
