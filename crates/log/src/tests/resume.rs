//! Tests the start after a kill: what it reads, and when it ignores a resume point (L-28).

mod histories;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_types::{BrokerId, Offset, TopicId, TopicName, TopicPartition};
use tempfile::TempDir;

use crate::resume::file::FILE_NAME;
use crate::resume::saver::{self, MIN_GAIN};
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::sys::tests::full_disk::{FullDisk, allow_flushes_below, fail_flushes_below};
use crate::sys::tests::journal::{self, Op};
use crate::sys::tests::reads;
use crate::tests::batches::BatchSpec;
use crate::{Log, LogConfig, LogDir, LogDirOptions, TailBudget, last_run};

/// The size of a batch of [`Broker::fill`].
const BATCH_BYTES: u64 = 1061;

/// A log directory whose rolled segments stay unflushed. The test decides when points are saved.
struct Broker {
    dir: Arc<LogDir>,
    logs: Vec<Arc<Log>>,
    config: LogConfig,
}

fn partition(index: usize) -> TopicPartition {
    TopicPartition::new(TopicName::new("t").unwrap(), index as i32)
}

impl Broker {
    fn open(root: &Path, config: &LogConfig) -> Self {
        let broker = Self::with_saver(root, config);
        broker.dir.shared().resume_schedule.stop();
        broker
    }

    fn with_saver(root: &Path, config: &LogConfig) -> Self {
        let mut options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        options.spares_damaged_logs = true;
        let dir = LogDir::open(root, options).unwrap();
        dir.shared().janitor.stop();
        let loaded = dir.load_logs(&|_, _| Some(config.clone())).unwrap();
        assert!(loaded.failed.is_empty(), "{:?}", loaded.failed);
        Self {
            dir,
            logs: loaded.logs,
            config: config.clone(),
        }
    }

    fn add_logs(mut self, count: usize) -> Self {
        for index in 0..count {
            let config = self.config.clone();
            let log = self
                .dir
                .create_log(partition(index), TopicId::random(), config);
            self.logs.push(log.unwrap());
        }
        self
    }

    /// Writes `count` batches to each log. They all have the same old timestamp.
    fn fill(&self, count: usize) {
        for _ in 0..count {
            for log in &self.logs {
                let spec = BatchSpec {
                    size: 1000,
                    producer: Some((7, 0, log.log_end_offset() as i32)),
                    ..BatchSpec::default()
                };
                log.appender().append_as_leader(spec.build(), 0, 0).unwrap();
            }
        }
        self.settle();
    }

    fn settle(&self) {
        for log in &self.logs {
            let mut state = log.local.lock_state();
            let done = log
                .local
                .wait_until(&mut state, |now| now.queue().is_done());
            done.unwrap();
        }
    }

    fn save(&self, min_gain: u64) -> bool {
        let shared = self.dir.shared();
        saver::save(shared, &shared.all_logs(), min_gain).unwrap()
    }

    /// Kills the broker, runs `change`, and starts it again. Also returns the bytes that the start read.
    fn restart_after(self, change: impl FnOnce(&Path)) -> (Self, u64) {
        let root = self.dir.path().to_path_buf();
        let config = self.config.clone();
        drop(self);
        change(&root);
        reads::counted(&root, || Self::open(&root, &config))
    }

    fn restart(self) -> (Self, u64) {
        self.restart_after(|_| ())
    }
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let target = to.join(path.file_name().unwrap());
        match path.is_dir() {
            true => copy(&path, &target),
            false => drop(fs::copy(&path, &target).unwrap()),
        }
    }
}

fn first_file(root: &Path, kind: SegmentFile) -> PathBuf {
    kind.path(&root.join("t-0"), 0)
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

/// Returns a broker with one log of 1,000 batches, and a point at its end.
fn with_point(root: &Path) -> Broker {
    let broker = Broker::open(root, &LogConfig::default()).add_logs(1);
    broker.fill(1000);
    broker.save(MIN_GAIN);
    broker
}

#[test]
fn a_start_reads_only_the_ends_of_the_logs_and_marks_nothing_as_flushed() {
    for segment_bytes in [1 << 30, 300_000] {
        let root = TempDir::new().unwrap();
        let config = LogConfig {
            segment_bytes,
            ..LogConfig::default()
        };
        let mut broker = Broker::open(root.path(), &config).add_logs(3);
        broker.fill(1000);
        broker.save(MIN_GAIN);
        broker.fill(10);
        // The second kill comes before any round.
        for kills in 1..=2 {
            let (started, read) = broker.restart();
            assert!(read < 3 * 50 * BATCH_BYTES, "{read} after {kills} kills");
            for log in &started.logs {
                assert_eq!((log.recovery_point(), log.log_end_offset()), (0, 1010));
                assert_eq!(log.producers().entries()[&7].last_sequence(), 1009);
            }
            broker = started;
        }
    }
}

#[test]
fn a_kill_soon_after_a_clean_start_needs_no_full_read() {
    let root = TempDir::new().unwrap();
    let broker = with_point(root.path());
    broker.dir.close().unwrap();
    assert!(!root.path().join(FILE_NAME).exists());
    let (broker, _) = broker.restart();
    broker.fill(1);
    let (broker, read) = broker.restart();
    assert!(read < 20 * BATCH_BYTES, "{read}");
    assert_eq!(broker.logs[0].log_end_offset(), 1001);
}

#[test]
fn points_also_serve_after_a_kill_during_the_start() {
    let root = TempDir::new().unwrap();
    let (_, read) = with_point(root.path()).restart_after(|root| {
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(root, options).unwrap();
        let load = || dir.load_logs(&|_, _| panic!("killed"));
        assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(load)).is_err());
    });
    assert!(read < 20 * BATCH_BYTES, "{read}");
}

#[test]
fn the_directory_saves_points_of_busy_logs_by_itself() {
    let root = TempDir::new().unwrap();
    let broker = Broker::with_saver(root.path(), &LogConfig::default()).add_logs(4);
    broker.fill(1000);
    let deadline = Instant::now() + Duration::from_secs(60);
    let is_saved = |log: &Arc<Log>| {
        let file = broker.dir.shared().resume_file.lock();
        let saved = file.position_of(log.partition());
        saved.is_some_and(|saved| saved.size >= 500 * BATCH_BYTES)
    };
    while !broker.logs.iter().all(is_saved) {
        assert!(Instant::now() < deadline);
        std::thread::yield_now();
    }
}

#[test]
fn without_valid_evidence_a_start_reads_all_unflushed_batches_once() {
    type Change = fn(&Path);
    let changes: [(&str, Change); 11] = [
        ("no points", |root| {
            fs::remove_file(root.join(FILE_NAME)).unwrap();
        }),
        ("torn points", |root| {
            edit(&root.join(FILE_NAME), |bytes| bytes.truncate(100));
        }),
        ("no recovery points", |root| {
            fs::remove_file(root.join(crate::checkpoint::RECOVERY_POINT)).unwrap();
        }),
        ("a reboot", |root| {
            fs::write(root.join("boot-id"), "another").unwrap();
        }),
        ("a start of 0.5.0", |root| drop(StopSummary::take(root))),
        ("a restored directory", |root| {
            let path = root.join("meta.properties");
            fs::copy(&path, root.join("copy")).unwrap();
            fs::rename(root.join("copy"), path).unwrap();
        }),
        ("a restored log", |root| {
            let path = first_file(root, SegmentFile::Log);
            let modified = fs::metadata(&path).unwrap().modified().unwrap();
            fs::copy(&path, root.join("copy")).unwrap();
            fs::rename(root.join("copy"), &path).unwrap();
            fs::File::open(path)
                .unwrap()
                .set_modified(modified)
                .unwrap();
        }),
        ("a rewritten log", |root| {
            let file = fs::File::open(first_file(root, SegmentFile::Log)).unwrap();
            file.set_modified(std::time::UNIX_EPOCH).unwrap();
        }),
        ("a shorter log", |root| {
            edit(&first_file(root, SegmentFile::Log), |bytes| {
                bytes.pop();
            });
        }),
        ("a shorter index", |root| {
            edit(&first_file(root, SegmentFile::OffsetIndex), Vec::clear);
        }),
        ("another aborted transaction", |root| {
            fs::write(first_file(root, SegmentFile::TransactionIndex), [0; 34]).unwrap();
        }),
    ];
    for (what, change) in changes {
        let root = TempDir::new().unwrap();
        let broker = Broker::open(root.path(), &LogConfig::default()).add_logs(1);
        // A timestamp that fits the file's age keeps the time index from being checked against all batches.
        let recent = BatchSpec {
            timestamp: i64::MAX / 2,
            ..BatchSpec::default()
        };
        let appender = broker.logs[0].appender();
        appender.append_as_leader(recent.build(), 0, 0).unwrap();
        broker.fill(1000);
        broker.save(MIN_GAIN);
        let (broker, read) = broker.restart_after(change);
        let once = 999 * BATCH_BYTES..1200 * BATCH_BYTES;
        assert!(once.contains(&read), "{what}: {read}");
        assert!(broker.logs[0].log_end_offset() >= 1000, "{what}");
    }
}

#[test]
fn a_point_inside_a_batch_is_ignored() {
    let root = TempDir::new().unwrap();
    let (broker, _) = with_point(root.path()).restart_after(|root| {
        let spec = BatchSpec {
            size: 1010,
            ..BatchSpec::default()
        };
        let mut longer = spec.build();
        longer.set_offset_and_epoch(999, 0);
        edit(&first_file(root, SegmentFile::Log), |bytes| {
            bytes.truncate(999 * BATCH_BYTES as usize);
            bytes.extend([longer.head(), &longer.body()[..]].concat());
        });
    });
    let log = &broker.logs[0];
    assert_eq!(log.segments().size_in_bytes(), 1000 * BATCH_BYTES + 10);
}

#[test]
fn a_power_cut_after_a_resumed_start_still_finds_torn_batches() {
    let root = TempDir::new().unwrap();
    let (broker, _) = with_point(root.path()).restart();
    broker.dir.checkpoint().unwrap();
    broker.fill(1);
    drop(broker);
    fs::write(root.path().join("boot-id"), "another").unwrap();
    edit(&first_file(root.path(), SegmentFile::Log), |bytes| {
        bytes[500 * BATCH_BYTES as usize + 100..][..4096].fill(0);
    });
    let broker = Broker::open(root.path(), &LogConfig::default());
    assert_eq!(broker.logs[0].log_end_offset(), 500);
}

// H-15
#[test]
fn damage_before_the_point_is_found_before_it_is_served() {
    let root = TempDir::new().unwrap();
    let broker = with_point(root.path());
    broker.fill(1);
    let (broker, _) = broker.restart_after(|root| {
        edit(&first_file(root, SegmentFile::Log), |bytes| {
            bytes[500 * BATCH_BYTES as usize + 100] ^= 1;
        });
    });
    let log = &broker.logs[0];
    assert_eq!(log.log_end_offset(), 1001);
    let found = log.checker().find_corruption(0..Offset::MAX).unwrap();
    assert_eq!(found[0].offsets(), 500..501);
}

#[test]
fn a_truncation_or_a_deletion_voids_the_point() {
    let changes: [fn(&Log); 2] = [
        |log| assert_eq!(log.truncator().truncate_to(990).unwrap(), 990),
        |log| log.lifecycle().delete().unwrap(),
    ];
    for change in changes {
        let root = TempDir::new().unwrap();
        let broker = with_point(root.path());
        let stored = || crate::resume::file::StoredPoints::read(root.path()).unwrap();
        assert!(stored().get(&partition(0)).is_some());
        change(&broker.logs[0]);
        assert!(stored().get(&partition(0)).is_none());
    }
}

#[test]
fn a_point_waits_until_its_batches_are_written() {
    let root = TempDir::new().unwrap();
    let broker = with_point(root.path());
    let log = &broker.logs[0];
    let saved_bytes = || {
        broker.save(0);
        let file = broker.dir.shared().resume_file.lock();
        file.position_of(log.partition()).unwrap().size
    };
    let append_unwritten = || {
        // A log that counts as scheduled does not enter the writer's queue.
        log.local.lock_state().queue_mut().is_scheduled = true;
        let batch = BatchSpec::default().build();
        log.appender().append_as_leader(batch, 0, 0).unwrap();
    };
    append_unwritten();
    let size = log.segments().size_in_bytes();
    assert_eq!(saved_bytes(), 1000 * BATCH_BYTES);
    log.writer().write_turn(&mut Vec::new());
    append_unwritten();
    assert_eq!(saved_bytes(), size);
}

#[test]
fn a_full_disk_costs_only_the_points() {
    let root = TempDir::new().unwrap();
    let broker = with_point(root.path());
    broker.fill(100);
    let full = FullDisk::below(root.path(), 0);
    assert!(!broker.save(MIN_GAIN));
    assert!(!root.path().join(FILE_NAME).exists() && !broker.dir.is_offline());
    drop(full);
    assert!(broker.save(MIN_GAIN));
    assert!(broker.restart().1 < 20 * BATCH_BYTES);
}

#[test]
fn a_round_for_many_logs_costs_two_writes_and_no_flush() {
    let root = TempDir::new().unwrap();
    let broker = Broker::open(root.path(), &LogConfig::default()).add_logs(100);
    let ops_of_round = || {
        journal::begin(root.path());
        broker.save(MIN_GAIN);
        journal::end(root.path())
    };
    broker.fill(10);
    broker.save(MIN_GAIN);
    assert!(ops_of_round().is_empty(), "nothing has changed");
    broker.fill(1);
    assert!(ops_of_round().is_empty(), "one batch is not worth a point");
    broker.fill(10);
    assert!(matches!(ops_of_round()[..], [Op::Write(..), Op::Write(..)]));
}

#[test]
fn the_file_stays_small_and_keeps_the_points_of_idle_logs() {
    let root = TempDir::new().unwrap();
    let mut broker = Broker::open(root.path(), &LogConfig::default()).add_logs(2);
    broker.fill(1000);
    broker.logs.pop();
    for _ in 0..1000 {
        broker.fill(1);
        broker.save(0);
    }
    let size = fs::metadata(root.path().join(FILE_NAME)).unwrap().len();
    assert!(size < 300_000, "{size}");
    assert!(broker.restart().1 < size + 20 * BATCH_BYTES);
}

#[test]
fn a_failed_flush_at_the_stop_voids_the_points() {
    let root = TempDir::new().unwrap();
    let broker = with_point(root.path());
    last_run::begin_run(root.path(), 1, true).unwrap();
    fail_flushes_below(&root.path().join("t-0"));
    assert!(broker.dir.close().is_err());
    allow_flushes_below(&root.path().join("t-0"));
    assert!(last_run::is_revoked(root.path()));
    assert!(broker.restart().1 >= 1000 * BATCH_BYTES);
}

#[test]
fn a_kill_during_the_stop_keeps_the_point_of_a_preallocated_log() {
    let root = TempDir::new().unwrap();
    let broker = Broker::open(root.path(), &LogConfig::default()).add_logs(1);
    broker.fill(1000);
    let path = first_file(root.path(), SegmentFile::Log);
    let file = fs::File::options().write(true).open(path).unwrap();
    // The last write and the stop could fall into one tick of the kernel's clock.
    file.set_modified(std::time::UNIX_EPOCH).unwrap();
    broker.save(MIN_GAIN);
    let log = &broker.logs[0];
    log.local.lock_state().active_mut().preallocated_to = 1 << 21;
    log.lifecycle().close_files().unwrap();
    assert!(broker.restart().1 < 20 * BATCH_BYTES);
}
