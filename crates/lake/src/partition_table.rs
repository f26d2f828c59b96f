//! Executes the steps of one partition's table.
//!
//! **Crash safety**: each step starts from the state in the manifest, and takes effect with one
//! commit. **Cancellation**: as after a crash, staged files may remain. The next step removes them.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use strandline_bucket::Bucket;
use strandline_env::Background;
use strandline_tiering::{RemotePartition, TableFile, TableState, TieringError, TopicLabel};
use strandline_types::Offset;

use crate::committed::{Committed, Transactions};
use crate::convert::{Conversion, Covered, Limits, Need};
use crate::error::LakeError;
use crate::file::Encoded;
use crate::merge::merge;
use crate::metrics::LakeMetrics;
use crate::plan::{PAUSED, Situation, Step};
use crate::schema::{Schema, store};

/// Every manifest lists the files, with about 50 bytes each.
const MAX_FILES: usize = 50_000;
const PARALLEL_PUTS: usize = 4;
/// After this many, merges leave a file out. The first may mean that another leader has merged it.
const MAX_BAD_READS: u32 = 2;

/// What all tables of a broker share.
#[derive(Debug, Clone)]
pub struct Lake {
    /// The bucket of the cold tier.
    pub bucket: Arc<Bucket>,
    /// Encodes and decodes the files.
    pub cpu: Background,
    /// The metrics.
    pub metrics: LakeMetrics,
}

impl Lake {
    async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, LakeError> {
        let done = self.cpu.run("encode a table", async move { work() }).await;
        Ok(done.ok_or(TieringError::Cancelled)?)
    }
}

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Progress {
    /// Whether there was nothing to do.
    pub is_idle: bool,
    /// Bytes of history that the step has converted.
    pub history_bytes: u64,
}

/// A leader's handle to the table of its partition. A partition must have only one per leader epoch.
#[derive(Debug)]
pub struct PartitionTable {
    lake: Lake,
    /// The newest known schema.
    schema: Option<Schema>,
    /// Whether all staged files are known to be committed.
    is_swept: bool,
    /// Whether the table was enabled before any record was tiered.
    has_no_history: bool,
    /// Cleared from a failed merge until all other work is done, so that it cannot stop the
    /// conversion.
    may_merge: bool,
    /// How often a merge has found each file missing or damaged since the last periodic sweep.
    bad_reads: HashMap<u64, u32>,
}

/// The arguments of one step.
struct Turn<'a> {
    remote: &'a RemotePartition,
    situation: &'a Situation,
    state: TableState,
    label: TopicLabel,
    now_ms: i64,
}

impl PartitionTable {
    /// Creates a handle without accessing the bucket.
    pub fn new(lake: Lake) -> Self {
        Self {
            lake,
            schema: None,
            is_swept: false,
            has_no_history: false,
            may_merge: true,
            bad_reads: HashMap::new(),
        }
    }

    /// Makes the next step look for staged files that a deposed leader has left.
    pub fn request_sweep(&mut self) {
        self.is_swept = false;
        self.bad_reads.clear();
    }

    /// Records that no record is tiered yet. If the table is enabled by now, it has no history.
    pub fn note_nothing_tiered(&mut self, is_converting: bool) {
        self.has_no_history = is_converting;
    }

    /// Does the most urgent piece of work. An idle step sends no request.
    pub async fn step(
        &mut self,
        remote: &RemotePartition,
        transactions: &impl Transactions,
        situation: &Situation,
        now_ms: i64,
    ) -> Result<Progress, LakeError> {
        if !self.is_swept && remote.has_table() {
            // The last step may have failed because a deposed leader has advanced the chain.
            remote.refresh().await?;
        }
        let Some(state) = remote.table()? else {
            return self.begin(remote, situation, now_ms).await;
        };
        let mut progress = Progress::default();
        if !self.is_swept && !state.is_publishing {
            let epoch = situation.epoch;
            remote.sweep_staged_files(&state, epoch, now_ms).await?;
            self.is_swept = true;
            return Ok(progress);
        }
        let may_merge = |file: &TableFile| {
            self.may_merge && self.bad_reads.get(&file.id) < Some(&MAX_BAD_READS)
        };
        let Some(step) = situation.next_step(&state, may_merge, now_ms) else {
            progress.is_idle = std::mem::replace(&mut self.may_merge, true);
            return Ok(progress);
        };
        let turn = Turn {
            remote,
            situation,
            state,
            label: TopicLabel::of(&remote.id().topic),
            now_ms,
        };
        // The flag stays cleared if the step fails or is cancelled.
        let was_swept = std::mem::take(&mut self.is_swept);
        progress.history_bytes = self.execute(&turn, step, transactions).await?;
        self.is_swept = was_swept;
        Ok(progress)
    }

    /// Commits the first state, once the partition has tiered records.
    async fn begin(
        &mut self,
        remote: &RemotePartition,
        situation: &Situation,
        now_ms: i64,
    ) -> Result<Progress, LakeError> {
        let is_converting = situation.settings.is_converting;
        let Some(end) = remote.view().end_offset().filter(|_| is_converting) else {
            self.note_nothing_tiered(is_converting);
            return Ok(Progress {
                is_idle: true,
                ..Progress::default()
            });
        };
        let mut state = TableState::default().successor();
        if !self.has_no_history {
            state.history_end = end;
        }
        state.mark_done(0..situation.log_start_offset);
        remote.commit_table(&state, situation.epoch, now_ms).await?;
        let (topic, partition) = (&remote.id().topic, remote.id().partition);
        let prefix = remote.table_keys().prefix();
        tracing::info!(
            topic,
            partition,
            prefix,
            "the partition has joined its table"
        );
        Ok(Progress::default())
    }

    /// Returns the bytes of history that the step has converted.
    async fn execute(
        &mut self,
        turn: &Turn<'_>,
        step: Step,
        transactions: &impl Transactions,
    ) -> Result<u64, LakeError> {
        let (remote, situation, state) = (turn.remote, turn.situation, &turn.state);
        let (epoch, now_ms) = (situation.epoch, turn.now_ms);
        match step {
            Step::Publish => remote.publish_table(state, epoch, now_ms).await?,
            Step::Expire => {
                let mut next = state.successor();
                next.retire(|file| situation.is_expired(file, now_ms));
                turn.commit(&next).await?;
            }
            Step::DeleteRetired => {
                let released = situation.released_version;
                let deleted = remote.delete_retired_files(state, released, epoch, now_ms);
                deleted.await?;
            }
            Step::Pause => {
                let mut next = state.successor();
                next.history_end = PAUSED;
                turn.commit(&next).await?;
            }
            Step::Resume => {
                let mut next = state.successor();
                next.history_end = remote.view().end_offset().unwrap_or(0);
                next.mark_done(0..situation.log_start_offset);
                turn.commit(&next).await?;
            }
            Step::Skip => {
                let mut next = state.successor();
                next.mark_done(0..situation.log_start_offset);
                turn.commit(&next).await?;
                let why = "retention or DeleteRecords removed them before their conversion";
                self.note_skipped(turn, situation.lost_offsets(state), why);
            }
            Step::Merge { parts, is_last } => {
                self.may_merge = false;
                self.merge(turn, &state.files[parts], is_last).await?;
                self.may_merge = true;
            }
            Step::Close(positions) => {
                self.may_merge = false;
                self.close(turn, positions).await?;
                self.may_merge = true;
            }
            Step::Reopen(positions) => {
                let mut next = state.successor();
                for at in positions {
                    let file = &mut next.files[at];
                    (file.is_small, file.is_reopened, file.version) = (true, true, next.version);
                }
                turn.commit(&next).await?;
            }
            Step::Convert(offsets) => {
                self.convert(turn, offsets, u64::MAX, transactions).await?;
            }
            Step::ConvertHistory(mut offsets) => {
                if situation.settings.is_newest_first {
                    offsets.start = turn.start_of_last_part(&offsets).await?;
                }
                let limit = situation.history_bytes;
                return self.convert(turn, offsets, limit, transactions).await;
            }
        }
        Ok(0)
    }

    /// Converts the first part of `offsets`, and returns the size of its batches.
    async fn convert(
        &mut self,
        turn: &Turn<'_>,
        offsets: Range<Offset>,
        source_bytes: u64,
        transactions: &impl Transactions,
    ) -> Result<u64, LakeError> {
        let (files, retired) = (&turn.state.files, turn.state.retired.len());
        if files.len() + retired >= MAX_FILES {
            return Err(LakeError::TooManyFiles {
                files: files.len(),
                days: files.chunk_by(|a, b| a.day == b.day).count(),
                retired,
            });
        }
        let limits = Limits {
            file_bytes: turn.situation.settings.file_bytes,
            source_bytes,
        };
        let (files, covered) = self.encode(turn, offsets, limits, transactions).await?;
        let rows = files.iter().map(|(file, _)| file.rows).sum();
        let mut next = turn.state.successor();
        next.mark_done(covered.offsets);
        self.add_files(turn, next, files).await?;
        let metrics = &self.lake.metrics;
        for (counters, count) in [
            (&metrics.rows, rows),
            (&metrics.misfits, covered.misfits),
            (&metrics.source_bytes, covered.source_bytes),
        ] {
            counters.get_or_create(&turn.label).inc_by(count);
        }
        let why = "their batches are malformed or too large";
        self.note_skipped(turn, covered.unreadable, why);
        Ok(covered.source_bytes)
    }

    async fn encode(
        &mut self,
        turn: &Turn<'_>,
        offsets: Range<Offset>,
        limits: Limits,
        transactions: &impl Transactions,
    ) -> Result<(Vec<Encoded>, Covered), LakeError> {
        let (lake, remote, keys) = (&self.lake, turn.remote, turn.remote.table_keys());
        let is_json = turn.situation.settings.is_json;
        if is_json && self.schema.is_none() {
            self.schema = Some(store::load(&lake.bucket, &keys).await?);
        }
        let (schema, end) = (self.schema.clone().filter(|_| is_json), offsets.end);
        let mut conversion = Conversion::new(remote.id().partition, offsets, schema, limits);
        loop {
            let advance = move || (conversion.advance(), conversion);
            let need;
            (need, conversion) = lake.compute(advance).await?;
            match need? {
                Need::Records(start) => {
                    let (input, bytes) = Committed::read(remote, transactions, start..end).await?;
                    conversion.set_input(input, bytes);
                }
                Need::Columns(fields) => {
                    let known = self.schema.clone().unwrap_or_default();
                    let schema = store::extend(&lake.bucket, &keys, known, &fields).await?;
                    conversion.set_schema(schema.clone());
                    self.schema = Some(schema);
                }
                Need::Nothing => {
                    let now_ms = turn.now_ms;
                    return Ok(lake.compute(move || conversion.finish(now_ms)).await??);
                }
            }
        }
    }

    async fn merge(
        &mut self,
        turn: &Turn<'_>,
        parts: &[TableFile],
        is_last: bool,
    ) -> Result<(), LakeError> {
        let mut contents = Vec::new();
        for part in parts {
            contents.push(self.read(turn, part).await?);
        }
        let (described, file_bytes) = (parts.to_vec(), turn.situation.settings.file_bytes);
        let merging = move || merge(&described, contents, file_bytes);
        let (mut file, content) = self.lake.compute(merging).await??;
        file.is_small &= !is_last;
        let mut next = turn.state.successor();
        next.retire(|file| parts.contains(file));
        self.add_files(turn, next, vec![(file, content)]).await?;
        self.lake.metrics.merges.get_or_create(&turn.label).inc();
        Ok(())
    }

    /// The copies get new names, so the retirement of the originals also removes the objects that
    /// snapshots have used.
    async fn close(&mut self, turn: &Turn<'_>, positions: Vec<usize>) -> Result<(), LakeError> {
        let (mut ids, mut copies) = (HashSet::new(), Vec::new());
        for at in positions {
            let mut file = turn.state.files[at].clone();
            let content = self.read(turn, &file).await?;
            ids.insert(file.id);
            (file.is_small, file.is_reopened) = (false, false);
            file.merges = file.merges.saturating_add(1);
            copies.push((file, content));
        }
        let mut next = turn.state.successor();
        next.retire(|file| ids.contains(&file.id));
        self.add_files(turn, next, copies).await?;
        self.lake.metrics.merges.get_or_create(&turn.label).inc();
        Ok(())
    }

    async fn read(&mut self, turn: &Turn<'_>, file: &TableFile) -> Result<Bytes, TieringError> {
        let read = turn.remote.read_table_file(file).await;
        let is_bad = |error: &&TieringError| error.is_gone() || error.is_corruption();
        if let Some(error) = read.as_ref().err().filter(is_bad) {
            let count = self.bad_reads.entry(file.id).or_default();
            *count += 1;
            if *count == MAX_BAD_READS {
                let (topic, partition) = (&turn.remote.id().topic, turn.remote.id().partition);
                tracing::warn!(topic, partition, %error, "a file of the table is missing or damaged, so merges leave it out");
            }
        }
        read
    }

    /// Stages `files`, and commits `next` with them.
    async fn add_files(
        &self,
        turn: &Turn<'_>,
        mut next: TableState,
        files: Vec<Encoded>,
    ) -> Result<(), LakeError> {
        let (remote, epoch) = (turn.remote, turn.situation.epoch);
        let files = files.into_iter();
        let puts = files.map(|(file, content)| remote.stage_table_file(file, content, epoch));
        let puts = stream::iter(puts.collect::<Vec<_>>()).buffer_unordered(PARALLEL_PUTS);
        let staged: Vec<TableFile> = puts.try_collect().await?;
        let bytes = staged.iter().map(|file| file.bytes).sum();
        let written = &self.lake.metrics.written_bytes;
        written.get_or_create(&turn.label).inc_by(bytes);
        next.add(staged);
        turn.commit(&next).await
    }

    fn note_skipped(&self, turn: &Turn<'_>, offsets: u64, why: &str) {
        if offsets > 0 {
            let skipped = &self.lake.metrics.skipped_offsets;
            skipped.get_or_create(&turn.label).inc_by(offsets);
            let (topic, partition) = (&turn.remote.id().topic, turn.remote.id().partition);
            tracing::warn!(topic, partition, offsets, why, "the table skips records");
        }
    }
}

impl Turn<'_> {
    async fn commit(&self, next: &TableState) -> Result<(), LakeError> {
        let epoch = self.situation.epoch;
        Ok(self.remote.commit_table(next, epoch, self.now_ms).await?)
    }

    /// Returns the start of the last segments of `offsets` that one step can convert.
    async fn start_of_last_part(&self, offsets: &Range<Offset>) -> Result<Offset, LakeError> {
        let (view, mut start, mut bytes) = (self.remote.view(), offsets.end, 0);
        while start > offsets.start
            && let Some(segment) = view.segment_for_offset(start - 1).await?
        {
            bytes += segment.log_bytes;
            let is_too_much = bytes > self.situation.history_bytes && start < offsets.end;
            if is_too_much || segment.base_offset >= start {
                break;
            }
            start = segment.base_offset;
        }
        Ok(start.clamp(offsets.start, offsets.end - 1))
    }
}
