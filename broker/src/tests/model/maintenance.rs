//! Model steps for restarts, retention, compaction, tiering and reads.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use futures::poll;
use strandline_hosting::tier_state::{lag, local_retention};
use strandline_hosting::tiering;
use strandline_log::{CleanerOptions, LogCleaner};
use strandline_types::Offset;

use crate::tests::model::check::{EVERYTHING, records_of};
use crate::tests::model::expected::ModelPartition;
use crate::tests::model::history::History;
use crate::tests::model::plan::{
    APPEND_TIME, COMPACTED, DELETE_RETENTION_MS, PLAIN, Step, TIERED, TOPICS,
};

/// Records sampled per partition for the final timestamp lookups. Each is looked up with two
/// timestamps.
const LOOKUPS: usize = 8;
/// Size of the final fetches, small enough that each partition needs several.
const PIECE_BYTES: i32 = 700;

impl History {
    pub(super) async fn run_maintenance(&mut self, step: &Step) {
        match step {
            Step::Restart => self.restart(false).await,
            Step::Kill => self.restart(true).await,
            Step::Checkpoint => self.world.broker().log_dirs.checkpoint(),
            Step::Roll { topic } => {
                let log = &self.world.partition(*topic).log;
                log.appender().roll(self.world.now_ms()).unwrap();
            }
            Step::ApplyRetention => self.retain(),
            Step::Clean { roll } => self.clean(*roll).await,
            Step::Tier { topic } => self.tier(*topic).await,
            Step::InterruptTiering { topic, after } => self.interrupt_tiering(*topic, *after).await,
            Step::DeleteRecords { topic, part } => self.delete_records(*topic, *part).await,
            Step::Read {
                topic,
                committed,
                part,
                max_bytes,
            } => {
                // Include offsets just outside the log.
                let model = &self.model[*topic];
                let from = model.start - 1;
                let span = model.end - model.start + 3;
                let offset = from + span * i64::from(*part) / i64::from(u16::MAX);
                let reader = self.reader(*topic, *committed);
                reader.read(offset.max(0), *max_bytes).await;
            }
            Step::Lookup {
                topic,
                committed,
                part,
            } => {
                let records = self.model[*topic].records(0, Offset::MAX);
                let times = records.iter().map(|(_, r)| r.timestamp);
                let first = times.min().unwrap_or(self.world.now_ms());
                let span = self.world.now_ms() - first + 2_000;
                let timestamp = first - 500 + span * i64::from(*part) / i64::from(u16::MAX);
                self.reader(*topic, *committed)
                    .check_timestamp_lookup(timestamp)
                    .await;
            }
            other => panic!("{other:?} is not a maintenance step"),
        }
    }

    async fn restart(&mut self, is_kill: bool) {
        for model in &mut self.model {
            // The completion of these transactions may or may not have been recorded.
            let due = model.due.clone();
            model.may_repeat.extend(due);
        }
        if is_kill {
            self.coverage.kills += 1;
            self.world.kill().await;
        } else {
            self.world.restart().await;
        }
    }

    fn retain(&mut self) {
        let now_ms = self.world.now_ms();
        for topic in 0..TOPICS.len() {
            let partition = self.world.partition(topic);
            local_retention::apply(&partition, now_ms).unwrap();
            self.check_retention(topic);
        }
        // L-30: no segment that exceeds a retention limit may remain.
        let bases = self.world.segments(PLAIN);
        if let [first, second, ..] = bases[..] {
            let oldest = self.model[PLAIN].records(first, second);
            let is_old = |at: i64| now_ms - at > self.setup.retention_ms;
            // H-16: these retentions are shorter than the undo window.
            let arrival = self
                .world
                .partition(PLAIN)
                .log
                .arrivals()
                .of_segment_at(first);
            let all_old = self.setup.retention_ms >= 0
                && arrival.is_some_and(|(_, arrival_ms)| is_old(arrival_ms))
                && !oldest.is_empty()
                && oldest.iter().all(|(_, r)| is_old(r.timestamp));
            let limit = self.setup.retention_bytes;
            let too_much = limit >= 0 && self.model[PLAIN].bytes_from(second) >= limit;
            assert!(
                !all_old && !too_much,
                "L-30: {first}..{second} should have been deleted"
            );
        }
    }

    /// Updates the model's log start, and checks that retention deleted no more than its limits
    /// allow.
    fn check_retention(&mut self, topic: usize) {
        let start = self.world.partition(topic).log.log_start_offset();
        let old = self.model[topic].start;
        assert!(start >= old, "the start moved back from {old} to {start}");
        if start == old {
            return;
        }
        assert_ne!(topic, COMPACTED);
        let limit_ms = self.world.now_ms() - self.setup.retention_ms;
        let model = &mut self.model[topic];
        let gone = model.records(old, start);
        let is_young = |at: i64| self.setup.retention_ms < 0 || at >= limit_ms;
        let young = gone.iter().filter(|(_, r)| is_young(r.timestamp));
        if let Some(youngest) = young.map(|(batch, _)| batch.last + 1).max() {
            let limit = self.setup.retention_bytes;
            let left = model.bytes_from(youngest);
            assert!(
                limit >= 0 && left >= limit,
                "L-30: {} begins at {start}, which leaves {left} bytes of {limit}",
                TOPICS[topic]
            );
        }
        let count = (start - old) as usize;
        match topic {
            PLAIN => self.coverage.deleted_on_disk += count,
            _ => self.coverage.deleted_in_bucket += count,
        }
        model.start = start;
    }

    async fn delete_records(&mut self, topic: usize, part: u8) {
        let model = &self.model[topic];
        let span = model.end - model.start;
        let offset = model.start + span * i64::from(part) / i64::from(u8::MAX);
        let result = self.world.delete_records(topic, offset).await;
        if topic == COMPACTED {
            assert_eq!(result, (44, -1), "6.6");
            return;
        }
        assert_eq!(result, (0, offset), "6.6");
        self.model[topic].start = offset;
    }

    async fn tier(&mut self, topic: usize) {
        let partition = self.world.partition(topic);
        let before = lag::highest_tiered_offset(&partition);
        let io = &self.world.broker().io;
        while tiering::take_one_turn(&partition, io).await.unwrap() {}
        let after = lag::highest_tiered_offset(&partition);
        // S-1
        assert!(after.is_none_or(|highest| highest < self.model[topic].last_stable()));
        self.coverage.tiered += usize::from(after > before);
        self.check_retention(topic);
        let local = partition.log.local_log_start_offset();
        let aborted = &self.model[topic].aborted;
        self.coverage.cold_aborted += aborted.iter().filter(|a| a.last < local).count();
    }

    /// Interrupts a tiering run and checks that the next run can continue.
    async fn interrupt_tiering(&mut self, topic: usize, after: usize) {
        let partition = self.world.partition(topic);
        let broker = self.world.broker().clone();
        let _clock = self.world.clock().clone();
        {
            let mut run = Box::pin(tiering::take_one_turn(&partition, &broker.io));
            for _ in 0..after {
                if poll!(&mut run).is_ready() {
                    break;
                }
                tokio::task::yield_now().await;
            }
        }
        drop((partition, broker));
        if after % 2 == 1 {
            self.restart(true).await;
            self.settle().await;
        }
        self.tier(topic).await;
    }

    async fn clean(&mut self, roll: bool) {
        let partition = self.world.partition(COMPACTED);
        let now_ms = self.world.now_ms();
        if roll {
            partition.log.appender().roll(now_ms).unwrap();
        }
        self.world.wait_until_sealed(COMPACTED);
        // Compute `end`, below which all records can be compacted (L-40).
        let stable = self.model[COMPACTED].last_stable();
        let active = partition.log.segments().active_base_offset();
        let bases = self.world.segments(COMPACTED).into_iter().chain([active]);
        let end = bases.filter(|base| *base <= stable.min(active)).max();
        let end = end.unwrap_or(0);
        for batch in self.model[COMPACTED].batches.values_mut() {
            if batch.last < end {
                batch.cleaned_ms.get_or_insert(now_ms);
            }
        }
        let cleaning = self.world.broker().io.run(move || {
            // Use a separate cleaner, because the broker's cleaner would also compact other logs.
            let cleaner = LogCleaner::new(CleanerOptions::default());
            let logs = [partition.log.clone()];
            while cleaner.clean_dirtiest(&logs, now_ms).report().is_some() {}
        });
        cleaning.await.unwrap();
        let left = self.offsets_left().await;
        self.check_compaction(&left, end, now_ms);
    }

    /// Returns the offsets of all remaining records in the compacted partition.
    async fn offsets_left(&self) -> HashSet<Offset> {
        let mut left = HashSet::new();
        let mut at = self.model[COMPACTED].start;
        loop {
            let fetched = self.world.fetch(COMPACTED, false, at, EVERYTHING).await;
            let Some(last) = fetched.batches.last() else {
                return left;
            };
            at = last.header().next_offset();
            let records = fetched.batches.iter().flat_map(records_of);
            left.extend(records.map(|record| record.offset));
        }
    }

    /// Checks that compaction removed all obsolete records and no needed ones, and updates the
    /// model (L-41 … L-44).
    fn check_compaction(&mut self, left: &HashSet<Offset>, end: Offset, now_ms: i64) {
        let outcome = |number: usize| self.transactions[number].outcome;
        let model = &mut self.model[COMPACTED];
        let newest = newest(model, end, &outcome);
        let mut in_use: HashSet<usize> = model
            .batches
            .values()
            .filter(|b| !b.is_control && b.records.iter().any(|r| left.contains(&r.offset)))
            .filter_map(|b| b.transaction)
            .collect();
        for batch in model.batches.values_mut() {
            let seen = batch.cleaned_ms.map(|at| now_ms - at);
            let is_late = seen.is_some_and(|age| age >= DELETE_RETENTION_MS);
            let is_aborted = batch.transaction.is_some_and(|n| outcome(n) == Some(false));
            let is_control = batch.is_control;
            let is_cleanable = batch.last < end;
            // A restart can repeat a marker. The records need only the first one.
            let is_needed = is_control && batch.transaction.is_some_and(|n| in_use.remove(&n));
            batch.records.retain(|record| {
                let is_here = left.contains(&record.offset);
                let is_replaced = newest.get(&record.key).is_some_and(|n| *n > record.offset);
                let must_go = is_cleanable && !is_control && (is_aborted || is_replaced);
                let may_go = is_cleanable
                    && match is_control {
                        true => is_late && !is_needed,
                        false => must_go || (record.value.is_none() && is_late),
                    };
                let flags = (is_control, is_aborted, is_replaced);
                assert!(
                    is_here || may_go,
                    "wrongly removed by compaction up to {end}: {flags:?} {record:?}"
                );
                assert!(
                    !is_here || !must_go,
                    "wrongly kept by compaction up to {end}: {flags:?} {record:?}"
                );
                if !is_here {
                    self.coverage.cleaned_records += 1;
                    let is_dropped = !is_control && !must_go;
                    self.coverage.dropped_tombstones += usize::from(is_dropped);
                }
                is_here
            });
        }
    }

    /// Returns timestamps to look up: 0, and `t` and `t + 1` for each sampled record's timestamp
    /// `t`.
    fn times(&self, topic: usize) -> Vec<i64> {
        let records = self.model[topic].records(0, Offset::MAX);
        let some = records.iter().step_by(records.len() / LOOKUPS + 1);
        let times = some.flat_map(|(_, r)| [r.timestamp, r.timestamp + 1]);
        times.chain([0]).collect()
    }

    /// Runs the final check: kills the broker, then reads everything in small fetches.
    pub(super) async fn finish(&mut self) {
        self.settle().await;
        for topic in [TIERED, APPEND_TIME] {
            self.tier(topic).await;
        }
        self.restart(true).await;
        self.settle().await;
        for topic in 0..TOPICS.len() {
            for committed in [false, true] {
                let reader = self.reader(topic, committed);
                reader.read_all(PIECE_BYTES).await;
                for timestamp in self.times(topic) {
                    reader.check_timestamp_lookup(timestamp).await;
                }
            }
        }
        self.world.stop().await;
    }
}

/// Returns the offset of each key's newest committed record below `end`.
fn newest(
    model: &ModelPartition,
    end: Offset,
    outcome: &impl Fn(usize) -> Option<bool>,
) -> HashMap<Bytes, Offset> {
    let mut newest = HashMap::new();
    for batch in model.batches.values().filter(|b| b.last < end) {
        let is_committed = batch.transaction.is_none_or(|n| outcome(n) == Some(true));
        if !batch.is_control && is_committed {
            for record in &batch.records {
                newest.insert(record.key.clone(), record.offset);
            }
        }
    }
    newest
}
