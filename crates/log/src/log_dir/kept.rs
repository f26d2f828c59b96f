//! Keeps the logs of deleted topics until the bucket has their last records.
//!
//! **Crash safety**: one rename keeps a log. The folder's name, `<topic>-<n>.<uuid>-<numbers>-kept`, has
//! all that the checkpoints had, because a new topic may take the log's place in them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use strandline_types::{Offset, TopicId, TopicPartition};

use super::LogDir;
use crate::config::LogConfig;
use crate::error::LogError;
use crate::janitor::Task;
use crate::loader::{self, LoadRequest};
use crate::log::Log;
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::{partition_metadata, sys};

pub(super) const KEPT: &str = "-kept";
/// The folder in a damaged kept log that has its segments from before their truncation.
const ORIGINALS: &str = "originals";

/// The folder of a log that [`KeptLog::keep`] has renamed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptLog {
    /// The deleted topic.
    pub topic_id: TopicId,
    /// Index of the partition.
    pub index: i32,
    /// The log end offset when it was kept.
    pub end: Offset,
    /// Whether it had all committed records then.
    pub was_intact: bool,
    /// `None` if the log had lost its checkpoint. The folder's name then has no number for it.
    log_start: Option<Offset>,
    recovery_point: Offset,
    folder: PathBuf,
}

/// A kept log that is open for reads.
#[derive(Debug)]
pub struct OpenKeptLog {
    /// The log.
    pub log: Arc<Log>,
    /// Whether it has all committed records. A power loss may have shortened it.
    pub is_intact: bool,
}

impl Drop for OpenKeptLog {
    fn drop(&mut self) {
        self.log.local.files.evict(|_| true);
    }
}

impl KeptLog {
    /// Like [`LogLifecycle::delete`](crate::LogLifecycle::delete), but the records stay available through [`LogDir::open_kept`].
    pub fn keep(log: &Log, was_intact: bool) -> Result<Self, LogError> {
        log.local.wait_until_written()?;
        // On a full disk, the records that remain in the queue were never acknowledged.
        let index = log.partition().partition;
        let end = log.written_end_offset();
        let log_start = log.start().is_known().then(|| log.start().stored_offset());
        let recovery_point = log.recovery_point();
        let flag = u8::from(was_intact);
        let start = log_start
            .map(|offset| offset.to_string())
            .unwrap_or_default();
        let (folder, _) = log.lifecycle().stop_and_rename(&format!(
            "{index}.{start}.{recovery_point}.{end}.{flag}{KEPT}"
        ))?;
        Ok(Self {
            topic_id: log.topic_id(),
            index,
            end,
            was_intact,
            log_start,
            recovery_point,
            folder,
        })
    }

    fn parse(folder: &Path) -> Option<Self> {
        let name = folder.file_name()?.to_str()?.strip_suffix(KEPT)?;
        let mut numbers = name.rsplit_once('-')?.1.split('.');
        Some(Self {
            index: numbers.next()?.parse().ok()?,
            log_start: numbers.next()?.parse().ok(),
            recovery_point: numbers.next()?.parse().ok()?,
            end: numbers.next()?.parse().ok()?,
            was_intact: numbers.next()? == "1",
            topic_id: partition_metadata::read(folder).ok()??,
            folder: folder.to_owned(),
        })
    }
}

impl LogDir {
    /// Lists the kept logs. Blocks.
    pub fn kept_logs(&self) -> Result<Vec<KeptLog>, LogError> {
        let entries =
            fs::read_dir(self.path()).map_err(|e| LogError::io("list", self.path(), e))?;
        Ok(entries
            .flatten()
            .filter_map(|entry| KeptLog::parse(&entry.path()))
            .collect())
    }

    /// Returns `true` if the kept log is in this directory.
    pub fn has_kept(&self, kept: &KeptLog) -> bool {
        kept.folder.parent() == Some(self.path())
    }

    /// Recovers and opens a kept log. The caller must not open it twice at once. Blocks.
    pub fn open_kept(
        &self,
        kept: &KeptLog,
        partition: TopicPartition,
        config: LogConfig,
    ) -> Result<OpenKeptLog, LogError> {
        let load = |may_truncate| {
            loader::load(LoadRequest {
                partition: partition.clone(),
                topic_id: kept.topic_id,
                folder: kept.folder.as_path().into(),
                config: config.clone(),
                is_clean: false,
                power_was_lost: true,
                may_truncate,
                is_strict: false,
                stop_summary: &StopSummary::default(),
                resume_point: None,
                recovery_point: kept.recovery_point,
                is_recovery_point_known: true,
                log_start: kept.log_start,
                high_watermark: None,
                cleaned_to: None,
                recovered: &AtomicUsize::new(0),
            })
        };
        // A wrong checksum must not cost the later batches: the bucket may have the damaged one.
        let parts = match load(false) {
            Err(LogError::Corrupt { .. }) => Self::save_unflushed(kept).and_then(|()| load(true)),
            loaded => loaded,
        }?;
        let log = Log::assemble(parts, &self.shared);
        let is_intact = kept.was_intact && log.log_end_offset() >= kept.end;
        Ok(OpenKeptLog { log, is_intact })
    }

    /// Copies the segments that a recovery may truncate, once. The copies become a stray with the log.
    fn save_unflushed(kept: &KeptLog) -> Result<(), LogError> {
        let target = kept.folder.join(ORIGINALS);
        if target.try_exists().unwrap_or(false) {
            return Ok(());
        }
        let bases = loader::segment_bases(&kept.folder)?;
        let draft = target.with_extension("part");
        let flushed = bases.partition_point(|base| *base <= kept.recovery_point);
        let saved = (|| {
            strandline_env::files::create_folders(&draft)
                .map_err(|e| LogError::io("create", &*draft, e))?;
            for base in bases.iter().skip(flushed.saturating_sub(1)) {
                let [from, to] =
                    [&kept.folder, &draft].map(|folder| SegmentFile::Log.path(folder, *base));
                fs::copy(&from, &to).map_err(|e| LogError::io("copy", from, e))?;
                sys::sync_path(&to)?;
            }
            sys::sync_folder(&draft)?;
            sys::rename(&draft, &target).map_err(|e| LogError::io("rename", &*draft, e))?;
            sys::sync_parent(&target)
        })();
        if saved.is_err() {
            // The disk may be full. Otherwise the next attempt replaces the files.
            let _ = sys::remove_dir_all(&draft);
        }
        saved
    }

    /// Removes a kept log, or with `is_unique` turns it into a stray. Blocks.
    pub fn release_kept(&self, kept: &KeptLog, is_unique: bool) -> Result<(), LogError> {
        let name = kept
            .folder
            .file_name()
            .unwrap_or_default()
            .to_string_lossy();
        // The numbers make room for the longer mark.
        let stem = name.rsplitn(3, '-').last().unwrap_or_default();
        let target = self.path().join(format!(
            "{stem}-{}",
            if is_unique { "stray" } else { "delete" }
        ));
        sys::rename(&kept.folder, &target).map_err(|e| LogError::io("rename", &kept.folder, e))?;
        if !is_unique {
            self.shared.janitor.add(Task::RemoveFolder(target), 0);
        }
        Ok(())
    }
}
