//! Requests the ranges that a round reads next, so that it rarely waits for the store.
//!
//! **Retries**: a failed request yields nothing, and the reader repeats it. **Cancellation**: dropping
//! the prefetch ends its requests.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::Bucket;
use strandline_env::Task;
use strandline_types::Offset;

use crate::read::segment::SegmentRef;

/// Small ranges cost little memory, but must leave the readers their connections.
const MAX_REQUESTS: usize = 12;

type Request = (SegmentRef, Range<u64>);

#[derive(Default)]
pub(crate) struct Prefetch {
    bucket: Option<Arc<Bucket>>,
    max_bytes: u64,
    upcoming: VecDeque<Request>,
    running: VecDeque<(Request, Task<Option<Bytes>>)>,
}

impl Prefetch {
    /// The requests must come in the order of their use: by segment, and the tail before the batches.
    pub(crate) fn new(
        bucket: &Arc<Bucket>,
        max_bytes: u64,
        requests: impl Iterator<Item = Request>,
    ) -> Self {
        Self {
            bucket: Some(Arc::clone(bucket)),
            max_bytes,
            upcoming: requests.collect(),
            running: VecDeque::new(),
        }
    }

    /// Returns the bytes of a range, unless it was not requested or has failed. Drops earlier ranges.
    pub(crate) async fn take(&mut self, segment: &SegmentRef, range: &Range<u64>) -> Option<Bytes> {
        let wanted = order(segment, range);
        while let Some((_, skipped)) = self
            .running
            .pop_front_if(|(request, _)| order(&request.0, &request.1) < wanted)
        {
            skipped.abort();
        }
        while self
            .upcoming
            .pop_front_if(|request| order(&request.0, &request.1) < wanted)
            .is_some()
        {}
        self.fill();
        let is_wanted =
            |request: &Request| request.0.entry.uuid == segment.entry.uuid && request.1 == *range;
        let taken = self.running.pop_front_if(|running| is_wanted(&running.0));
        self.fill();
        taken?.1.join().await?.ok()?
    }

    fn fill(&mut self) {
        let size = |request: &Request| request.1.end - request.1.start;
        let mut bytes: u64 = self.running.iter().map(|running| size(&running.0)).sum();
        while let Some(bucket) = self
            .bucket
            .clone()
            .filter(|_| self.running.len() < MAX_REQUESTS)
            && let Some(next) = self
                .upcoming
                .pop_front_if(|request| bytes + size(request) <= self.max_bytes)
        {
            bytes += size(&next);
            let (segment, range) = next.clone();
            let read = async move { Some(segment.read(&bucket, range).await.ok()?.ok()?.bytes) };
            self.running
                .push_back((next, strandline_env::spawn("read for compaction", read)));
        }
    }
}

impl Drop for Prefetch {
    fn drop(&mut self) {
        self.running.iter().for_each(|running| running.1.abort());
    }
}

fn order(segment: &SegmentRef, range: &Range<u64>) -> (Offset, bool, u64) {
    (
        segment.entry.base_offset,
        range.start < segment.entry.log_bytes,
        range.start,
    )
}
