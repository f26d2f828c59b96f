//! Tests of single parts of a log, without the others and without threads.

use std::sync::mpsc;

use tempfile::TempDir;

use super::*;
use crate::error::AppendError;
use crate::segment::SegmentFile;
use crate::tests::batches::BatchSpec;
use crate::tests::threadless;

struct Fixture {
    local: Arc<LocalLog>,
    appender: Appender,
    _dir: TempDir,
}

impl Fixture {
    fn new(config: LogConfig) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let local = threadless::local_log(dir.path(), config);
        Self {
            appender: Appender::new(local.clone()),
            local,
            _dir: dir,
        }
    }

    fn append(&self) -> Offset {
        let batch = BatchSpec::default().build();
        self.appender
            .append_as_leader(batch, 0, 0)
            .unwrap()
            .base_offset
    }

    fn writer(&self) -> LogWriter {
        let flusher = LogFlusher::new(self.local.clone());
        LogWriter::new(self.local.clone(), Arc::new(flusher))
    }

    /// Writes and commits one segment with one record.
    fn add_segment(&self) {
        let offset = self.append();
        self.appender.roll(0).unwrap();
        self.writer().write_turn(&mut Vec::new());
        self.local
            .offsets
            .committed(offset + 1, offset + 1)
            .unwrap();
    }

    fn has_file(&self, kind: SegmentFile, base: Offset) -> bool {
        kind.path(&self.local.folder(), base).is_file()
    }
}

fn tiered() -> LogConfig {
    LogConfig {
        remote: true,
        local_retention_bytes: 0,
        ..LogConfig::default()
    }
}

// P-40, R-9
#[test]
fn the_appender_assigns_offsets_without_io_until_its_leadership_ends() {
    let log = Fixture::new(LogConfig::default());
    assert_eq!([log.append(), log.append()], [0, 1]);
    assert!(!log.has_file(SegmentFile::Log, 0));

    LogEpochs::new(log.local.clone()).end_leadership(0);

    let late = log
        .appender
        .append_as_leader(BatchSpec::default().build(), 0, 0);
    assert!(matches!(
        late,
        Err(AppendError::LeadershipOver { epoch: 0 })
    ));
    assert_eq!(log.local.offsets.log_end(), 2);
}

// L-27
#[test]
fn the_writer_reports_a_group_of_batches_once() {
    let log = Fixture::new(LogConfig::default());
    let writer = log.writer();
    let (sender, reported) = mpsc::channel();
    writer.set_on_written(Box::new(move |end| sender.send(end.unwrap()).unwrap()));
    log.append();
    log.append();
    assert_eq!(log.local.offsets.written_end(), 0);

    writer.write_turn(&mut Vec::new());

    assert_eq!(Vec::from_iter(reported.try_iter()), [2]);
    assert_eq!(writer.pending_bytes(), 0);
}

// F-4
#[test]
fn the_reader_finds_unwritten_batches_only_in_memory() {
    let log = Fixture::new(LogConfig::default());
    let reader = LogReader::new(log.local.clone());
    log.add_segment();
    log.append();

    let all = reader.read(0, 1 << 20, Offset::MAX, true).unwrap();
    let written = reader
        .read_from_files(0, 1 << 20, Offset::MAX, true)
        .unwrap();

    assert_eq!((all.end_offset, written.end_offset), (2, 1));
}

// L-27
#[test]
fn the_recovery_point_never_passes_the_written_batches() {
    let log = Fixture::new(LogConfig::default());
    log.add_segment();
    log.append();

    LogFlusher::new(log.local.clone()).flush_to(2).unwrap();

    assert_eq!(log.local.offsets.recovery_point(), 1);
}

// L-26
#[test]
fn a_guessed_start_is_not_checkpointed() {
    let log = Fixture::new(tiered());
    let start = LogStart::new(log.local.clone(), false, None);
    let entry = || start.checkpoint_entry(&log.local.lock_state());
    assert_eq!(entry(), None);

    start.restore(0).unwrap();

    assert_eq!(entry(), Some(0));
}

// S-20
#[test]
fn retention_deletes_only_tiered_segments_and_keeps_the_log_start() {
    let log = Fixture::new(tiered());
    let start = Arc::new(LogStart::new(log.local.clone(), true, None));
    let tombstones = Arc::new(Tombstones::load(&log.local.folder(), None));
    let retention = LogRetention::new(log.local.clone(), start.clone(), tombstones);
    log.add_segment();
    log.add_segment();

    let outcome = retention.apply_to_sealed(0, Some(0)).unwrap();

    assert_eq!(
        (outcome.log_start_offset, outcome.local_log_start_offset),
        (0, 1)
    );
    assert!(!log.has_file(SegmentFile::Log, 0) && log.has_file(SegmentFile::Log, 1));
    assert!(start.depends_on_bucket());
}

// L-40
#[test]
fn compaction_stays_below_a_held_offset_until_it_is_released() {
    let log = Fixture::new(LogConfig {
        compact: true,
        ..LogConfig::default()
    });
    let tombstones = Arc::new(Tombstones::load(&log.local.folder(), None));
    let compaction = LogCompaction::new(log.local.clone(), tombstones);
    let limit = || compaction.cleaner_view().unwrap().last_stable;
    log.add_segment();
    let held = compaction.hold_at_last_stable();
    log.add_segment();
    assert_eq!(limit(), 1);

    drop(held);

    assert_eq!(limit(), 2);
}
