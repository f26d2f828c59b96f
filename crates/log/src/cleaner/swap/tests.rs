//! Tests that interrupt a segment swap after each step with a kill or a power loss.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strandline_records::{Batch, BatchBuilder, Compression, records};
use strandline_types::{BrokerId, TimestampType, TopicId, TopicName, TopicPartition};
use tempfile::TempDir;

use super::*;
use crate::cleaner::LogCleaner;
use crate::cleaner::options::CleanerOptions;
use crate::segment::SegmentFile;
use crate::swap_steps::{CLEANED, CLEANED_KINDS, SWAP};
use crate::{Log, LogConfig, LogDir, LogDirOptions, TailBudget};

const SEGMENTS: i64 = 5;

fn config() -> LogConfig {
    LogConfig {
        compact: true,
        delete: false,
        min_cleanable_dirty_ratio: 0.0,
        ..LogConfig::default()
    }
}

fn open(folder: &Path) -> Arc<LogDir> {
    let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(0));
    LogDir::open(folder, options).unwrap()
}

fn batch(records: &[(&str, &str)]) -> Batch {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    for (key, value) in records {
        builder
            .append(1000, Some(key.as_bytes()), Some(value.as_bytes()), &[])
            .unwrap();
    }
    builder.build().unwrap()
}

fn load(dir: &LogDir) -> Arc<Log> {
    let mut loaded = dir.load_logs(&|_, _| Some(config())).unwrap();
    assert!(loaded.failed.is_empty(), "{:?}", loaded.failed);
    loaded.logs.remove(0)
}

fn table(log: &Log) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut table = BTreeMap::new();
    let mut at = log.log_start_offset();
    while at < log.log_end_offset() {
        let read = log.reader().read(at, 1 << 20, Offset::MAX, true).unwrap();
        assert!(read.end_offset > at);
        for batch in read.batches().unwrap() {
            for record in records(&batch, 1 << 20).unwrap() {
                let record = record.unwrap();
                table.insert(record.key.unwrap().to_vec(), record.value.unwrap().to_vec());
            }
        }
        at = read.end_offset;
    }
    table
}

/// A log directory just before a swap, with the `.cleaned` files in place.
struct Before {
    dir: TempDir,
    table: BTreeMap<Vec<u8>, Vec<u8>>,
    end: Offset,
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (entry, name) = entry.map(|e| (e.path(), e.file_name())).unwrap();
        if entry.is_dir() {
            copy_folder(&entry, &to.join(name));
        } else if name != ".lock" {
            fs::copy(&entry, to.join(name)).unwrap();
        }
    }
}

fn folder(dir: &Path) -> PathBuf {
    dir.join("t-0")
}

/// Builds segments with many superseded records, and the `.cleaned` files that replace them.
fn before() -> Before {
    let temp = TempDir::new().unwrap();
    let dir = open(temp.path());
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let log = dir
        .create_log(partition, TopicId::random(), config())
        .unwrap();
    for i in 0..SEGMENTS {
        let key = format!("k{i}");
        let value = format!("v{i}");
        let shared = ("shared", value.as_str());
        log.appender()
            .append_as_leader(batch(&[(&key, &value), shared, shared]), 0, 0)
            .unwrap();
        log.appender()
            .append_as_leader(batch(&[shared]), 0, 0)
            .unwrap();
        log.appender().roll(0).unwrap();
    }
    log.appender()
        .append_as_leader(batch(&[("shared", "last")]), 0, 0)
        .unwrap();
    log.appender()
        .append_as_leader(batch(&[("active", "1")]), 0, 0)
        .unwrap();
    log.appender().roll(0).unwrap();
    let end = log.log_end_offset();
    {
        let mut state = log.local.lock_state();
        let active = state.segments().active().base_offset;
        log.local
            .wait_until(&mut state, |s| s.writer_base() == active)
            .unwrap();
    }
    log.set_high_watermark(end);
    let table = table(&log);
    dir.close().unwrap();
    drop((log, dir));
    // Clean a copy of the directory to obtain the cleaned files.
    let cleaned = TempDir::new().unwrap();
    copy_folder(temp.path(), cleaned.path());
    let dir = open(cleaned.path());
    let log = load(&dir);
    log.set_high_watermark(end);
    let cleaner = LogCleaner::new(CleanerOptions::default());
    let done = cleaner.clean_dirtiest(&[Arc::clone(&log)], 0);
    done.report().unwrap();
    assert_eq!(log.segments().count(), 2);
    for kind in CLEANED_KINDS {
        let made = kind.path(&folder(cleaned.path()), 0);
        if made.try_exists().unwrap() {
            fs::copy(
                made,
                kind.path_with_suffix(&folder(temp.path()), 0, CLEANED),
            )
            .unwrap();
        }
    }
    Before {
        dir: temp,
        table,
        end,
    }
}

impl Before {
    fn bases(&self) -> Vec<Offset> {
        let names = crate::loader::names(&folder(self.dir.path())).unwrap();
        let mut bases: Vec<_> = names
            .iter()
            .filter_map(|n| SegmentFile::parse(n))
            .filter(|(_, kind)| *kind == SegmentFile::Log)
            .map(|(base, _)| base)
            .collect();
        bases.pop(); // the active one
        bases
    }

    /// Applies `renames` to a copy and checks that it recovers without data loss.
    fn check(&self, renames: &[(PathBuf, PathBuf)]) {
        let copy = TempDir::new().unwrap();
        copy_folder(self.dir.path(), copy.path());
        let moved = |path: &Path| {
            let name = path.file_name().unwrap();
            folder(copy.path()).join(name)
        };
        for (from, to) in renames {
            rename_file(&moved(from), &moved(to), false).unwrap();
        }
        let dir = open(copy.path());
        let log = load(&dir);
        log.set_high_watermark(log.log_end_offset());
        assert_eq!(log.log_end_offset(), self.end);
        assert_eq!(table(&log), self.table);
        for name in crate::loader::names(&log.folder()).unwrap() {
            assert!(
                ![CLEANED, SWAP, DELETED]
                    .iter()
                    .any(|mark| name.ends_with(mark)),
                "{name}"
            );
        }
        // The recovered log can be cleaned again.
        let cleaner = LogCleaner::new(CleanerOptions::default());
        let _ = cleaner.clean_dirtiest(&[Arc::clone(&log)], 0);
        assert_eq!(table(&log), self.table);
        assert_eq!(cleaner.status(&[log], 0).uncleanable_partitions, 0);
    }
}

/// Returns the renames of each stage. A stage starts after all earlier stages are durable.
fn stages(steps: &[SwapStep]) -> Vec<Vec<(PathBuf, PathBuf)>> {
    let stages = steps.split(|step| *step == SwapStep::SyncFolder);
    stages
        .map(|stage| {
            let renames = stage.iter().filter_map(|step| match step {
                SwapStep::Rename { from, to, .. } => Some((from.clone(), to.clone())),
                _ => None,
            });
            renames.collect()
        })
        .collect()
}

// L-25, L-45
#[test]
fn a_swap_that_is_killed_at_any_step_loses_nothing() {
    let before = before();
    let steps = swap_steps(&folder(before.dir.path()), &before.bases());
    let renames: Vec<_> = stages(&steps).concat();
    assert!(renames.len() > 4 + 4 * 4);
    for done in 0..=renames.len() {
        before.check(&renames[..done]);
    }
}

// L-25: a power loss may keep any subset of the unflushed renames.
#[test]
fn power_loss_during_a_swap_loses_nothing() {
    let before = before();
    let stages = stages(&swap_steps(&folder(before.dir.path()), &before.bases()));
    let mut durable: Vec<(PathBuf, PathBuf)> = Vec::new();
    let mut random = 0x9E37_79B9_u32;
    for stage in stages {
        for _ in 0..12 {
            let some = stage.iter().filter(|_| {
                random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                random >> 31 == 1
            });
            let renames: Vec<_> = durable.iter().chain(some).cloned().collect();
            before.check(&renames);
        }
        durable.extend(stage);
    }
}

// L-47: the next swap reuses the `.swap` name.
#[test]
fn reader_never_opens_the_file_of_another_swap() {
    let before = before();
    let dir = open(before.dir.path());
    let log = load(&dir);
    log.set_high_watermark(before.end);
    let cleaner = LogCleaner::new(CleanerOptions::default());
    let done = cleaner.clean_dirtiest(&[Arc::clone(&log)], 0);
    done.report().unwrap();
    let cleaned = log
        .local
        .lock_state()
        .segments()
        .iter()
        .next()
        .unwrap()
        .id();
    let kind = SegmentFile::Log;
    let path = kind.path(&log.folder(), 0);
    let swap = kind.path_with_suffix(&log.folder(), 0, SWAP);
    let opened = || log.local.open_by_name(cleaned, kind, true);
    let size = |file: fs::File| file.metadata().unwrap().len();
    let own = fs::metadata(&path).unwrap().len();
    // The caller's flag is stale, and the `.swap` file belongs to the next swap.
    fs::write(&swap, b"another").unwrap();
    assert_eq!(size(opened().unwrap()), own);
    // During the swap, the final name still belongs to the replaced segment.
    fs::remove_file(&swap).unwrap();
    fs::rename(&path, &swap).unwrap();
    fs::write(&path, b"replaced").unwrap();
    log.local
        .lock_state()
        .segment_mut(0)
        .unwrap()
        .has_swap_suffix = true;
    assert_eq!(size(opened().unwrap()), own);
    // The replaced file is not used even if the `.swap` file cannot be opened.
    fs::remove_file(&swap).unwrap();
    fs::create_dir(&swap).unwrap();
    assert!(opened().is_err());
}
