//! The copy of one partition during one of its leader epochs. Rules: I-3, I-4.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_client::partitions::Route;
use strandline_hosting::{Appender, Leader, Partition, Reader};
use strandline_metadata::TopicImport;
use strandline_records::Batch;
use strandline_tiering::Cutoff;
use strandline_types::{LeaderEpoch, Offset};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::backend::Node;
use crate::copy::batches;
use crate::copy::rules::{self, Fault, Horizon};
use crate::source::connections::check;

/// How long a disk or the bucket may delay the other partitions of a fetch.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// A gap at the source's end counts after this many responses without any records.
const EMPTY_RESPONSES: u32 = 4;

pub(super) struct PartitionCopy {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) start: Offset,
    pub(super) state: Mutex<State>,
}

pub(super) struct State {
    /// `None` until the next metadata from the source.
    pub(super) route: Option<Route>,
    /// Whether the source's metadata has a newer leader epoch than the route.
    pub(super) has_old_route: bool,
    pub(super) stage: Stage,
    pub(super) fault: Option<Fault>,
    /// Whether a fetch has it. Only that fetch may then change the route and the stage.
    pub(super) is_busy: bool,
    pub(super) source_end: Offset,
    /// The followers must have this offset before the next fetch, so that they stay in sync.
    pub(super) must_commit: Offset,
    horizon: Horizon,
    empty_responses: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Bounds,
    LastBatch,
    Verified,
}

impl State {
    pub(super) fn fail(&mut self, fault: Fault) {
        (self.route, self.stage, self.empty_responses) = (None, Stage::Bounds, 0);
        self.has_old_route = false;
        if !self.has_stopped() {
            self.fault = Some(fault);
        }
    }

    /// Returns `true` if the source has repeatedly had no records below this end.
    fn note_response(&mut self, end: Offset, is_idle: bool) -> bool {
        self.empty_responses = if is_idle && self.source_end == end {
            self.empty_responses.saturating_add(1)
        } else {
            0
        };
        (self.source_end, self.fault) = (end, None);
        self.empty_responses >= EMPTY_RESPONSES
    }

    pub(super) fn has_stopped(&self) -> bool {
        matches!(self.fault, Some(Fault::Stop(_)))
    }
}

impl PartitionCopy {
    pub(super) fn new(partition: Arc<Partition>, epoch: LeaderEpoch, import: &TopicImport) -> Self {
        let state = State {
            route: None,
            has_old_route: false,
            stage: Stage::Bounds,
            fault: None,
            is_busy: false,
            source_end: 0,
            must_commit: 0,
            horizon: Horizon::new(import.since_ms),
            empty_responses: 0,
        };
        Self {
            start: import.start(partition.id.partition),
            partition,
            epoch,
            state: Mutex::new(state),
        }
    }

    /// Returns the first offset that the copy lacks.
    pub(super) fn next(&self) -> Offset {
        self.partition.log.log_end_offset().max(self.start)
    }

    /// Returns `None` once the topic is cancelled, promoted or deleted.
    pub(super) fn import(&self, node: &Node) -> Option<Arc<TopicImport>> {
        let image = node.metadata.image();
        image
            .topics()
            .by_id(self.partition.log.topic_id())?
            .import()
            .filter(|it| !it.is_cancelled)
            .cloned()
    }

    /// Says why this cluster cannot take records now.
    pub(super) fn obstacle(&self) -> Option<&'static str> {
        if !self.partition.has_enough_in_sync() {
            Some("too few replicas are in sync here")
        } else if self.partition.log.is_disk_full() || self.partition.log.is_offline() {
            Some("its disk here is full or offline")
        } else {
            Appender::of(&self.partition)
                .is_refusing()
                .then_some("uploads to the bucket fail, and the disk is above its watermark")
        }
    }

    pub(super) fn take_bounds(&self, source: Range<Offset>) -> Result<(), Fault> {
        let (next, mut state) = (self.next(), self.state.lock());
        rules::check_bounds(next, &source)?;
        let has_overlap = next
            > source
                .start
                .max(self.start)
                .max(self.partition.log.log_start_offset());
        (state.source_end, state.stage) = (
            source.end,
            if has_overlap {
                Stage::LastBatch
            } else {
                Stage::Verified
            },
        );
        Ok(())
    }

    /// `is_idle` says that the whole response has no records, although no limit or quota applied.
    pub(super) async fn take(
        &self,
        node: &Node,
        data: PartitionData,
        is_idle: bool,
    ) -> Result<(), Fault> {
        check(data.error_code, "READ")?;
        if data.preferred_read_replica.0 >= 0 {
            return Err(
                "the source's replica selector sends consumers without a rack to a follower"
                    .to_owned()
                    .into(),
            );
        }
        let Some(import) = self.import(node) else {
            return Ok(());
        };
        let is_compacted = import
            .settings
            .get("cleanup.policy")
            .is_some_and(|it| it.contains("compact"));
        let mut fetched = batches::parse(data.records.unwrap_or_default())?;
        let (end, next, now_ms) = (
            self.partition.log.log_end_offset(),
            self.next(),
            node.host.clock.now_ms(),
        );
        let is_exhausted = self
            .state
            .lock()
            .note_response(data.high_watermark, is_idle)
            && is_compacted;
        if self.state.lock().stage == Stage::LastBatch {
            if fetched.is_empty() && !is_exhausted {
                return Ok(());
            }
            self.compare(node, fetched.first(), is_compacted).await?;
            fetched.retain(|it| it.header().last_offset() >= next);
        }
        let reach = if is_exhausted {
            data.high_watermark
        } else {
            self.start
        };
        // A fetch that is too small for the first batch does not say where that batch begins.
        let reach = if fetched.is_empty() && data.high_watermark > reach {
            0
        } else {
            reach
        };
        let all = batches::continuing(end, fetched, reach)?;
        if next == self.start {
            self.state.lock().horizon = Horizon::new(now_ms);
        } else if is_compacted && batches::has_gap(next, &all) {
            let limit_ms = import
                .settings
                .get("delete.retention.ms")
                .and_then(|it| it.parse().ok());
            self.state
                .lock()
                .horizon
                .check_gap(limit_ms.unwrap_or(0), now_ms)?;
        }
        self.append(node, all, end).await?;
        let mut state = self.state.lock();
        state
            .horizon
            .advance(self.next(), data.high_watermark, now_ms);
        (state.must_commit, state.stage) = (end, Stage::Verified);
        // If the source has records there after all, the comparison finds them.
        if reach > next {
            (state.stage, state.empty_responses) = (Stage::Bounds, 0);
        }
        Ok(())
    }

    /// Removes the offsets below the source's start, once all replicas have passed it.
    pub(super) async fn trim(&self, node: &Node) -> Result<(), Fault> {
        let (partition, start) = (Arc::clone(&self.partition), self.start);
        if partition.log.stored_start_offset() < start && partition.log.high_watermark() >= start {
            let job = node
                .host
                .io
                .run(move || Leader::of(&partition).delete_records(start));
            within(node, "the disk", job)
                .await?
                .map_err(|it| it.to_string())?
                .map_err(|it| it.to_string())?;
        }
        Ok(())
    }

    async fn compare(
        &self,
        node: &Node,
        theirs: Option<&Batch>,
        is_compacted: bool,
    ) -> Result<(), Fault> {
        let Some(ours) = within(
            node,
            "the read of the copy's last batch",
            self.last_batch(node),
        )
        .await??
        else {
            return Ok(());
        };
        let (written_ms, theirs) = (ours.header().max_timestamp, theirs.cloned());
        let is_cold = self.next() <= self.partition.log.local_log_start_offset();
        tokio::task::spawn_blocking(move || {
            if is_cold
                && theirs
                    .as_ref()
                    .is_some_and(|it| rules::is_rewritten(&ours, it))
            {
                return Ok(());
            }
            rules::check_same(&ours, theirs.as_ref(), is_compacted)
        })
        .await
        .map_err(|it| it.to_string())??;
        if written_ms <= node.host.clock.now_ms() {
            let horizon = &mut self.state.lock().horizon;
            horizon.since_ms = horizon.since_ms.max(written_ms);
        }
        Ok(())
    }

    async fn last_batch(&self, node: &Node) -> Result<Option<Batch>, Fault> {
        let (log, end) = (Arc::clone(&self.partition.log), self.next());
        let failed =
            |why: &dyn std::fmt::Display| format!("cannot read the copy's last batch: {why}");
        if end <= log.local_log_start_offset() {
            let read = Reader::of(&self.partition)
                .read_remote(end - 1, 1, end, true, &Cutoff::default())
                .await;
            let read = read
                .map_err(|it| failed(&it))?
                .ok_or_else(|| failed(&"the bucket is busy"))?;
            return Ok(batches::parse(read.take().parts.concat().into())?.pop());
        }
        if log.written_end_offset() < end {
            return Err(failed(&"it is not written yet").into());
        }
        let read = node
            .host
            .io
            .run(move || log.read(end - 1, 1, end, true)?.batches())
            .await;
        Ok(read
            .map_err(|it| failed(&it))?
            .map_err(|it| failed(&it))?
            .pop())
    }

    async fn append(&self, node: &Node, all: Vec<Batch>, end: Offset) -> Result<(), String> {
        let (appender, bytes) = (
            Appender::of(&self.partition),
            all.iter().map(Batch::size_in_bytes).sum(),
        );
        if bytes == 0 {
            return Ok(());
        }
        if appender.may_be_throttled() {
            let passed = appender
                .wait_for_uploads(bytes, false, node.host.clock.after(3 * MAX_WAIT))
                .await;
            passed.map_err(|_| "a disk here is near its watermark, and waits for uploads")?;
        }
        within(node, "the disk", appender.wait_for_room()).await?;
        self.import(node).ok_or("the import has ended")?;
        appender
            .append_imported(all, end, self.epoch)
            .map_err(|it| it.to_string())
    }
}

async fn within<T>(node: &Node, what: &str, work: impl Future<Output = T>) -> Result<T, String> {
    node.host
        .clock
        .timeout(MAX_WAIT, work)
        .await
        .map_err(|_| format!("{what} takes too long here"))
}
