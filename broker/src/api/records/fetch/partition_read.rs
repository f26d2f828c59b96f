//! What a fetch requests from one partition, and the result.

use std::sync::Arc;

use strandline_fetch_session::{
    ActivePartition, PartitionFetch, PartitionOutcome, Reported, Token,
};
use strandline_hosting::{Aborted, Partition, PartitionError, Visible};
use strandline_log::{EpochEnd, FetchPart, LogRead};
use strandline_net::{FileRange, Part, Share};
use strandline_types::{BrokerId, Offset, SegmentArrival, TopicName};
use strandline_wire::{ErrorCode, ScanReport};

use crate::error_codes;

/// A requested partition and the result of looking it up on this broker.
#[derive(Debug, Clone)]
pub(super) struct RequestedPartition {
    pub(super) partition: Result<Arc<Partition>, ErrorCode>,
    pub(super) fetch: PartitionFetch,
    pub(super) token: Token,
    /// The offsets that the client knows.
    pub(super) reported: Reported,
    /// What an earlier pass found, if the client was at the end and the partition has not changed since.
    pub(super) idle_at: Option<Visible>,
    /// The follower catches up at a limited rate.
    pub(super) is_throttled: bool,
    /// The preferred read replica. If set, the consumer is redirected and gets no records (F-25).
    pub(super) read_replica: Option<BrokerId>,
}

impl RequestedPartition {
    pub(super) fn new(
        partition: Result<Arc<Partition>, ErrorCode>,
        active: ActivePartition,
    ) -> Self {
        Self {
            partition,
            fetch: active.fetch,
            token: active.token,
            reported: active.reported,
            idle_at: None,
            is_throttled: false,
            read_replica: None,
        }
    }
}

/// The result of reading one partition.
#[derive(Debug)]
pub(super) struct PartitionRead {
    pub(super) visible: Option<Visible>,
    pub(super) code: ErrorCode,
    /// An outage of the bucket has left the partition without records (F-68).
    pub(super) has_outage: bool,
    pub(super) diverging: Option<EpochEnd>,
    pub(super) read_replica: Option<BrokerId>,
    pub(super) parts: Vec<Part>,
    pub(super) bytes: usize,
    /// Offset after the records, if there are any.
    pub(super) end_offset: Offset,
    /// The aborted transactions that overlap the records, for `read_committed` fetches (F-31).
    pub(super) aborted: Vec<Aborted>,
    /// The topic name, which requests do not contain since version 13.
    pub(super) topic: Option<TopicName>,
    /// The memory reserved for records read from the bucket or from a file.
    pub(super) memory: Option<Share>,
    /// The end offset of the records in the bucket. Only set for followers.
    pub(super) tiered_end: Option<Offset>,
    /// The offset after the last removed tombstone or marker. Only set for followers below it.
    pub(super) removed_end: Option<Offset>,
    /// Where a follower should roll its log.
    pub(super) segment_start: Option<Offset>,
    /// When the records arrived. Only set for followers that catch up.
    pub(super) arrival: Option<SegmentArrival>,
    /// Only set for a search.
    pub(super) scan: Option<ScanReport>,
}

impl PartitionRead {
    /// Returns a result with no records and no error.
    pub(super) fn nothing() -> Self {
        Self {
            visible: None,
            code: ErrorCode::None,
            has_outage: false,
            diverging: None,
            read_replica: None,
            parts: Vec::new(),
            bytes: 0,
            end_offset: -1,
            aborted: Vec::new(),
            topic: None,
            memory: None,
            tiered_end: None,
            removed_end: None,
            segment_start: None,
            arrival: None,
            scan: None,
        }
    }

    pub(super) fn error(code: ErrorCode) -> Self {
        Self {
            code,
            ..Self::nothing()
        }
    }

    pub(super) fn from_error(error: PartitionError) -> Self {
        match error {
            // F-68: some clients pass every error of a fetch to the application.
            PartitionError::BucketOutage => Self {
                has_outage: true,
                ..Self::nothing()
            },
            _ => Self::error(error_codes::for_partition(error)),
        }
    }

    /// Drops the records after a failed read. An outage leaves the offsets in the response (F-65).
    pub(super) fn fail(&mut self, error: PartitionError) {
        let failed = Self::from_error(error);
        *self = Self {
            visible: self.visible.filter(|_| failed.has_outage),
            topic: self.topic.take(),
            ..failed
        };
    }

    pub(super) fn empty(visible: Visible) -> Self {
        Self {
            visible: Some(visible),
            ..Self::nothing()
        }
    }

    pub(super) fn local(visible: Visible, read: LogRead) -> Self {
        Self {
            bytes: read.size_in_bytes,
            end_offset: read.end_offset,
            parts: read.parts.into_iter().map(part).collect(),
            ..Self::empty(visible)
        }
    }

    pub(super) fn outcome(&self) -> PartitionOutcome {
        PartitionOutcome {
            has_records: self.bytes > 0,
            readable_end: self.visible.map_or(-1, |v| v.upper),
            high_watermark: self.visible.map_or(-1, |v| v.high_watermark),
            log_start_offset: self.visible.map_or(-1, |v| v.log_start_offset),
            tiered_end: self.tiered_end,
            has_error: self.code != ErrorCode::None,
            has_divergence_or_replica: self.diverging.is_some() || self.read_replica.is_some(),
        }
    }
}

fn part(part: FetchPart) -> Part {
    match part {
        FetchPart::Batch(batch) => Part::Batch(batch),
        FetchPart::File(slice) => Part::File(FileRange {
            file: slice.file,
            position: slice.position,
            len: slice.len,
        }),
        FetchPart::Bytes(bytes) => Part::Bytes(bytes),
    }
}
