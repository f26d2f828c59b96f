//! Loads all logs of a directory in parallel at startup (L-20…L-26, R-20, S-24).

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_env::in_parallel;
use strandline_types::{TopicId, TopicPartition};

use super::LogDir;
use crate::checkpoint::{self, OffsetMap};
use crate::config::LogConfig;
use crate::dir::UnloadedOffsets;
use crate::error::LogError;
use crate::folder_names::marked_name;
use crate::janitor::Task;
use crate::loader::{self, LoadRequest};
use crate::log::Log;
use crate::log_dir::folders::{may_be_partition, parse_folder_name};
use crate::log_dir::kept::KEPT;
use crate::partition_metadata;
use crate::resume::file::{self as resume_file, StoredPoints};
use crate::resume::saver;
use crate::stop_summary::StopSummary;
use crate::{last_run, sys};

/// A partition that failed to load. Its directory is left in place.
#[derive(Debug)]
pub struct FailedLog {
    /// The partition.
    pub partition: TopicPartition,
    /// The log directory that contains the partition.
    pub dir: Arc<Path>,
    /// The cause of the failure.
    pub error: LogError,
}

/// The result of [`LogDir::load_logs`].
#[derive(Debug, Default)]
pub struct LoadedLogs {
    /// Partitions that are ready.
    pub logs: Vec<Arc<Log>>,
    /// Partitions that are offline.
    pub failed: Vec<FailedLog>,
    /// Directories of unknown topics. They were renamed to `…-stray`, or removed if their creation
    /// was incomplete.
    pub strays: Vec<PathBuf>,
}

/// How long startup waits for disk space to recover its logs.
const SPACE_WAIT: Duration = Duration::from_secs(10);
const SPACE_RETRY: Duration = Duration::from_millis(100);
/// A clean log needs only a few small reads. The threads then mostly wait for the disk, so startup
/// uses this many times more of them.
const CLEAN_LOAD_FACTOR: usize = 4;

impl LogDir {
    /// Loads and recovers all partitions in parallel, and removes leftovers of deletions
    /// (L-20…L-26).
    ///
    /// `config_of` returns a partition's settings, or `None` if this broker no longer hosts it.
    /// Fails if the log directory itself is unusable. Partitions that fail to load are returned in
    /// [`LoadedLogs::failed`].
    pub fn load_logs(
        &self,
        config_of: &(dyn Fn(&TopicPartition, TopicId) -> Option<LogConfig> + Sync),
    ) -> Result<LoadedLogs, LogError> {
        let began = self.shared.clock.instant();
        let checkpoints = Checkpoints::read(self)?;
        let folders = Mutex::new(self.partition_folders()?);
        let loaded = Mutex::new(LoadedLogs::default());
        let factor = if self.was_clean { CLEAN_LOAD_FACTOR } else { 1 };
        in_parallel(self.recovery_threads * factor, || {
            loop {
                let Some((partition, folder)) = folders.lock().pop() else {
                    return;
                };
                let load = || self.load_one(&partition, &folder, &checkpoints, config_of);
                let outcome = self.with_space(began, load);
                let mut loaded = loaded.lock();
                match outcome {
                    Ok(Some(log)) => loaded.logs.push(log),
                    Ok(None) => loaded.strays.push(folder),
                    Err(error) => {
                        loaded.failed.push(FailedLog {
                            partition,
                            dir: Arc::clone(&self.shared.path),
                            error,
                        });
                    }
                }
            }
        });
        let mut loaded = loaded.into_inner();
        loaded.logs.sort_by(|a, b| a.partition().cmp(b.partition()));
        let mut logs = self.shared.logs.write();
        for log in &loaded.logs {
            logs.insert(log.partition().clone(), log.clone());
        }
        drop(logs);
        let mut unloaded = self.shared.unloaded.lock();
        let failed = loaded.failed.iter().map(|failed| failed.partition.clone());
        unloaded.partitions.extend(failed);
        for partition in &unloaded.partitions.clone() {
            let keep = |from: &OffsetMap, to: &mut OffsetMap| {
                if let Some(offset) = from.get(partition) {
                    to.insert(partition.clone(), *offset);
                }
            };
            keep(&checkpoints.recovery, &mut unloaded.recovery);
            keep(&checkpoints.log_start, &mut unloaded.log_start);
            keep(&checkpoints.high_watermark, &mut unloaded.high_watermark);
            keep(&checkpoints.cleaned_to, &mut unloaded.cleaned_to);
        }
        drop(unloaded);
        self.shared.note_change();
        // Rewrite the checkpoints without the removed partitions, so that a recreated partition
        // cannot inherit their offsets.
        self.shared.write_checkpoints()?;
        saver::begin_run(&self.shared)?;
        tracing::info!(
            dir = %self.path().display(),
            partitions = loaded.logs.len(),
            failed = loaded.failed.len(),
            closed_cleanly = self.was_clean,
            recovered_segments = checkpoints.recovered.into_inner(),
            took_ms = self.shared.clock.since(began).as_millis() as u64,
            "log directory loaded"
        );
        Ok(loaded)
    }

    /// Retries `load` while the disk is full, for up to [`SPACE_WAIT`] after `began`. A log that
    /// fails to load stays offline until the next startup.
    fn with_space<T>(
        &self,
        began: Instant,
        load: impl Fn() -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let clock = &self.shared.clock;
        loop {
            match load() {
                Err(error) if error.is_disk_full() && clock.since(began) < SPACE_WAIT => {
                    clock.block_for(SPACE_RETRY)
                }
                result => return result,
            }
        }
    }

    /// Lists the partition directories and schedules the removal of those marked as deleted.
    fn partition_folders(&self) -> Result<Vec<(TopicPartition, PathBuf)>, LogError> {
        let fail = |e| LogError::io("list", self.path(), e);
        let mut folders = Vec::new();
        for entry in fs::read_dir(self.path()).map_err(fail)? {
            let path = entry.map_err(fail)?.path();
            let Some(name) = path.file_name().and_then(|n| n.to_str()) else {
                continue;
            };
            if !path.is_dir() {
                continue;
            }
            if name.ends_with("-delete") && name.contains('.') {
                self.shared.janitor.add(Task::RemoveFolder(path), 0);
            } else if let Some(partition) = parse_folder_name(name) {
                folders.push((partition, path));
            } else if may_be_partition(&path) && !name.ends_with(KEPT) {
                tracing::warn!(
                    folder = %path.display(),
                    "skipping a directory that is not a partition"
                );
            }
        }
        Ok(folders)
    }

    pub(super) fn load_one(
        &self,
        partition: &TopicPartition,
        folder: &Path,
        checkpoints: &Checkpoints,
        config_of: &(dyn Fn(&TopicPartition, TopicId) -> Option<LogConfig> + Sync),
    ) -> Result<Option<Arc<Log>>, LogError> {
        let known_recovery_point = checkpoints.recovery.get(partition).copied();
        let recovery_point = known_recovery_point.unwrap_or(0);
        partition_metadata::repair(folder, &|id| config_of(partition, id).is_some());
        let topic_id = match partition_metadata::read(folder) {
            Ok(None) if partition_metadata::is_unfinished(folder) => {
                tracing::info!(
                    %partition,
                    "removing an empty partition directory whose creation was interrupted by a \
                     crash"
                );
                sys::remove_dir_all(folder).map_err(|e| LogError::io("remove", folder, e))?;
                return Ok(None);
            }
            Ok(id) => id.unwrap_or(TopicId::ZERO),
            // `partition.metadata` is flushed before the recovery point first advances. The power
            // loss came before that, so no records were known to be durable.
            Err(LogError::Corrupt { .. }) if self.power_was_lost && recovery_point == 0 => {
                TopicId::ZERO
            }
            Err(error) => return Err(error),
        };
        let Some(config) = config_of(partition, topic_id) else {
            let target = self.path().join(marked_name(partition, "stray"));
            tracing::debug!(%partition, to = %target.display(), "stray partition is set aside");
            sys::rename(folder, &target).map_err(|e| LogError::io("rename", folder, e))?;
            return Ok(None);
        };
        let parts = loader::load(LoadRequest {
            partition: partition.clone(),
            topic_id,
            folder: folder.into(),
            config,
            is_clean: self.was_clean,
            power_was_lost: self.power_was_lost,
            may_truncate: true,
            is_strict: checkpoints.is_strict,
            stop_summary: &checkpoints.stop_summary,
            resume_point: checkpoints.resume_points.get(partition),
            recovery_point,
            is_recovery_point_known: known_recovery_point.is_some(),
            log_start: checkpoints.log_start.get(partition).copied(),
            high_watermark: checkpoints.high_watermark.get(partition).copied(),
            cleaned_to: checkpoints.cleaned_to.get(partition).copied(),
            recovered: &checkpoints.recovered,
        })?;
        if parts.offsets.log_end < recovery_point {
            // Flushed records are missing, so this is no torn write.
            tracing::warn!(
                %partition, log_end = parts.offsets.log_end, recovery_point,
                "the log ends below its recovery point: it may lack records"
            );
            last_run::revoke(self.path())?;
        }
        let log = Log::assemble(parts, &self.shared);
        if known_recovery_point.is_none() && log.segments().count() > 1 {
            // The log is about to get a checkpoint entry. After the next crash, recovery would take
            // any compaction gap above that entry for lost records.
            if let Err(error) = log.flusher().flush() {
                last_run::revoke(self.path())?; // the kernel may have dropped the unflushed records
                return Err(error);
            }
        }
        Ok(Some(log))
    }
}

/// The checkpoints read at startup. An unreadable file counts as empty, which causes extra recovery
/// work but no data loss.
pub(super) struct Checkpoints {
    recovery: OffsetMap,
    log_start: OffsetMap,
    high_watermark: OffsetMap,
    cleaned_to: OffsetMap,
    /// Empty unless the last shutdown was clean.
    stop_summary: StopSummary,
    /// Empty unless only the process was killed.
    resume_points: StoredPoints,
    /// Number of segments that needed recovery.
    recovered: AtomicUsize,
    is_strict: bool,
}

impl Checkpoints {
    /// Returns the entries of one partition that has failed to load.
    pub(super) fn of(
        offsets: &UnloadedOffsets,
        partition: &TopicPartition,
        is_strict: bool,
    ) -> Self {
        let only = |all: &OffsetMap| {
            let entry = all
                .get(partition)
                .map(|offset| (partition.clone(), *offset));
            entry.into_iter().collect()
        };
        Self {
            recovery: only(&offsets.recovery),
            log_start: only(&offsets.log_start),
            high_watermark: only(&offsets.high_watermark),
            cleaned_to: only(&offsets.cleaned_to),
            stop_summary: StopSummary::default(),
            resume_points: StoredPoints::default(),
            recovered: AtomicUsize::new(0),
            is_strict,
        }
    }

    fn read(log_dir: &LogDir) -> Result<Self, LogError> {
        let dir = log_dir.path();
        let read = |name: &str| -> OffsetMap {
            checkpoint::read(&dir.join(name)).unwrap_or_else(|error| {
                tracing::warn!(
                    %error,
                    "an unreadable checkpoint is ignored; recovery may take longer"
                );
                OffsetMap::new()
            })
        };
        let was_killed = !log_dir.was_clean && !log_dir.power_was_lost;
        // As in Kafka, an operator removes this checkpoint to have all batches checked.
        let may_resume =
            was_killed && matches!(dir.join(checkpoint::RECOVERY_POINT).try_exists(), Ok(true));
        // Valid points stay on the disk, so that they also serve after a kill during this start.
        let resume_points = may_resume.then(|| StoredPoints::read(dir)).flatten();
        let mut stop_summary = None;
        if resume_points.is_none() {
            resume_file::revoke(dir)?;
            let taken = StopSummary::take(dir);
            stop_summary = log_dir.was_clean.then_some(taken);
        }
        Ok(Self {
            recovery: read(checkpoint::RECOVERY_POINT),
            log_start: read(checkpoint::LOG_START),
            high_watermark: read(checkpoint::HIGH_WATERMARK),
            cleaned_to: read(checkpoint::CLEANED_TO),
            stop_summary: stop_summary.unwrap_or_default(),
            resume_points: resume_points.unwrap_or_default(),
            recovered: AtomicUsize::new(0),
            is_strict: log_dir.spares_damaged_logs,
        })
    }
}
