//! Tests power loss at random points in a random workload (L-20…L-27, R-9, F-30, F-31, P-60).
//!
//! The workload has appends, transactions, flushes, rolls, compaction, deletions, checkpoints, resume
//! points and restarts. After recovery, the log must have all durable records and no record that was never
//! appended. Its aborted transactions must match the model.

mod following;
mod history;
mod moving;
mod promises;
mod recovery;
mod reused_offsets;
mod simulated;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_records::{Batch, BatchBuilder, Compression, records};
use strandline_types::{BrokerId, Offset, TimestampType, TopicId, TopicName, TopicPartition};
use tempfile::TempDir;

use self::history::{History, LogModel, Transaction};
use self::promises::{check, read};
use crate::checkpoint::RECOVERY_POINT;
use crate::error::AppendError;
use crate::resume::saver;
use crate::sys::tests::journal::{self, Disk, Op};
use crate::tests::batches::marker_batch;
use crate::{CleanerOptions, Log, LogCleaner, LogConfig, LogDir, LogDirOptions, TailBudget};

/// A deterministic random number generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % end.max(1)
    }
}

/// Topics that are flushed in different ways: per record, by explicit flushes and rolls, by
/// compaction, and every third record.
const NAMES: [&str; 4] = ["acked", "plain", "table", "counted"];
/// Journal labels for the durable log start offset of each topic.
const STARTS: [&str; 4] = ["acked from", "plain from", "table from", "counted from"];
/// Ids of the transactional producers.
const PRODUCERS: [i64; 2] = [7, 8];

fn config(name: &str) -> LogConfig {
    let base = LogConfig {
        segment_bytes: 1500,
        // Use a sparse index. An incomplete index triggers recovery, which could hide a bug.
        index_interval_bytes: 400,
        retention_ms: -1,
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    match name {
        "acked" => LogConfig {
            flush_messages: 1,
            ..base
        },
        "counted" => LogConfig {
            flush_messages: 3,
            ..base
        },
        "table" => LogConfig {
            compact: true,
            delete: false,
            min_cleanable_dirty_ratio: 0.0,
            ..base
        },
        "tiered" => LogConfig {
            remote: true,
            local_retention_bytes: 0,
            ..base
        },
        _ => base,
    }
}

fn partition(name: &str) -> TopicPartition {
    TopicPartition::new(TopicName::new(name).unwrap(), 0)
}

fn open(folder: &Path) -> Arc<LogDir> {
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
    LogDir::open(folder, options).unwrap()
}

fn load(dir: &LogDir) -> Vec<Arc<Log>> {
    let loaded = dir
        .load_logs(&|partition, id| (id != TopicId::ZERO).then(|| config(partition.topic.as_str())))
        .unwrap();
    assert!(loaded.failed.is_empty(), "{:?}", loaded.failed);
    loaded.logs
}

fn batch(pairs: &[(String, String)]) -> Batch {
    built(builder(), pairs)
}

fn builder() -> BatchBuilder {
    BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
}

fn built(mut builder: BatchBuilder, pairs: &[(String, String)]) -> Batch {
    for (key, value) in pairs {
        builder
            .append(1000, Some(key.as_bytes()), Some(value.as_bytes()), &[])
            .unwrap();
    }
    builder.build().unwrap()
}

/// A random workload on a log directory, recorded in the journal.
struct Workload {
    root: TempDir,
    dir: Option<Arc<LogDir>>,
    logs: Vec<Arc<Log>>,
    done: [LogModel; 4],
    rng: Rng,
    values: usize,
}

fn dir_of(workload: &Workload) -> &LogDir {
    workload.dir.as_deref().unwrap()
}

impl Workload {
    fn new(seed: u64) -> Self {
        let root = TempDir::new().unwrap();
        journal::begin(root.path());
        let dir = open(root.path());
        let logs = NAMES.map(|name| {
            let id = TopicId::random();
            let config = config(name);
            dir.create_log(partition(name), id, config).unwrap()
        });
        let mut workload = Self {
            root,
            dir: Some(dir),
            logs: logs.into(),
            done: Default::default(),
            rng: Rng(seed),
            values: 0,
        };
        workload.watch();
        workload
    }

    /// Records each acknowledgement of the first log as a durability guarantee.
    fn watch(&mut self) {
        self.logs.sort_by_key(|log| {
            let name = log.partition().topic.to_string();
            NAMES.iter().position(|n| *n == name)
        });
        let root = self.root.path().to_path_buf();
        let last = Mutex::new(0);
        self.logs[0].writer().set_on_written(Box::new(move |end| {
            let end = end.unwrap_or(0);
            let mut last = last.lock();
            *last = (*last).max(end);
            journal::mark(&root, "acked", *last);
        }));
    }

    fn written(&self, log: &Log) {
        while log.written_end_offset() < log.log_end_offset() {
            std::thread::yield_now();
        }
        log.set_high_watermark(log.log_end_offset());
    }

    fn pairs(&mut self) -> Vec<(String, String)> {
        let count = 1 + self.rng.below(4);
        let pairs = (0..count).map(|_| {
            self.values += 1;
            let value = format!("v{}-{}", self.values, "x".repeat(self.rng.below(80)));
            (format!("k{}", self.rng.below(5)), value)
        });
        pairs.collect()
    }

    fn append(&mut self, which: usize, batch: Batch) -> Offset {
        let log = Arc::clone(&self.logs[which]);
        let epoch = self.done[which].epoch(Offset::MAX);
        let appended = log.appender().append_as_leader(batch, epoch, 0).unwrap();
        if self.rng.below(2) == 0 {
            self.written(&log);
        }
        appended.base_offset
    }

    /// Starts or continues the transaction of a random producer.
    fn append_in_transaction(&mut self, which: usize) {
        let pid = PRODUCERS[self.rng.below(PRODUCERS.len())];
        let sequence = self.done[which].next_sequence(pid, Offset::MAX);
        let pairs = self.pairs();
        let builder = builder().with_producer(pid, 0, sequence).transactional();
        let base = self.append(which, built(builder, &pairs));
        let done = &mut self.done[which];
        let offsets = base..base + pairs.len() as i64;
        let mut all = done.transactions.iter_mut();
        match all.find(|t| t.pid == pid && t.marker.is_none()) {
            Some(open) => open.offsets.extend(offsets),
            None => done.transactions.push(Transaction {
                pid,
                offsets: offsets.collect(),
                marker: None,
            }),
        }
        done.history.extend((base..).zip(pairs));
    }

    /// Ends the oldest open transaction, if any.
    fn end_transaction(&mut self, which: usize) {
        let all = &self.done[which].transactions;
        let Some(at) = all.iter().position(|t| t.marker.is_none()) else {
            return;
        };
        let pid = all[at].pid;
        let committed = self.rng.below(2) == 0;
        let offset = self.append(which, marker_batch(pid, 0, !committed, 0));
        self.done[which].transactions[at].marker = Some((offset, committed));
    }

    fn step(&mut self) {
        let which = self.rng.below(NAMES.len());
        let log = Arc::clone(&self.logs[which]);
        match self.rng.below(45) {
            0..10 => {
                let pairs = self.pairs();
                let base = self.append(which, batch(&pairs));
                self.done[which].history.extend((base..).zip(pairs));
            }
            10..16 => self.append_in_transaction(which),
            16..22 => self.end_transaction(which),
            22..25 => {
                log.appender().roll(0).unwrap();
            }
            25 => {
                self.written(&log);
                let end = log.written_end_offset();
                log.flusher().flush().unwrap();
                journal::mark(self.root.path(), NAMES[which], end);
            }
            26..29 => dir_of(self).checkpoint().unwrap(),
            29..32 => {
                let table = Arc::clone(&self.logs[2]);
                self.written(&table);
                let cleaner = LogCleaner::new(CleanerOptions::default());
                let _ = cleaner.clean_dirtiest(&[Arc::clone(&table)], 0);
                assert_eq!(cleaner.status(&[table], 0).uncleanable_partitions, 0);
            }
            32..35 => {
                let next = self.done[which].epoch(Offset::MAX) + 1;
                let epochs = &mut self.done[which].epochs;
                epochs.insert(log.log_end_offset(), next);
                log.epochs().begin_leadership(next).unwrap();
            }
            35..38 => self.delete_records(which),
            38..43 => {
                let shared = dir_of(self).shared();
                assert!(saver::save(shared, &shared.all_logs(), 0).unwrap());
            }
            _ => self.reopen(),
        }
        // All records below the recovery point must be durable (L-27).
        for (name, log) in NAMES.iter().zip(&self.logs) {
            let flushed = log.recovery_point();
            if flushed > 0 {
                journal::mark(self.root.path(), name, flushed);
            }
        }
    }

    /// Runs DeleteRecords, and sometimes retention to remove the files.
    fn delete_records(&mut self, which: usize) {
        let log = Arc::clone(&self.logs[which]);
        if log.config().delete {
            self.written(&log);
            log.flusher().flush().unwrap();
            let start = log.log_start_offset();
            let stable = log.last_stable_offset();
            let room = usize::try_from(stable - start).unwrap();
            let somewhere = start + self.rng.below(room + 1) as Offset;
            let bases: Vec<Offset> = {
                let state = log.local.lock_state();
                let bases = state.segments().iter().map(|s| s.base_offset);
                bases.filter(|base| *base <= stable).collect()
            };
            let target = match self.rng.below(2) {
                0 => somewhere,
                // Also test segment boundaries: such a start offset is no longer checkpointed once
                // the earlier segments are deleted.
                _ => bases[self.rng.below(bases.len())],
            };
            let target = self.done[which].between_transactions(target);
            log.start().delete_records_to(target.max(start)).unwrap();
            log.start().persist().unwrap();
            journal::mark(self.root.path(), STARTS[which], log.log_start_offset());
        }
        if self.rng.below(2) == 0 {
            log.retention().apply(0, None).unwrap();
        }
    }

    fn reopen(&mut self) {
        for log in &self.logs {
            self.written(log);
        }
        let span = |log: &Arc<Log>| (log.log_start_offset(), log.log_end_offset());
        let spans: Vec<_> = self.logs.iter().map(span).collect();
        self.logs.clear();
        let dir = self.dir.take().unwrap();
        if self.rng.below(2) == 0 {
            dir.close().unwrap();
            for (name, (_, end)) in NAMES.iter().zip(&spans) {
                journal::mark(self.root.path(), name, *end);
            }
        }
        drop(dir);
        let dir = open(self.root.path());
        self.logs = load(&dir);
        self.dir = Some(dir);
        self.watch();
        let found: Vec<_> = self.logs.iter().map(span).collect();
        assert_eq!(found, spans); // a process exit loses no written data
    }

    fn end(mut self) -> (Vec<Op>, [LogModel; 4], TempDir) {
        self.logs.clear();
        self.dir = None;
        (journal::end(self.root.path()), self.done, self.root)
    }
}

// L-20…L-27, L-32, L-45, R-9, F-30, F-31, P-60
#[test]
fn durable_records_survive_a_power_loss() {
    strandline_simulation::for_each_seed(8, |seed| {
        let mut workload = Workload::new(seed);
        for _ in 0..120 {
            workload.step();
        }
        for log in &workload.logs {
            workload.written(log);
        }
        let (ops, done, root) = workload.end();
        let mut rng = Rng(seed.wrapping_add(1000));
        // Nothing is guaranteed before the directories exist.
        let first = ops.iter().filter(|op| matches!(op, Op::Folder(_))).count();
        let begun = ops
            .iter()
            .position(|op| matches!(op, Op::Mark(..)))
            .unwrap_or(0);
        assert_eq!(first, NAMES.len());
        let is_checkpoint =
            |op: &Op| matches!(op, Op::Rename(_, to) if to.ends_with(RECOVERY_POINT));
        let all = ops.iter().enumerate().skip(begun);
        let checkpoints: Vec<_> = all.filter(|(_, op)| is_checkpoint(op)).collect();
        let checkpoints: Vec<usize> = checkpoints.iter().map(|(at, _)| at + 1).collect();
        for number in 0..30 {
            let at = match number % 2 {
                0 => begun + rng.below(ops.len() - begun + 1),
                // Cut the power just after a recovery point checkpoint, when recovery scans the
                // least data.
                _ => checkpoints[rng.below(checkpoints.len())] + rng.below(6),
            };
            let mut rng = |end| rng.below(end);
            check(root.path(), &ops, &done, at.min(ops.len()), &mut rng);
        }
    });
}
