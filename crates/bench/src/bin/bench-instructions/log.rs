//! A temporary log for benchmarks, and the case that measures an append on the calling thread. The
//! write runs on another thread and is not counted.

use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use strandline_log::{Log, LogConfig, LogDir, LogDirOptions, TailBudget};
use strandline_records::{Batch, Compression};
use strandline_types::{BrokerId, Offset, TopicId, TopicName, TopicPartition};
use tempfile::TempDir;

use crate::Outcome;
use crate::batches::{NOW_MS, batch, ordinary_batch};
use crate::counted::calls;

/// A log in a temporary directory, with a channel that reports its written end offset.
pub(crate) struct Fixture {
    pub(crate) log: Arc<Log>,
    written: Receiver<Offset>,
    // Field order matters: the log directory must be closed before its files are deleted.
    _dir: Arc<LogDir>,
    _temp_dir: TempDir,
}

impl Fixture {
    /// Creates an empty log that keeps its newest `tail_bytes` in memory.
    pub(crate) fn new(tail_bytes: usize, config: LogConfig) -> Outcome<Self> {
        let temp_dir = tempfile::tempdir()?;
        let options = LogDirOptions::new("bench", BrokerId(1), TailBudget::new(tail_bytes));
        let dir = LogDir::open(temp_dir.path(), options)?;
        let partition = TopicPartition::new(TopicName::new("orders")?, 0);
        let log = dir.create_log(partition, TopicId::random(), config)?;
        let (sender, written) = sync_channel(1024);
        log.writer().set_on_written(Box::new(move |end| {
            // The receiver is dropped when the case ends.
            let _ = sender.send(end.unwrap_or(Offset::MAX));
        }));
        Ok(Self {
            log,
            written,
            _dir: dir,
            _temp_dir: temp_dir,
        })
    }

    /// Waits until everything below `end` is written.
    pub(crate) fn wait(&self, end: Offset) -> Outcome<()> {
        while self.written.recv()? < end {}
        Ok(())
    }

    /// Appends `batches` batches of four 1 kB records, and waits until each is written.
    pub(crate) fn fill(&self, batches: u32) -> Outcome<()> {
        let bytes = batch(Compression::None, 4, 1000)?;
        for _ in 0..batches {
            let batch = Batch::from_bytes(bytes.clone())?;
            let appended = self.log.appender().append_as_leader(batch, 0, NOW_MS)?;
            self.wait(appended.last_offset + 1)?;
        }
        self.log.set_high_watermark(self.log.log_end_offset());
        Ok(())
    }
}

pub(crate) fn append() -> Outcome<()> {
    append_each(&batch(Compression::None, 16, 1024)?)
}

pub(crate) fn append_ordinary() -> Outcome<()> {
    append_each(&ordinary_batch()?)
}

/// Holds the writer in its first turn. The cost of waking it would depend on the moment at which it falls asleep.
fn append_each(bytes: &Bytes) -> Outcome<()> {
    let fixture = Fixture::new(64 << 20, LogConfig::default())?;
    let append = |batch| fixture.log.appender().append_as_leader(batch, 0, NOW_MS);
    let gate = Arc::new(Mutex::new(()));
    let _closed = gate.lock();
    let writer_gate = Arc::clone(&gate);
    let (sender, first_turn) = sync_channel(1);
    fixture.log.writer().set_on_written(Box::new(move |_| {
        // Only the first turn is awaited.
        let _ = sender.try_send(());
        drop(writer_gate.lock());
    }));
    append(Batch::from_bytes(bytes.clone())?)?;
    first_turn.recv()?;
    calls(
        |_| Ok(Batch::from_bytes(bytes.clone())?),
        append,
        |appended| appended.is_ok(),
    )
}
