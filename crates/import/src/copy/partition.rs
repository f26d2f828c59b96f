//! The copy of one partition during one of its leader epochs. Rules: I-3, I-4.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_client::partitions::Route;
use strandline_hosting::{Appender, Leader, Partition};
use strandline_metadata::{ChangeImport, TopicImport};
use strandline_records::Batch;
use strandline_types::{LeaderEpoch, Offset, TopicId};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::backend::Node;
use crate::copy::expiry::{Expiry, Limits};
use crate::copy::producer_ids::ProducerIds;
use crate::copy::recheck::Recheck;
use crate::copy::rules::{self, Check, Fault, Horizon, SENT_TO_FOLLOWER, Stall};
use crate::copy::{batches, own_log};
use crate::source::connections::check;

/// How long a disk or the bucket may delay the other partitions of a fetch.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// How long the end of a source without KIP-207 may be too low after a leader change.
const UNSTEADY_MS: i64 = 30_000;
/// A new term reports no earlier lag for this long, unless it meets a fault.
const FIRST_CONTACT_MS: i64 = 5000;

pub(super) struct PartitionCopy {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    /// See [`TopicImport::start`].
    start: AtomicI64,
    began_ms: i64,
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
    /// For the tombstones.
    horizon: Horizon,
    /// The source's time for tombstones, if it was below that in the metadata. It applies until the copy has caught up.
    lowered_tombstone_ms: Option<i64>,
    /// For the metric. A term begins with the time of the newest record.
    caught_up: Horizon,
    /// Whether it is fetched apart from the others, until it has caught up.
    pub(super) is_slow: bool,
    pub(super) stall: Stall,
    pub(super) expiry: Expiry,
    pub(super) check: Check,
    pub(super) recheck: Recheck,
    /// The comparison has passed up to here.
    pub(super) compared_end: Offset,
    /// Since when the source's end is below the copy's, on the monotonic clock.
    short_since_ms: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Bounds,
    LastBatch,
    Verified,
}

impl State {
    pub(super) fn fail(&mut self, fault: Fault) {
        self.route = None;
        self.stage = Stage::Bounds;
        self.stall.end();
        self.has_old_route = false;
        if !self.has_stopped() {
            self.fault = Some(fault);
        }
    }

    fn advance(&mut self, reached: Offset, now_ms: i64) {
        self.horizon.advance(reached, self.source_end, now_ms);
        self.caught_up.advance(reached, self.source_end, now_ms);
        if reached >= self.source_end {
            self.is_slow = false;
            self.lowered_tombstone_ms = None;
            self.recheck.outage_end = None;
        }
    }

    pub(super) fn has_stopped(&self) -> bool {
        matches!(self.fault, Some(Fault::Stop(_)))
    }
}

impl PartitionCopy {
    pub(super) fn new(
        partition: Arc<Partition>,
        epoch: LeaderEpoch,
        import: &TopicImport,
        now_ms: i64,
    ) -> Self {
        let segments = partition.log.segments().statuses();
        let newest = segments
            .iter()
            .rfind(|segment| segment.bytes > 0)
            .map(|segment| segment.largest_timestamp);
        let mut recheck = Recheck::default();
        // The previous leader may have ended before it noticed a missed marker.
        if is_compacted(import) && !partition.log.producers().imported_transactions().is_empty() {
            recheck.raise(0);
        }
        if let Some(end) = import.doubted.get(&partition.id.partition) {
            recheck.raise(*end);
        }
        let state = State {
            route: None,
            has_old_route: false,
            stage: Stage::Bounds,
            fault: None,
            is_busy: false,
            source_end: 0,
            must_commit: 0,
            horizon: Horizon::new(import.since_ms),
            caught_up: Horizon::new(newest.unwrap_or(0).max(import.since_ms).min(now_ms)),
            lowered_tombstone_ms: None,
            is_slow: false,
            compared_end: 0,
            stall: Stall::default(),
            expiry: Expiry::default(),
            check: Check::default(),
            recheck,
            short_since_ms: None,
        };
        Self {
            start: import.start(partition.id.partition).into(),
            began_ms: now_ms,
            partition,
            epoch,
            state: Mutex::new(state),
        }
    }

    /// Returns the first offset that the copy lacks.
    pub(super) fn next(&self) -> Offset {
        self.partition.log.log_end_offset().max(self.start())
    }

    fn start(&self) -> Offset {
        self.start.load(Ordering::Acquire)
    }

    pub(super) fn raise_start(&self, start: Offset) {
        self.start.fetch_max(start, Ordering::AcqRel);
    }

    pub(super) fn note(&self, result: Result<(), Fault>) {
        if let Err(fault) = result {
            self.state.lock().fail(fault);
        }
    }

    /// Returns `true` if the source compacts the topic.
    pub(super) fn is_compacted(&self, node: &Node) -> bool {
        self.import(node)
            .is_some_and(|import| is_compacted(&import))
    }

    pub(super) fn limits(&self, node: &Node) -> Limits {
        let config = self.partition.config();
        let own = config.retention();
        let limit = |value: i64| (value >= 0 && config.cleanup_policy.delete).then_some(value);
        let source_bytes = self
            .import(node)
            .and_then(|import| import.settings.get("retention.bytes")?.parse().ok());
        Limits {
            ms: limit(own.ms),
            bytes: limit(own.bytes),
            source_bytes: source_bytes.and_then(limit),
        }
    }

    /// Takes the copy's last batch as a sample for the expiry, unless this term has copied records.
    pub(super) async fn load_sample(&self, node: &Node) -> Result<(), String> {
        let log = &self.partition.log;
        let end = self.partition.log.log_end_offset();
        if self.state.lock().expiry.has_sample() || end <= self.start().max(log.log_start_offset())
        {
            return Ok(());
        }
        let read = own_log::last_batch(node, &self.partition, end);
        let batch = within(node, "the read of the copy's last batch", read).await??;
        let batch = batch.ok_or("the copy's last batch is unreadable")?;
        let header = batch.header();
        let mut state = self.state.lock();
        let offsets = i64::from(header.last_offset_delta) + 1;
        state
            .expiry
            .note_copied(batch.size_in_bytes(), offsets, header.max_timestamp);
        Ok(())
    }

    /// Returns when the copy last had all records of the source, or an earlier time.
    pub(super) fn caught_up_ms(&self, now_ms: i64) -> i64 {
        let state = self.state.lock();
        let is_unknown = state.fault.is_none() && state.stage != Stage::Verified;
        match is_unknown && now_ms - self.began_ms < FIRST_CONTACT_MS {
            true => self.began_ms,
            false => state.caught_up.since_ms,
        }
    }

    /// Returns `None` once the topic is cancelled, promoted or deleted.
    pub(super) fn import(&self, node: &Node) -> Option<Arc<TopicImport>> {
        let image = node.metadata.image();
        image
            .topics()
            .by_id(self.partition.log.topic_id())?
            .import()
            .filter(|import| !import.is_cancelled)
            .cloned()
    }

    /// Returns the topic's id at the source, or zero if that is unknown.
    pub(super) fn source_id(&self, node: &Node) -> TopicId {
        let import = self.import(node);
        import.map_or(TopicId::ZERO, |import| import.source_id)
    }

    /// Says why this cluster cannot take records now.
    pub(super) fn obstacle(&self) -> Option<&'static str> {
        if !self.partition.has_enough_in_sync() {
            Some("too few replicas are in sync here")
        } else if self.partition.log.disk().is_full() || self.partition.log.is_offline() {
            Some("its disk here is full or offline")
        } else {
            Appender::of(&self.partition)
                .is_refusing()
                .then_some("uploads to the bucket fail, and the disk is above its watermark")
        }
    }

    /// `is_steady` says that the source's end never goes back unless it has lost records.
    pub(super) fn take_bounds(
        &self,
        source: Range<Offset>,
        is_steady: bool,
        now_ms: i64,
    ) -> Result<(), Fault> {
        let next = self.next();
        let mut state = self.state.lock();
        state.short_since_ms = (source.end < next).then(|| state.short_since_ms.unwrap_or(now_ms));
        if state
            .short_since_ms
            .is_some_and(|since_ms| !is_steady && now_ms - since_ms < UNSTEADY_MS)
        {
            return Err("the source's leader has not reached the copy's end yet"
                .to_owned()
                .into());
        }
        rules::check_bounds(next, &source)?;
        let has_overlap = next
            > source
                .start
                .max(self.start())
                .max(self.partition.log.log_start_offset());
        state.recheck.outage_end = has_overlap.then_some(next);
        // The source may have lost the records up to the goal.
        state.recheck.goal.take_if(|goal| goal.1 > source.end);
        state.stage = if has_overlap {
            Stage::LastBatch
        } else {
            Stage::Verified
        };
        Ok(())
    }

    /// `is_gap` says that the source has proved to have no records up to its end (I-9).
    pub(super) async fn take(
        &self,
        node: &Node,
        data: PartitionData,
        is_gap: bool,
    ) -> Result<(), Fault> {
        self.state.lock().recheck.check()?;
        check(data.error_code, "READ")?;
        if data.preferred_read_replica.0 >= 0 {
            return Err(SENT_TO_FOLLOWER.to_owned().into());
        }
        let Some(import) = self.import(node) else {
            return Ok(());
        };
        let source_end = data.high_watermark;
        let now_ms = node.host.clock.now_ms();
        let mut fetched =
            batches::parse(data.records.unwrap_or_default(), ProducerIds::of(&import))?;
        let end = self.partition.log.log_end_offset();
        let next = self.next();
        let start = self.start();
        let is_silent = fetched.is_empty() && !is_gap;
        let stage = {
            let mut state = self.state.lock();
            state.source_end = source_end;
            state.fault = None;
            if !fetched.is_empty() || is_gap {
                state.stall.end();
            }
            state.stage
        };
        if stage == Stage::LastBatch && is_silent {
            return Ok(());
        }
        self.remove_copied(node, &mut fetched, stage, end).await?;
        let reach = match (is_gap, is_silent && source_end > start) {
            (true, _) => source_end,
            // A fetch that is too small for the first batch does not say where that batch begins.
            (_, true) => 0,
            _ => start,
        };
        let bytes = fetched.iter().map(Batch::size_in_bytes).sum();
        let newest_ms = fetched
            .iter()
            .map(|batch| batch.header().max_timestamp)
            .max();
        if end < start && reach > 0 {
            let open = self.partition.log.producers().imported_transactions();
            fetched.splice(0..0, batches::aborts(&open, end..start, &fetched, now_ms)?);
        }
        let all = batches::continuing(end, fetched, reach)?;
        if next == start {
            self.state.lock().horizon = Horizon::new(now_ms);
        } else if batches::has_gap(next, &all) {
            Box::pin(self.check_tombstones(node, &import, now_ms)).await?;
        }
        self.append(node, all, end).await?;
        let reached = self.next();
        let mut state = self.state.lock();
        state.advance(reached, now_ms);
        state
            .expiry
            .note_copied(bytes, reached - next, newest_ms.unwrap_or(0));
        // If the source has records in the gap after all, the comparison finds them.
        state.must_commit = end;
        state.stage = if reach > next {
            Stage::Bounds
        } else {
            Stage::Verified
        };
        Ok(())
    }

    /// Compares the fetched records that the copy already has, and removes them. The log ends at `end`.
    async fn remove_copied(
        &self,
        node: &Node,
        fetched: &mut Vec<Batch>,
        stage: Stage,
        end: Offset,
    ) -> Result<(), Fault> {
        let has_records = end > self.start().max(self.partition.log.log_start_offset());
        let is_joined = fetched
            .first()
            .is_some_and(|batch| batches::spans(batch, end));
        if stage == Stage::LastBatch || has_records && is_joined {
            self.compare(node, fetched.first(), self.is_compacted(node))
                .await?;
            fetched.retain(|batch| batch.header().last_offset() >= end);
        }
        if let Some(first) = fetched.first_mut().filter(|_| is_joined) {
            let joined = first.clone();
            let rest = strandline_env::spawn_blocking(move || batches::rest(joined, end));
            *first = rest.await.map_err(|error| error.to_string())??;
        }
        Ok(())
    }

    /// Notes how long the source keeps tombstones now.
    pub(super) fn note_tombstone_ms(&self, node: &Node, limit_ms: i64) {
        if self
            .import(node)
            .is_some_and(|import| limit_ms < tombstone_ms(&import))
        {
            self.state.lock().lowered_tombstone_ms = Some(limit_ms);
        }
    }

    /// Fails if a gap may have had tombstones that the copy needs (I-4).
    async fn check_tombstones(
        &self,
        node: &Node,
        import: &TopicImport,
        now_ms: i64,
    ) -> Result<(), Fault> {
        let (compacts, recheck_end) = {
            let state = self.state.lock();
            let limit_ms = tombstone_ms(import).min(state.lowered_tombstone_ms.unwrap_or(i64::MAX));
            state.horizon.check_gap(limit_ms, now_ms)?;
            let compacts = is_compacted(import) || state.lowered_tombstone_ms.is_some();
            (compacts, state.recheck.outage_end)
        };
        // This precedes the append, after which no later leader meets the gap.
        if let Some(end) = recheck_end.filter(|_| compacts) {
            let (id, index) = self.partition.identity();
            let change = ChangeImport::Doubt(id, index, end);
            let stored = within(node, "the controller", node.metadata.change_import(change));
            stored.await?.map_err(|error| error.to_string())?;
        }
        if compacts {
            self.state.lock().recheck.note_gap();
        }
        Ok(())
    }

    /// Removes the offsets below the source's start, once all replicas have passed it.
    pub(super) async fn trim(&self, node: &Node) -> Result<(), Fault> {
        let partition = Arc::clone(&self.partition);
        let start = self.start();
        if partition.log.start().stored_offset() < start && partition.log.high_watermark() >= start
        {
            let job = node
                .host
                .io
                .run(move || Leader::of(&partition).delete_records(start));
            within(node, "the disk", job)
                .await?
                .map_err(|error| error.to_string())?
                .map_err(|error| error.to_string())?;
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
            own_log::last_batch(node, &self.partition, self.next()),
        )
        .await??
        else {
            return Ok(());
        };
        let written_ms = ours.header().max_timestamp;
        let theirs = theirs.cloned();
        let is_cold = self.next() <= self.partition.log.local_log_start_offset();
        strandline_env::spawn_blocking(move || {
            if is_cold
                && theirs
                    .as_ref()
                    .is_some_and(|theirs| rules::is_rewritten(&ours, theirs))
            {
                return Ok(());
            }
            rules::check_same(&ours, theirs.as_ref(), is_compacted)
        })
        .await
        .map_err(|error| error.to_string())??;
        let mut state = self.state.lock();
        state.expiry.note_copied(0, 0, written_ms);
        if written_ms <= node.host.clock.now_ms() {
            state.horizon.since_ms = state.horizon.since_ms.max(written_ms);
        }
        Ok(())
    }

    async fn append(&self, node: &Node, all: Vec<Batch>, end: Offset) -> Result<(), String> {
        let appender = Appender::of(&self.partition);
        let bytes = all.iter().map(Batch::size_in_bytes).sum();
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
            .map_err(|error| error.to_string())
    }
}

fn is_compacted(import: &TopicImport) -> bool {
    let policy = import.settings.get("cleanup.policy");
    policy.is_some_and(|policy| policy.contains("compact"))
}

fn tombstone_ms(import: &TopicImport) -> i64 {
    rules::tombstone_ms(|name| import.settings.get(name).map(String::as_str))
}

async fn within<T>(node: &Node, what: &str, work: impl Future<Output = T>) -> Result<T, String> {
    node.host
        .clock
        .timeout(MAX_WAIT, work)
        .await
        .map_err(|_| format!("{what} takes too long here"))
}
