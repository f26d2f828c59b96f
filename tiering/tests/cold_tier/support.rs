//! Helpers for the cold tier tests: a model log to upload, and tiers on several kinds of store.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use prometheus_client::registry::Registry;
use strandline_bucket::Bucket;
pub(crate) use strandline_bucket::testing::{faulty, options};
use strandline_records::{Batch, BatchBuilder, Compression};
pub(crate) use strandline_tiering::testing::MemorySegment;
use strandline_tiering::{
    ExpireRequest, Expired, Leadership, MergeLimits, RemotePartition, RemotePartitionId,
    RemoteTier, RemoteTierOptions, SegmentSource, TieringError, Uploaded,
};
use strandline_types::{ArrivalGrace, BrokerId, Offset, TimestampType, TopicId};
use uuid::Uuid;

/// Describes a batch to generate. `timestamp` applies to its first record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spec {
    pub(crate) records: usize,
    pub(crate) value_bytes: usize,
    pub(crate) timestamp: i64,
    pub(crate) epoch: i32,
    pub(crate) compression: Compression,
}

impl Spec {
    pub(crate) fn plain(records: usize, value_bytes: usize, timestamp: i64) -> Self {
        Self {
            records,
            value_bytes,
            timestamp,
            epoch: 0,
            compression: Compression::None,
        }
    }
}

pub(crate) fn batch(base: Offset, spec: Spec) -> Batch {
    let mut builder = BatchBuilder::new(spec.compression, TimestampType::CreateTime, base)
        .with_leader_epoch(spec.epoch);
    for i in 0..spec.records {
        let value = vec![(base as u8).wrapping_add(i as u8); spec.value_bytes];
        builder
            .append(spec.timestamp + i as i64, Some(b"key"), Some(&value), &[])
            .unwrap();
    }
    builder.build().unwrap()
}

/// All batches of a log, in segments.
#[derive(Debug, Clone, Default)]
pub(crate) struct Log {
    pub(crate) segments: Vec<Vec<Batch>>,
    pub(crate) next: Offset,
}

impl Log {
    /// Creates a log with one segment per list of specs.
    pub(crate) fn new(segments: &[Vec<Spec>]) -> Self {
        let mut log = Self::default();
        for specs in segments {
            log.push(specs);
        }
        log
    }

    pub(crate) fn push(&mut self, specs: &[Spec]) {
        let mut segment = Vec::new();
        for spec in specs {
            let batch = batch(self.next, *spec);
            self.next = batch.header().next_offset();
            segment.push(batch);
        }
        self.segments.push(segment);
    }

    /// Creates a log with `batches` batches per segment. Each batch has ten values of 20 bytes.
    pub(crate) fn regular(segments: usize, batches: usize) -> Self {
        let mut log = Self::default();
        for s in 0..segments {
            let specs: Vec<Spec> = (0..batches)
                .map(|b| Spec::plain(10, 20, ((s * batches + b) * 100) as i64))
                .collect();
            log.push(&specs);
        }
        log
    }

    pub(crate) fn source(&self, at: usize) -> MemorySegment {
        let batches = &self.segments[at];
        let mut bytes = BytesMut::new();
        batches
            .iter()
            .for_each(|batch| bytes.extend_from_slice(&batch.to_bytes()));
        MemorySegment {
            base: batches[0].header().base_offset,
            next: batches[batches.len() - 1].header().next_offset(),
            bytes: bytes.freeze(),
            epochs: Vec::new(),
            aborted: Vec::new(),
            snapshot: Bytes::from(format!("snapshot {at}")),
        }
    }

    pub(crate) async fn upload(&self, partition: &Leader) {
        for at in 0..self.segments.len() {
            let source = Arc::new(self.source(at));
            partition
                .upload(source, self.next, at as i64)
                .await
                .unwrap();
        }
    }

    pub(crate) fn batches(&self) -> impl Iterator<Item = &Batch> {
        self.segments.iter().flatten()
    }

    /// Returns the expected bytes and end offset of a read.
    pub(crate) fn expected(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
    ) -> (Vec<u8>, Offset) {
        let mut out = Vec::new();
        let mut end = offset;
        for batch in self
            .batches()
            .filter(|batch| batch.header().last_offset() >= offset)
        {
            let fits = out.len() + batch.size_in_bytes() <= max_bytes;
            if !fits && (!min_one || !out.is_empty()) {
                break;
            }
            out.extend_from_slice(&batch.to_bytes());
            end = batch.header().next_offset();
        }
        (out, end)
    }
}

pub(crate) fn id(partition: i32) -> RemotePartitionId {
    RemotePartitionId {
        topic_id: TopicId(Uuid::from_u128(0xfeed)),
        topic: "flights".into(),
        partition,
    }
}

pub(crate) fn bucket(url: &str) -> Arc<Bucket> {
    Bucket::open(url, options(), &mut Registry::default()).unwrap()
}

/// Returns options with tiny sizes, so that even a small log has several chunks, checksum blocks,
/// index entries and sealed lists.
pub(crate) fn small(bucket: &Arc<Bucket>) -> RemoteTierOptions {
    let mut options = RemoteTierOptions::new(
        Arc::clone(bucket),
        "cluster",
        BrokerId(1),
        "/nowhere".into(),
    );
    options.cache_memory_bytes = 1 << 20;
    options.chunk_bytes = 1024;
    options.request_bytes = 1024;
    options.block_bytes = 256;
    options.index_interval_bytes = 700;
    options.seal_segments = 4;
    options.read_ahead_max_bytes = 16 << 10;
    options
}

pub(crate) fn tier(options: RemoteTierOptions) -> RemoteTier {
    RemoteTier::open(options, &mut Registry::default()).unwrap()
}

/// Expires the segments below an offset, and deletes pending objects without a grace period.
pub(crate) fn expire_below(log_start_offset: Offset) -> ExpireRequest {
    ExpireRequest {
        log_start_offset,
        retention_ms: -1,
        arrival_grace: ArrivalGrace::NONE,
        retention_bytes: -1,
        local_unuploaded_bytes: 0,
        without_grace: true,
    }
}

pub(crate) fn merge_limits(segments: usize) -> MergeLimits {
    MergeLimits {
        segments,
        bytes: u64::MAX,
        span_ms: i64::MAX,
        max_age_ms: i64::MAX,
    }
}

/// A partition together with its leadership.
#[derive(Debug)]
pub(crate) struct Leader {
    pub(crate) partition: Arc<RemotePartition>,
    pub(crate) leadership: Leadership,
}

impl std::ops::Deref for Leader {
    type Target = RemotePartition;

    fn deref(&self) -> &RemotePartition {
        &self.partition
    }
}

impl Leader {
    fn epoch(&self) -> i32 {
        self.leadership.epoch().unwrap()
    }

    pub(crate) async fn upload(
        &self,
        source: Arc<dyn SegmentSource>,
        limit: Offset,
        now_ms: i64,
    ) -> Result<Uploaded, TieringError> {
        let epoch = self.epoch();
        self.partition
            .uploader()
            .upload(source, limit, epoch, now_ms)
            .await
    }

    pub(crate) async fn expire(
        &self,
        now_ms: i64,
        request: ExpireRequest,
    ) -> Result<Expired, TieringError> {
        self.partition
            .retention()
            .expire(request, self.epoch(), now_ms)
            .await
    }

    pub(crate) async fn take_over(&self, now_ms: i64) -> Result<(), TieringError> {
        self.partition.chain().take_over(self.epoch(), now_ms).await
    }

    pub(crate) async fn delete_all(&self, now_ms: i64) -> Result<(), TieringError> {
        self.partition
            .deleter()
            .delete_all(self.epoch(), now_ms)
            .await
    }
}

/// Opens a partition as the leader for `epoch`.
pub(crate) async fn lead(tier: &RemoteTier, id: RemotePartitionId, epoch: i32) -> Leader {
    let leadership = Leadership::default();
    leadership.begin(epoch);
    let partition = tier.open_partition(id, leadership.clone()).await.unwrap();
    Leader {
        partition,
        leadership,
    }
}

/// Returns an in-memory bucket and a local-directory bucket. Dropping the guard deletes the
/// directory.
pub(crate) fn stores() -> Vec<(Arc<Bucket>, Option<tempfile::TempDir>)> {
    let dir = tempfile::tempdir().unwrap();
    let local = bucket(&format!("file://{}", dir.path().join("bucket").display()));
    vec![(bucket("memory:"), None), (local, Some(dir))]
}

/// Checks a read against the model and returns its end offset. The read may stop early at a segment
/// boundary if the next segment is not fetched yet.
pub(crate) async fn assert_reads(
    partition: &RemotePartition,
    log: &Log,
    offset: Offset,
    max_bytes: usize,
    min_one: bool,
) -> Offset {
    let read = partition
        .reader()
        .read(offset, max_bytes, min_one)
        .await
        .unwrap();
    let got: Vec<u8> = read.parts.iter().flatten().copied().collect();
    assert_eq!(got.len(), read.size_in_bytes);
    let (mut expected, mut end) = log.expected(offset, max_bytes, min_one);
    if !got.is_empty() && got.len() < expected.len() {
        let (whole, next) = log.expected(offset, got.len(), min_one);
        let lasts = log.segments.iter().filter_map(|segment| segment.last());
        let mut ends = lasts.map(|batch| batch.header().next_offset());
        assert!(
            ends.any(|end| end == next),
            "a short read ended inside a segment"
        );
        // F-66: the segment's offset range may extend past its last record.
        let bases = log.batches().map(|batch| batch.header().base_offset);
        let after = bases.filter(|base| *base >= next).min();
        assert!(after.is_none_or(|base| read.end_offset <= base));
        expected = whole;
        end = read.end_offset.max(next);
    }
    assert!(
        got == expected,
        "offset {offset}, max {max_bytes}: {} bytes, {} expected",
        got.len(),
        expected.len()
    );
    assert_eq!(read.end_offset, end, "offset {offset}, max {max_bytes}");
    end
}
