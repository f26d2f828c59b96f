//! One step of a partition's index: it hashes the new records, and writes at most one run.
//! Rules: SE-20 … SE-22, SE-24, SE-25.
//!
//! **Crash safety**: a run counts once the manifest lists it, and the sweep removes any other. **Cancellation**:
//! the next job hashes the same records again.

use std::ops::Range;
use std::slice;
use std::sync::Arc;

use strandline_schemas::{Registry, Resolved};
use strandline_search::Indexer;
use strandline_tiering::{RecordsVersion, RemotePartition, RunBuilder, RunFields, RunLimits};
use strandline_types::Offset;

use super::hashing::{Goal, Hasher, IndexError, complete_start};
use super::plan::{Extents, MIN_RUN_BYTES, Memory, RUN_BYTES, Waiting};
use super::ranges::{self, Ranges};
use super::state::{Recent, TermIndex, limits_of};
use crate::host::Host;
use crate::led_partition::LedPartition;
use crate::partition::Partition;
use crate::partition::index_resources::IndexResources;

/// A light job hashes at most this many bytes of batches.
const LIGHT_BYTES: u64 = 8 << 20;
/// A partition that got fewer bytes than a search reads for one candidate pauses for [`QUIET_PAUSE_MS`].
const QUIET_BYTES: u64 = 256 << 10;
const QUIET_PAUSE_MS: i64 = 3000;
/// The limit of a job's new hashes, if the broker has the memory.
const MAX_BUILDER_BYTES: u64 = 32 << 20;
/// After this many unreadable ranges, each further one takes the rest of its run with it. That limits the runs.
const MAX_EXACT_UNREADABLE: usize = 8;

/// The index of a partition whose chain is open.
pub(super) struct OpenIndex {
    pub(super) partition: Arc<Partition>,
    pub(super) led: LedPartition,
    pub(super) remote: Arc<RemotePartition>,
    pub(super) term: Arc<TermIndex>,
    pub(super) fields: RunFields,
    pub(super) memory: Memory,
}

/// The work that an index lacks.
#[derive(Debug)]
pub(super) struct Backlog {
    /// Whether new records should be hashed now.
    pub(super) has_new_records: bool,
    /// Whether they are many.
    pub(super) is_lagging: bool,
    /// The part of the recent hashes that should become a run now.
    pub(super) due_run: Option<Range<Offset>>,
    /// The newest tiered offsets below the recent hashes that lack a run.
    pub(super) history: Option<Range<Offset>>,
    /// Whether compaction may have made a run too large for its records.
    pub(super) must_prune: bool,
    /// The offsets that nothing covers.
    pub(super) lag_offsets: i64,
}

impl Backlog {
    pub(super) fn needs_bucket(&self) -> bool {
        self.due_run.is_some() || self.history.is_some() || self.must_prune
    }
}

impl OpenIndex {
    /// Returns `None` if a job must first start the recent hashes.
    pub(super) fn backlog(&self) -> Option<Backlog> {
        let clock = &self.partition.clock;
        let now_ms = clock.monotonic_ms();
        let high_watermark = self.partition.log.high_watermark();
        let view = self.remote.view();
        let missing = self.remote.runs().missing(&self.fields);
        let limits = self.limits();
        let state = self.term.lock();
        let hashes = state.valid(&self.remote, &self.fields)?.hashes();
        let recent = hashes.offsets();
        let has_room = self.memory.room_bytes(hashes.memory_bytes() as u64) > 0;
        let history = ranges::subtract(
            missing.clone(),
            slice::from_ref(&(recent.start..Offset::MAX)),
        );
        let waiting = ranges::subtract(missing, &history).pop();
        let due_run = waiting.filter(|offsets| {
            let extents = Extents::of(view.manifest(), offsets);
            let waiting = Waiting {
                bytes: extents.bytes(),
                age_ms: extents
                    .oldest_ms()
                    .map_or(0, |ms| clock.now_ms().saturating_sub(ms)),
                since_run_ms: state.last_run_ms.map(|ms| now_ms - ms),
                is_full: !has_room || hashes.is_full(&limits, clock.now_ms()),
            };
            waiting.is_due()
        });
        let has_new_records =
            recent.end < high_watermark && has_room && now_ms >= state.next_hashing_ms;
        Some(Backlog {
            has_new_records,
            is_lagging: has_new_records && state.is_lagging,
            due_run,
            lag_offsets: ranges::count(&history) + (high_watermark - recent.end).max(0),
            history: ranges::subtract(history, state.unreadable_at(now_ms)).pop(),
            must_prune: view.manifest().cleaned_end() != state.pruned_end,
        })
    }

    fn limits(&self) -> RunLimits {
        limits_of(&self.partition.config())
    }
}

/// A running job.
pub(super) struct IndexJob<'a> {
    index: &'a OpenIndex,
    hasher: Hasher<'a>,
    version: RecordsVersion,
}

impl<'a> IndexJob<'a> {
    /// Starts the recent hashes if there are no valid ones.
    pub(super) fn new(
        index: &'a OpenIndex,
        host: &'a Host,
        resources: &'a IndexResources,
        indexer: &'a Indexer,
        registry: Option<Arc<Registry>>,
    ) -> Self {
        let OpenIndex { remote, fields, .. } = index;
        let start = start_of_recent(index);
        let mut state = index.term.lock();
        let valid = state.valid(remote, fields);
        let known_version = valid.map(|recent| recent.origin().version);
        let version = known_version.unwrap_or_else(|| {
            let hashes = RunBuilder::new(fields.clone(), start);
            let recent = Recent::new(hashes, remote, &resources.metrics.memory_bytes);
            state.unreadable = None;
            state.recent.insert(recent).origin().version
        });
        let hasher = Hasher {
            partition: &index.partition,
            remote,
            io: &host.io,
            resources,
            indexer,
            registry,
            schemas: Resolved::default(),
        };
        Self {
            index,
            hasher,
            version,
        }
    }

    /// Only a heavy job writes to the bucket.
    pub(super) async fn run(mut self, is_heavy: bool) -> Result<(), IndexError> {
        self.drop_covered_hashes()?;
        self.hash_new_records(if is_heavy { RUN_BYTES } else { LIGHT_BYTES })
            .await?;
        let index = self.index;
        let Some(backlog) = index
            .backlog()
            .filter(|backlog| is_heavy && backlog.needs_bucket())
        else {
            return Ok(());
        };
        let cleaned_end = index.remote.view().manifest().cleaned_end();
        index.led.check_chain(&index.remote).await?;
        let runs = index.remote.runs().list();
        // Pruning goes by an estimate of sizes, so it could drop a run right after each rebuild.
        if backlog.must_prune || runs.iter().any(|run| run.is_damaged) {
            prune(
                &index.partition,
                &index.led,
                &index.remote,
                Some(&index.fields),
            )
            .await?;
            index.term.lock().pruned_end = cleaned_end;
        }
        match (backlog.due_run, backlog.history) {
            (Some(offsets), _) => self.write_recent(offsets).await,
            (None, Some(offsets)) => self.write_history(offsets).await,
            (None, None) => Ok(()),
        }
    }

    /// Frees the hashes of the records that have expired or have a run, once they are the majority.
    fn drop_covered_hashes(&self) -> Result<(), IndexError> {
        let index = self.index;
        let wanted_start = first_without_run(index).unwrap_or_else(|| untiered_start(index));
        let recent = self.with_recent(|recent| recent.hashes().offsets())?;
        match wanted_start > recent.start.midpoint(recent.end) {
            true => self.start_recent_at(wanted_start),
            false => Ok(()),
        }
    }

    async fn hash_new_records(&mut self, max_bytes: u64) -> Result<(), IndexError> {
        let index = self.index;
        let start = self.with_recent(|recent| recent.hashes().offsets().end)?;
        let own_bytes = self.with_recent(|recent| recent.hashes().memory_bytes())?;
        let room_bytes = index
            .memory
            .room_bytes(own_bytes as u64)
            .min(self.max_builder_bytes());
        let is_enough = |hashes: &RunBuilder| {
            room_bytes == 0 || hashes.log_bytes() >= max_bytes || hashes.entries() * 8 > room_bytes
        };
        let goal = Goal {
            end_offset: index.partition.log.high_watermark(),
            is_enough: &is_enough,
        };
        let mut hashes = RunBuilder::new(index.fields.clone(), start);
        let result = self.hasher.extend(&mut hashes, &goal).await;
        let end = hashes.offsets().end;
        let is_lagging = end < goal.end_offset;
        let is_quiet = !is_lagging && (1..QUIET_BYTES).contains(&hashes.log_bytes());
        self.with_recent(|recent| recent.append(hashes))?;
        let now_ms = index.partition.clock.monotonic_ms();
        {
            let mut state = index.term.lock();
            state.is_lagging = is_lagging;
            state.next_hashing_ms = now_ms + if is_quiet { QUIET_PAUSE_MS } else { 0 };
        }
        match result {
            // The recent hashes have no gaps, so the earlier ones become history.
            Err(IndexError::Unreadable { end_offset, why }) => {
                self.skip(end..end_offset, why);
                self.start_recent_at(end_offset)
            }
            result => result,
        }
    }

    /// If the recent hashes are far from the end of `offsets`, they skip there, and the rest becomes history.
    async fn write_recent(&self, offsets: Range<Offset>) -> Result<(), IndexError> {
        let index = self.index;
        let hashes = self.with_recent(|recent| Arc::clone(recent.hashes()))?;
        let hashed = offsets.start..offsets.end.min(hashes.offsets().end);
        if hashed.is_empty() {
            return self.start_recent_at(offsets.end);
        }
        let part = hashes.part(hashed.clone());
        drop(hashes);
        self.publish(part).await?;
        index.term.lock().last_run_ms = Some(index.partition.clock.monotonic_ms());
        let rest = Extents::of(index.remote.view().manifest(), &(hashed.end..offsets.end));
        self.start_recent_at(match rest.bytes() >= RUN_BYTES {
            true => offsets.end,
            false => hashed.end,
        })
    }

    async fn write_history(&mut self, missing: Range<Offset>) -> Result<(), IndexError> {
        let index = self.index;
        let extents = Extents::of(index.remote.view().manifest(), &missing);
        let start = extents.start_of_newest_run().unwrap_or(missing.start);
        let limits = index.limits();
        let now_ms = index.partition.clock.now_ms();
        let max_bytes = self.max_builder_bytes();
        let is_enough = |hashes: &RunBuilder| {
            hashes.entries() * 8 >= max_bytes
                || hashes.log_bytes() >= MIN_RUN_BYTES && hashes.is_full(&limits, now_ms)
        };
        let goal = Goal {
            end_offset: missing.end,
            is_enough: &is_enough,
        };
        let mut hashes = RunBuilder::new(index.fields.clone(), start);
        match self.hasher.extend(&mut hashes, &goal).await {
            Err(IndexError::Unreadable { end_offset, why }) => {
                let now_ms = index.partition.clock.monotonic_ms();
                let is_exact = index.term.lock().unreadable_at(now_ms).len() < MAX_EXACT_UNREADABLE;
                let end = if is_exact { end_offset } else { missing.end };
                self.skip(hashes.offsets().end..end, why);
            }
            result => result?,
        }
        match hashes.offsets().is_empty() {
            true => Ok(()),
            false => self.publish(hashes).await,
        }
    }

    async fn publish(&self, hashes: RunBuilder) -> Result<(), IndexError> {
        let index = self.index;
        let epoch = index.led.current_epoch().ok_or(IndexError::Changed)?;
        let now_ms = index.partition.clock.now_ms();
        let runs = index.remote.runs();
        runs.publish(hashes, self.version, index.limits(), epoch, now_ms)
            .await?;
        self.hasher.resources.metrics.written_runs.inc();
        Ok(())
    }

    fn skip(&self, offsets: Range<Offset>, why: String) {
        let partition = &self.index.partition;
        let now_ms = partition.clock.monotonic_ms();
        let mut state = self.index.term.lock();
        if state.unreadable_at(now_ms).is_empty() {
            tracing::warn!(partition = %partition.id, ?offsets, why, "the index leaves out records that it cannot read: searches scan them");
        }
        state.add_unreadable(offsets, why, now_ms);
    }

    fn start_recent_at(&self, start: Offset) -> Result<(), IndexError> {
        let hashes = self.with_recent(|recent| Arc::clone(recent.hashes()))?;
        let rest = match start..hashes.offsets().end {
            kept if kept.is_empty() => RunBuilder::new(self.index.fields.clone(), start),
            kept => hashes.part(kept),
        };
        self.with_recent(|recent| recent.replace(rest))
    }

    /// Only this job changes the recent hashes, so they are those of `self.version`.
    fn with_recent<T>(&self, work: impl FnOnce(&mut Recent) -> T) -> Result<T, IndexError> {
        let mut state = self.index.term.lock();
        state.recent.as_mut().map(work).ok_or(IndexError::Changed)
    }

    fn max_builder_bytes(&self) -> u64 {
        MAX_BUILDER_BYTES.min(self.index.memory.limit_bytes / 4)
    }
}

/// Drops the useless runs, which are all without `wanted`.
pub(super) async fn prune(
    partition: &Partition,
    led: &LedPartition,
    remote: &RemotePartition,
    wanted: Option<&RunFields>,
) -> Result<(), IndexError> {
    let epoch = led.current_epoch().ok_or(IndexError::Changed)?;
    Ok(remote
        .runs()
        .prune(wanted, epoch, partition.clock.now_ms())
        .await?)
}

/// A new leader continues the last one's wait for a run, if its disk has those records. Any other tiered
/// records are history, and get runs at once.
fn start_of_recent(index: &OpenIndex) -> Offset {
    let end = untiered_start(index);
    let runs = index.remote.runs().list();
    let has_runs = runs.iter().any(|run| run.fields == index.fields);
    let waiting_start = first_without_run(index).filter(|start| {
        let extents = Extents::of(index.remote.view().manifest(), &(*start..end));
        has_runs
            && *start >= complete_start(&index.partition, &index.remote)
            && extents.bytes() < RUN_BYTES
    });
    waiting_start.unwrap_or(end)
}

/// Returns the start of the tiered records after the newest run, if there are any.
fn first_without_run(index: &OpenIndex) -> Option<Offset> {
    let tiered_end = index.remote.view().end_offset()?;
    let missing: Ranges = index.remote.runs().missing(&index.fields);
    let last = missing.last().filter(|last| last.end >= tiered_end)?;
    Some(last.start)
}

fn untiered_start(index: &OpenIndex) -> Offset {
    let log = &index.partition.log;
    let local_start = log
        .local_log_start_offset()
        .max(log.start().stored_offset());
    local_start.max(index.remote.view().end_offset().unwrap_or(0))
}
