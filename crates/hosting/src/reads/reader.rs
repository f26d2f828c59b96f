//! Chooses the tier that serves a read, and reads from it. No other code makes this choice.
//!
//! **Consistency**: a follower serves consumers (KIP-392) only after a fetch has shown that its log
//! matches the leader's log. It serves only records below the leader's high watermark. A stale
//! follower therefore serves fewer records, but never wrong records.
//!
//! Rules: F-9, F-10, F-20 … F-23, F-26, F-60 … F-66, K-3.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::FutureExt;
use strandline_env::Buffer;
use strandline_log::{DiskWatch, EpochEnd, LogError, LogRead};
use strandline_tiering::{
    ChainCopy, ColdConnection, ColdFetch, ExpectedRead, PreparedRead, TieringError,
};
use strandline_types::{IsolationLevel, LeaderEpoch, Offset};

use crate::partition::{Partition, PartitionError, compare_epochs};
use crate::reads::cleaned;
use crate::suspicion;

/// A snapshot of the offsets that a reader can see, taken before the read (F-9).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Visible {
    /// End of the committed records (exclusive).
    pub high_watermark: Offset,
    /// Offset below which no transaction is open.
    pub last_stable_offset: Offset,
    /// The first offset that can be read, in either tier.
    pub log_start_offset: Offset,
    /// End of the readable records (exclusive) for the reader's isolation level (F-10).
    pub upper: Offset,
}

/// How to serve a fetch offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadPlan {
    /// Read from this broker's memory or disk.
    Local,
    /// Read from the bucket, because the offset is below the local log start, or may be compacted there.
    Remote,
    /// No records are visible to the reader yet.
    AtEnd,
    /// The reader's log diverges from this log (F-23).
    Diverging(EpochEnd),
}

/// A request to read from a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadRequest {
    /// The first offset to read.
    pub offset: Offset,
    /// The leader epoch that the client knows, or -1.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the last record that the client fetched, or -1.
    pub last_fetched_epoch: LeaderEpoch,
    /// Whether records of open transactions may be seen.
    pub isolation: IsolationLevel,
    /// Whether the reader is a follower. A follower can read the whole local log, but not the
    /// bucket.
    pub is_follower: bool,
    /// Whether the consumer sent its rack, which allows a follower to serve it (F-26).
    pub has_rack: bool,
}

/// The limits of a read from the local log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalRead {
    /// The first offset to read.
    pub offset: Offset,
    /// The most bytes to return.
    pub max_bytes: usize,
    /// End of the readable records (exclusive).
    pub upper: Offset,
    /// Whether the first batch is returned even if it exceeds `max_bytes`.
    pub min_one: bool,
    /// Whether the result may keep batches of the tail alive.
    pub may_hold: bool,
}

/// Reads a partition for consumers and followers.
#[derive(Debug, Clone, Copy)]
pub struct Reader<'p> {
    partition: &'p Partition,
}

impl<'p> Reader<'p> {
    /// Creates a reader.
    pub fn of(partition: &'p Partition) -> Self {
        Self { partition }
    }

    /// Returns the offsets that readers currently see.
    pub fn visible(self, isolation: IsolationLevel) -> Visible {
        let offsets = self.partition.log.offsets();
        let upper = match isolation {
            IsolationLevel::ReadUncommitted => offsets.high_watermark,
            IsolationLevel::ReadCommitted => offsets.last_stable,
        };
        Visible {
            high_watermark: offsets.high_watermark,
            last_stable_offset: offsets.last_stable,
            log_start_offset: offsets.log_start,
            upper,
        }
    }

    /// Validates a read request and chooses the tier that serves it.
    pub fn plan_read(self, request: &ReadRequest) -> Result<(Visible, ReadPlan), PartitionError> {
        let as_follower = || self.partition.replica().epoch_for_consumers();
        if let Some(epoch) = request.has_rack.then(as_follower).flatten() {
            compare_epochs(request.current_leader_epoch, epoch)?;
            let now_ms = self.partition.clock.monotonic_ms();
            self.partition
                .last_follower_read_ms
                .store(now_ms, Ordering::Relaxed);
            // This follower may lag, so only the leader may report an out-of-range offset or a
            // diverging log.
            return match self.plan_in_log(request) {
                Ok((_, ReadPlan::Diverging(_))) | Err(_) => Err(PartitionError::NotLeader),
                Ok((_, ReadPlan::Remote)) if self.lacks_bucket(request.offset) => {
                    Err(PartitionError::NotLeader)
                }
                plan => plan,
            };
        }
        self.partition.check_epoch(request.current_leader_epoch)?;
        self.plan_in_log(request)
    }

    /// Returns `true` if a cold read needs the bucket, which other brokers reach and this one does not.
    fn lacks_bucket(self, offset: Offset) -> bool {
        let has_no_bucket = self
            .partition
            .broker_context
            .health
            .verdict
            .borrow()
            .has_no_bucket;
        has_no_bucket && self.copy_with(offset).is_none()
    }

    fn copy_with(self, offset: Offset) -> Option<Arc<ChainCopy>> {
        cleaned::usable_copy(self.partition, 0)
            .filter(|copy| copy.has_objects() && offset < copy.facts.end)
    }

    fn plan_in_log(self, request: &ReadRequest) -> Result<(Visible, ReadPlan), PartitionError> {
        self.partition.check_online()?;
        let mut visible = self.visible(request.isolation);
        let offset = request.offset;
        if request.is_follower {
            visible.upper = self.partition.log.log_end_offset();
            if offset < self.partition.log.local_log_start_offset() {
                return Err(PartitionError::NotLocal);
            }
        }
        if offset < visible.log_start_offset {
            return Err(PartitionError::OffsetOutOfRange);
        }
        if request.last_fetched_epoch >= 0
            && let Some(diverging) = self.divergence(request)?
        {
            return Ok((visible, ReadPlan::Diverging(diverging)));
        }
        // Check the log end only after checking for divergence. A reader with a longer, diverging
        // log needs the diverging offset, not an out-of-range error.
        if offset > self.partition.log.log_end_offset() {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let plan = if offset >= visible.upper {
            ReadPlan::AtEnd
        } else if offset < self.partition.log.local_log_start_offset()
            || !request.is_follower && cleaned::needs_bucket(self.partition, offset)
        {
            ReadPlan::Remote
        } else {
            ReadPlan::Local
        };
        Ok((visible, plan))
    }

    /// Returns where the reader's log diverges from this log, if it does (F-23).
    fn divergence(self, request: &ReadRequest) -> Result<Option<EpochEnd>, PartitionError> {
        let end = self
            .partition
            .log
            .epochs()
            .end_offset_for(request.last_fetched_epoch);
        if end.epoch < 0 || end.end_offset < 0 {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let diverges = end.epoch < request.last_fetched_epoch || end.end_offset < request.offset;
        Ok(diverges.then_some(end))
    }

    /// Reads from memory only. Returns `None` if the records must be read from disk.
    pub fn read_from_memory(
        self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Option<Result<LogRead, PartitionError>> {
        let read = self
            .partition
            .log
            .reader()
            .read_from_memory(offset, max_bytes, upper, min_one)?;
        Some(read.map_err(read_error))
    }

    /// Reads at least one batch of the local log into memory, and ends before damaged batches. Blocks on the disk.
    pub fn read_local(
        self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
    ) -> Result<LogRead, PartitionError> {
        let wanted = LocalRead {
            offset,
            max_bytes,
            upper,
            min_one: true,
            may_hold: true,
        };
        self.read_local_into(wanted, |bytes| Some(Buffer::unpooled(bytes)))
    }

    /// Reads from the local log, and ends before damaged batches. The result has file ranges, unless
    /// `buffer_for` returns a buffer of the given size for their bytes. Blocks on the disk.
    pub fn read_local_into(
        self,
        wanted: LocalRead,
        buffer_for: impl FnOnce(usize) -> Option<Buffer>,
    ) -> Result<LogRead, PartitionError> {
        let LocalRead {
            offset,
            max_bytes,
            upper,
            min_one,
            may_hold,
        } = wanted;
        let log = &self.partition.log;
        let read = DiskWatch::of_log(log).read_to_send(|| {
            let mut read = match may_hold {
                true => log.reader().read(offset, max_bytes, upper, min_one),
                false => log
                    .reader()
                    .read_from_files(offset, max_bytes, upper, min_one),
            }?;
            let file_bytes = Some(read.file_bytes()).filter(|bytes| *bytes > 0);
            let buffer = file_bytes.and_then(buffer_for);
            Ok((log.checker().verify_into(offset, &mut read, buffer)?, read))
        });
        match read {
            Ok((None, read)) => Ok(read),
            Ok((Some(damage), read)) => {
                suspicion::suspect_offsets(self.partition, damage.from..damage.to);
                (read.size_in_bytes > 0)
                    .then_some(read)
                    .ok_or(PartitionError::Storage)
            }
            // The records were deleted from the disk after `plan_read`. The caller must plan the
            // read again (F-21).
            Err(LogError::OffsetOutOfRange { .. }) => Err(PartitionError::Moved),
            Err(error) => Err(local_error(self.partition, offset..offset + 1, error)),
        }
    }

    /// Estimates what [`Reader::read_remote`] would return to this connection, without I/O.
    pub fn expect_remote(
        self,
        offsets: Range<Offset>,
        connection: Option<&ColdConnection>,
    ) -> ExpectedRead {
        if let Some(copy) = self.copy_with(offsets.start) {
            return ExpectedRead::of(usize::try_from(copy.facts.bytes).unwrap_or(usize::MAX));
        }
        let Some(remote) = self.partition.chain().get() else {
            return ExpectedRead::UNKNOWN;
        };
        let end = cleaned::bucket_end(self.partition).min(offsets.end);
        remote
            .reader()
            .expected_read(offsets.start..end, connection)
    }

    /// Starts the downloads for a read of `bytes` at `offset`, which `fetch` has no room for.
    pub fn start_download(self, offset: Offset, bytes: usize, fetch: &ColdFetch) {
        if self.copy_with(offset).is_some() {
            return;
        }
        // The chain keeps opening, and a later call continues here.
        if let Some(Ok(remote)) = self.partition.chain().open().now_or_never() {
            remote.reader().start_download(offset, bytes, fetch);
        }
    }

    /// Reads whole batches below `upper` from the bucket (F-64). Returns `None` if the fetch's cutoff
    /// comes before the read has a batch, or if the manifest shows that the disk can serve the read.
    pub async fn read_remote(
        self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
        fetch: &ColdFetch,
    ) -> Result<Option<PreparedRead>, PartitionError> {
        if let Some(copy) = self.copy_with(offset) {
            let end = copy
                .facts
                .cleaned_end
                .max(self.partition.log.local_log_start_offset());
            match Arc::clone(&copy)
                .read(offset..end.min(upper), max_bytes, min_one)
                .await
            {
                Ok(read) => return Ok((offset < end.min(upper)).then(|| read.into())),
                Err(_) => self
                    .partition
                    .broker_context
                    .copies
                    .discard(self.partition.identity(), &copy),
            }
        }
        cleaned::load(self.partition, offset)
            .await
            .map_err(|e| remote_error(self.partition, &e))?;
        // Later segments may come from another cluster that uses the same prefix by mistake.
        let end = cleaned::bucket_end(self.partition).min(upper);
        if offset >= end {
            return Ok(None);
        }
        let chain = self.partition.chain();
        let read = chain.read(|remote| async move {
            remote
                .reader()
                .prepare_read(offset..end, max_bytes, min_one, fetch)
                .await
        });
        read.await.map_err(|e| remote_error(self.partition, &e))
    }
}

fn read_error(error: LogError) -> PartitionError {
    match error {
        // The records were deleted from the disk after `plan_read`. The caller must plan the
        // read again (F-21).
        LogError::OffsetOutOfRange { .. } => PartitionError::Moved,
        other => other.into(),
    }
}

/// Converts an error of the local log. For damage, it asks for a repair, and makes the client retry.
pub(super) fn local_error(
    of: &Partition,
    offsets: Range<Offset>,
    error: LogError,
) -> PartitionError {
    if let LogError::Corrupt { .. } = error {
        suspicion::suspect_offsets(of, offsets);
        return PartitionError::Storage;
    }
    error.into()
}

/// Logs a cold tier error and converts it to the error for the reader.
pub(super) fn remote_error(of: &Partition, error: &TieringError) -> PartitionError {
    let partition = &of.id;
    if of.log.is_deleted() {
        // The objects of a deleted topic may disappear during a read.
        return PartitionError::Moved;
    }
    suspicion::suspect_object(of, error);
    if of.chain().lists_missing_segment(error) {
        tracing::error!(%partition, %error, "an object listed in the manifest is missing from the bucket: its records cannot be read");
        return PartitionError::Storage;
    }
    if let Some(error) = unaccounted(of, error) {
        tracing::error!(%partition, %error, "the cold tier is damaged");
        return PartitionError::Storage;
    }
    if error.is_gone() {
        // Retention deleted the records before they could be read. The client retries and gets
        // the correct response (F-21).
        tracing::debug!(%partition, %error, "records are gone from the cold tier");
        return PartitionError::Moved;
    }
    if error.is_corruption() {
        tracing::error!(%partition, %error, "the cold tier is damaged");
        return PartitionError::Storage;
    }
    if error.is_outage() && !of.chain().has_failed_check() {
        tracing::warn!(%partition, %error, "failed to read from the cold tier: its readers wait");
        return PartitionError::BucketOutage;
    }
    tracing::warn!(%partition, %error, "failed to read from the cold tier");
    PartitionError::Storage
}

/// Returns a more exact error if `error` is about records that lost manifests referenced.
fn unaccounted(partition: &Partition, error: &TieringError) -> Option<TieringError> {
    let &TieringError::OutOfRange {
        offset,
        log_start_offset,
        end_offset,
    } = error
    else {
        return None;
    };
    let from = end_offset.max(log_start_offset);
    let to = partition.replica().term()?.tiering.unaccounted_end;
    let key = partition
        .chain()
        .get()
        .filter(|_| (from..to).contains(&offset))?
        .chain()
        .manifests_key();
    Some(TieringError::Unaccounted { key, from, to })
}
