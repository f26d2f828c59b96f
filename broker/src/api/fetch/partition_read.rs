//! One partition of a fetch: what is asked, what was read, and what may still come.

use std::sync::Arc;

use strandline_hosting::{Aborted, Partition, PartitionError, Visible};
use strandline_log::{EpochEnd, FetchPart, LogRead};
use strandline_net::{FileRange, Part, Share};
use strandline_types::{BrokerId, Offset, TopicName};
use strandline_wire::ErrorCode;

use crate::error_codes;
use crate::fetch_session::PartitionFetch;

/// A partition of the request, if it is here.
#[derive(Debug, Clone)]
pub(super) struct Wanted {
    pub(super) partition: Result<Arc<Partition>, ErrorCode>,
    pub(super) fetch: PartitionFetch,
    /// A follower catches up at a limited rate.
    pub(super) is_throttled: bool,
    /// The consumer gets no records here, and is sent to this follower (F-25).
    pub(super) read_replica: Option<BrokerId>,
}

/// The answer of one partition.
#[derive(Debug)]
pub(super) struct PartitionRead {
    pub(super) visible: Option<Visible>,
    pub(super) code: ErrorCode,
    pub(super) diverging: Option<EpochEnd>,
    pub(super) read_replica: Option<BrokerId>,
    pub(super) parts: Vec<Part>,
    pub(super) bytes: usize,
    /// Offset after the records, if there are any.
    pub(super) end_offset: Offset,
    /// For a committed reader: the aborted transactions that the records meet (F-31).
    pub(super) aborted: Vec<Aborted>,
    /// Name of the topic, which requests from version 13 on do not carry.
    pub(super) topic: Option<TopicName>,
    /// The memory of what came from the bucket.
    pub(super) memory: Option<Share>,
    /// For a follower: where the records in the bucket end.
    pub(super) tiered_end: Option<Offset>,
}

impl PartitionRead {
    pub(super) fn error(code: ErrorCode) -> Self {
        Self {
            visible: None,
            code,
            diverging: None,
            read_replica: None,
            parts: Vec::new(),
            bytes: 0,
            end_offset: -1,
            aborted: Vec::new(),
            topic: None,
            memory: None,
            tiered_end: None,
        }
    }

    pub(super) fn refused(error: PartitionError) -> Self {
        Self::error(error_codes::for_partition(error))
    }

    pub(super) fn empty(visible: Visible) -> Self {
        Self {
            visible: Some(visible),
            ..Self::error(ErrorCode::None)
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

/// What a remote partition may return; set aside in the order of the request, before it is known
/// whether it will be used.
#[derive(Debug, Clone, Copy)]
pub(super) struct RemoteShare {
    pub(super) max_bytes: usize,
    pub(super) min_one: bool,
}

/// What a partition still needs after the disk was asked.
#[derive(Debug, Clone, Copy)]
pub(super) enum Rest {
    /// Nothing.
    Nothing,
    /// Records from this offset on, if the others leave room for them.
    Room(Offset),
    /// The share of it that the bucket is to fill, from this offset on.
    Bucket(Offset, RemoteShare),
    /// Nothing, or nothing in time: the bucket was asked.
    Asked,
}

/// A partition after the disk was asked.
#[derive(Debug)]
pub(super) struct DiskRead {
    pub(super) read: PartitionRead,
    pub(super) rest: Rest,
}

impl DiskRead {
    pub(super) fn done(read: PartitionRead) -> Self {
        let rest = Rest::Nothing;
        Self { read, rest }
    }
}
