//! Takes the resume points of an open log (L-28).

use std::fs;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::dir_log::PointRequest;
use crate::local_log::{LocalLog, LogState, Status};
use crate::resume::point::{FileStamp, Outline, PartialSegment, Position, ResumePoint};
use crate::segment::SegmentFile;

/// Copies the state of a log, and releases the copy once the writer has caught up with it.
#[derive(Debug)]
pub(crate) struct ResumePoints {
    local: Arc<LocalLog>,
    /// A point whose batches were not all written in the last round.
    waiting: Mutex<Option<Box<Taken>>>,
}

#[derive(Debug)]
struct Taken {
    point: ResumePoint,
    /// A truncation or a move changes this, and so voids the point.
    generation: u64,
}

impl ResumePoints {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self {
            local,
            waiting: Mutex::default(),
        }
    }

    /// Returns a new point whose batches are written. Holds the log's lock only to copy its state.
    pub(crate) fn next(&self, request: PointRequest<'_>) -> Option<ResumePoint> {
        // The next write adds the log to the next round, which a waiting point needs.
        self.local.begin_resume_round();
        let folder = self.local.folder();
        // The log may have moved, or be the kept log of a deleted topic.
        if *folder != request.dir.join(self.local.partition.to_string()) {
            return None;
        }
        let mut point = self.newest_written(request)?;
        let path = SegmentFile::Log.path(&folder, point.position().base);
        point.file = FileStamp::of(&fs::metadata(path).ok()?);
        Some(point)
    }

    fn newest_written(&self, request: PointRequest<'_>) -> Option<ResumePoint> {
        let mut waiting = self.waiting.lock();
        let earlier = waiting.take();
        let state = self.local.lock_state();
        if state.status() != Status::Open || state.is_moving() || !self.is_in(request) {
            return None;
        }
        let generation = self.local.files.generation();
        let earlier = earlier.filter(|taken| taken.generation == generation);
        if let Some(taken) = &earlier
            && !self.is_written(&state, &taken.point)
        {
            *waiting = earlier;
            return None;
        }
        let earlier = earlier.map(|taken| taken.point);
        let last = earlier.as_ref().map(ResumePoint::position);
        let gain = Position::bytes_after(last.or(request.saved), state.segments());
        let cost = ResumePoint::max_bytes(state.segments(), state.producers());
        if gain == 0 || gain < cost * request.min_gain {
            return earlier;
        }
        let point = self.copy(&state);
        if self.is_written(&state, &point) {
            return Some(point);
        }
        *waiting = Some(Box::new(Taken { point, generation }));
        earlier
    }

    /// A move changes the directory under the log's lock.
    fn is_in(&self, request: PointRequest<'_>) -> bool {
        *self.local.dir().path == *request.dir
    }

    /// The writer works in order, so the epochs, the aborted transactions and the indexes of the
    /// earlier segments are then in their files too.
    fn is_written(&self, state: &LogState, point: &ResumePoint) -> bool {
        point.end <= self.local.offsets.written_end()
            && point.position().base <= state.writer_base()
    }

    fn copy(&self, state: &LogState) -> ResumePoint {
        let active = state.segments().active();
        let end = self.local.offsets.log_end();
        let sealed = state.segments().iter().take(state.segments().len() - 1);
        ResumePoint {
            file: FileStamp::default(),
            end,
            last_epoch: state.epochs().history.epoch_for_offset(end - 1),
            high_watermark: self.local.offsets.high_watermark(),
            segment: PartialSegment::of(active),
            sealed: sealed.map(Outline::of).collect(),
            producers: state.producers().copy_for_segment(active.base_offset),
        }
    }
}
