//! Which tier a read is served from is decided here, and only here.
//!
//! Rules: F-9, F-10, F-20 … F-23, F-60, F-65.

use strandline_log::{EpochEnd, LogError, LogRead};
use strandline_types::{IsolationLevel, LeaderEpoch, Offset};

use crate::partition::{Partition, PartitionError, compare_epochs};

/// What a reader may know of a partition, taken before anything is read (F-9).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Visible {
    /// End of what is committed (exclusive).
    pub high_watermark: Offset,
    /// End of what is decided (exclusive).
    pub last_stable_offset: Offset,
    /// The first offset that can be read, in either tier.
    pub log_start_offset: Offset,
    /// End of what the reader may get (exclusive), by its isolation level (F-10).
    pub upper: Offset,
}

/// Where a fetch offset leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadPlan {
    /// The memory or the disk of this broker.
    Local,
    /// The bucket: the offset lies below the local log start.
    Remote,
    /// There is nothing that the reader may see yet.
    AtEnd,
    /// The reader's log and ours part ways (F-23).
    Diverging(EpochEnd),
}

/// What a client asks of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadRequest {
    /// The first one wanted.
    pub offset: Offset,
    /// As the client knows it; -1 for none.
    pub current_leader_epoch: LeaderEpoch,
    /// -1 for none.
    pub last_fetched_epoch: LeaderEpoch,
    /// Whether records of open transactions may be seen.
    pub isolation: IsolationLevel,
    /// A follower reads everything that the leader has on its disk, and nothing else.
    pub is_follower: bool,
    /// The consumer names its rack, so a follower may serve it (F-26).
    pub has_rack: bool,
}

impl Partition {
    /// The offsets as readers see them now.
    pub fn visible(&self, isolation: IsolationLevel) -> Visible {
        let offsets = self.log.offsets();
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

    /// Fails when nothing can be read here any more.
    pub fn check_here(&self) -> Result<(), PartitionError> {
        if self.log.is_offline() {
            return Err(self.after(PartitionError::Storage));
        }
        Ok(())
    }

    /// What a request is told that met an error: that the partition is deleted, if it was meanwhile.
    pub fn after(&self, error: PartitionError) -> PartitionError {
        if self.log.is_deleted() {
            PartitionError::Unknown
        } else {
            error
        }
    }

    /// Decides where an offset is read.
    pub fn plan_read(&self, request: &ReadRequest) -> Result<(Visible, ReadPlan), PartitionError> {
        if request.has_rack
            && let Some(epoch) = self.epoch_for_consumers()
        {
            compare_epochs(request.current_leader_epoch, epoch)?;
            // The log here may be behind. Only the leader may make a consumer reset or truncate its offset.
            return match self.plan_in_log(request) {
                Ok((_, ReadPlan::Diverging(_))) | Err(_) => Err(PartitionError::NotLeader),
                plan => plan,
            };
        }
        self.check_epoch(request.current_leader_epoch)?;
        self.plan_in_log(request)
    }

    fn plan_in_log(&self, request: &ReadRequest) -> Result<(Visible, ReadPlan), PartitionError> {
        self.check_here()?;
        let mut visible = self.visible(request.isolation);
        let offset = request.offset;
        if request.is_follower {
            visible.upper = self.log.log_end_offset();
            if offset < self.log.local_log_start_offset() {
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
        // After the epochs: a reader that is ahead on another branch must learn where it left ours.
        if offset > self.log.log_end_offset() {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let plan = if offset >= visible.upper {
            ReadPlan::AtEnd
        } else if offset < self.log.local_log_start_offset() {
            ReadPlan::Remote
        } else {
            ReadPlan::Local
        };
        Ok((visible, plan))
    }

    /// F-23.
    fn divergence(&self, request: &ReadRequest) -> Result<Option<EpochEnd>, PartitionError> {
        let end = self.log.end_offset_for_epoch(request.last_fetched_epoch);
        if end.epoch < 0 || end.end_offset < 0 {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let diverges = end.epoch < request.last_fetched_epoch || end.end_offset < request.offset;
        Ok(diverges.then_some(end))
    }

    /// Reads from memory only; `None` when the disk is needed.
    pub fn read_from_memory(
        &self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Option<Result<LogRead, PartitionError>> {
        let read = self
            .log
            .read_from_memory(offset, max_bytes, upper, min_one)?;
        Some(read.map_err(read_error))
    }

    /// Reads from disk, or from memory where it `may_hold` that; blocks on the disk.
    pub fn read_local(
        &self,
        offset: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
        may_hold: bool,
    ) -> Result<LogRead, PartitionError> {
        let read = if may_hold {
            self.log.read(offset, max_bytes, upper, min_one)
        } else {
            self.log.read_from_files(offset, max_bytes, upper, min_one)
        };
        read.map_err(read_error)
    }
}

fn read_error(error: LogError) -> PartitionError {
    match error {
        // The range moved to the bucket, or away, since the plan was made; the client asks again
        // and gets the right answer (F-21).
        LogError::OffsetOutOfRange { .. } => PartitionError::Moved,
        other => other.into(),
    }
}
