//! The operations of the model's leaders. A leader never learns that it was deposed.

use std::sync::Arc;

use strandline_tiering::{
    EpochStart, ExpireRequest, RunBuilder, RunLimits, SegmentEntry, TieringError,
};
use strandline_types::Offset;

use crate::runs::{SLICE_BYTES, fields, term};
use crate::support::{Leader, Log, MemorySegment, Spec, expire_below, merge_limits};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Upload,
    /// Merges the two newest segments.
    Merge,
    /// Expires the oldest segment, and deletes pending objects without a grace period.
    Expire,
    /// Applies `retention.ms` and the grace periods by the actor's clock.
    ExpireByTime,
    /// Records the next offset as dropped.
    Gap,
    Sweep,
    TakeOver,
    Clear,
    Delete,
    /// Refreshes the chain and reads the oldest segment.
    Read,
    /// Publishes a run for the newest offset that has none.
    Index,
}

/// The operations of one actor.
#[derive(Debug, Clone)]
pub(super) struct Script {
    pub(super) epoch: i32,
    pub(super) operations: Vec<Operation>,
    /// The actor's clock.
    pub(super) now_ms: i64,
}

impl Script {
    pub(super) fn new(epoch: i32, operations: Vec<Operation>) -> Self {
        Self {
            epoch,
            operations,
            now_ms: 0,
        }
    }
}

/// Returns a segment with one record. Each epoch has different records, as after an unclean election.
fn segment(offset: Offset, epoch: i32) -> MemorySegment {
    let mut log = Log {
        next: offset,
        ..Log::default()
    };
    log.push(&[Spec {
        epoch,
        ..Spec::plain(1, 1, 0)
    }]);
    log.source(0)
}

/// Returns the epoch in which the record at `offset` was written.
pub(super) fn epoch_at(entry: &SegmentEntry, offset: Offset) -> i32 {
    let mut starts = entry.epochs.iter();
    starts
        .rfind(|start| start.start_offset <= offset)
        .unwrap()
        .epoch
}

impl Operation {
    pub(super) const ALL: [Self; 11] = [
        Self::Upload,
        Self::Merge,
        Self::Expire,
        Self::ExpireByTime,
        Self::Gap,
        Self::Sweep,
        Self::TakeOver,
        Self::Clear,
        Self::Delete,
        Self::Read,
        Self::Index,
    ];

    pub(super) async fn run(self, leader: &Leader, now_ms: i64) -> Result<(), TieringError> {
        let view = leader.view();
        let epoch = leader.leadership.epoch().unwrap();
        let start = view.log_start_offset();
        match self {
            Self::Upload => {
                let source = Arc::new(segment(view.end_offset().unwrap_or(start), epoch));
                let entry = leader.upload(source, Offset::MAX, now_ms).await?.entry;
                // The checker confirms that this view is part of the chain.
                assert_eq!(leader.view().end_offset(), Some(entry.next_offset()));
                Ok(())
            }
            Self::Expire => leader
                .expire(now_ms, expire_below(start + 1))
                .await
                .map(drop),
            Self::ExpireByTime => {
                let request = ExpireRequest {
                    retention_ms: 500,
                    without_grace: false,
                    ..expire_below(0)
                };
                leader.expire(now_ms, request).await.map(drop)
            }
            Self::Gap => {
                let start_offset = view.end_offset().unwrap_or(start);
                let epochs = vec![EpochStart {
                    epoch,
                    start_offset,
                }];
                let offsets = start_offset..start_offset + 1;
                leader
                    .uploader()
                    .record_gap(offsets, epochs, epoch, now_ms)
                    .await
            }
            Self::Merge => leader.merger().merge(merge_limits(2), epoch, now_ms).await,
            Self::Sweep => leader.sweeper().sweep(epoch, now_ms).await,
            Self::TakeOver => leader.take_over(now_ms).await,
            Self::Clear => leader.deleter().clear(epoch, now_ms).await,
            Self::Delete => leader.delete_all(now_ms).await,
            Self::Read => read_oldest(leader).await,
            Self::Index => index_newest(leader, now_ms).await,
        }
    }
}

/// Returns the term of the record at `offset`, which differs between epochs.
pub(super) fn term_at(entry: &SegmentEntry, offset: Offset) -> u64 {
    term(offset * 1000 + i64::from(epoch_at(entry, offset)))
}

async fn index_newest(leader: &Leader, now_ms: i64) -> Result<(), TieringError> {
    let runs = leader.runs();
    let version = runs.records_version();
    let view = leader.view();
    let Some(offset) = runs.missing(&fields()).pop().and_then(Iterator::last) else {
        return Ok(());
    };
    let entry = view.segment_for_offset(offset).await?.unwrap();
    let mut builder = RunBuilder::new(fields(), offset);
    builder.add(term_at(&entry, offset));
    builder.advance(offset + 1, SLICE_BYTES, -1);
    let epoch = leader.leadership.epoch().unwrap();
    runs.publish(builder, version, RunLimits::default(), epoch, now_ms)
        .await
}

async fn read_oldest(leader: &Leader) -> Result<(), TieringError> {
    leader.chain().refresh().await?;
    let view = leader.view();
    let offset = view.log_start_offset();
    let entry = view.segment_for_offset(offset).await?;
    if let Some(entry) = entry.filter(|entry| !entry.is_gap()) {
        let read = leader.reader().read(offset, 1, true).await?;
        assert_eq!(
            read.parts.concat(),
            segment(offset, epoch_at(&entry, offset)).bytes,
            "T-9"
        );
    }
    Ok(())
}
