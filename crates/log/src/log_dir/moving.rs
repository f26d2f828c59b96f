//! Moves a log from one log directory to another: copies its files step by step, and then switches.
//!
//! **Crash safety**: the copy has a name that startup removes. `log_dir/relocate.rs` describes the switch.
//! **Cancellation**: dropping a [`LogMove`] removes the copy.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strandline_types::{Offset, TopicPartition};

use super::LogDir;
use crate::error::LogError;
use crate::folder_names::{MOVED, marked_name};
use crate::janitor::Task;
use crate::log::Log;
use crate::log_dir::folders::parse_folder_name;
use crate::log_dir::relocate::relocate;
use crate::segment::{SegmentFile, SegmentId};
use crate::swap_steps::{CLEANED, DELETED, SWAP};
use crate::{loader, sys};

const BUFFER_BYTES: u64 = 1 << 20;

/// A move in progress.
#[derive(Debug)]
pub struct LogMove {
    log: Arc<Log>,
    target: Arc<LogDir>,
    copy: PathBuf,
    /// The log's file generation when `copied` was filled. A truncation changes it.
    generation: u64,
    copied: HashMap<String, Part>,
}

/// The state of a move after a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MoveProgress {
    /// The bytes that the step copied.
    pub step_bytes: u64,
    /// The size of the copied batches.
    pub log_bytes: u64,
    /// An upper bound for the number of offsets that the copy lacks.
    pub offset_lag: i64,
    /// Whether the step reached the end of the log.
    pub is_caught_up: bool,
}

/// The first bytes of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Part {
    /// The file's segment, if these bytes cannot change as long as the segment exists.
    stable_in: Option<SegmentId>,
    /// The segment's base offset, if the file holds batches.
    batches_from: Option<Offset>,
    bytes: u64,
}

impl LogMove {
    /// Returns `true` if the partition's name leaves room for the marks of a move, as in Kafka.
    pub fn is_name_short_enough(partition: &TopicPartition) -> bool {
        marked_name(partition, "future").starts_with(&format!("{partition}."))
    }

    /// Starts to move `log` to `target`. Fails if `target` has this partition or is not writable.
    pub fn start(log: Arc<Log>, target: Arc<LogDir>) -> Result<Self, LogError> {
        target.shared.check_running()?;
        let partition = log.partition();
        if target.has_folder(partition) != Some(false) || !Self::is_name_short_enough(partition) {
            return Err(LogError::AlreadyExists(partition.clone()));
        }
        let copy = target.path().join(marked_name(partition, "delete"));
        sys::create_dir(&copy).map_err(|e| LogError::io("create", &copy, e))?;
        Ok(Self {
            generation: log.local.files.generation(),
            copied: HashMap::new(),
            log,
            target,
            copy,
        })
    }

    /// Copies about `max_bytes` more bytes. Blocks. The move cannot continue after an error.
    pub fn step(&mut self, max_bytes: u64) -> Result<MoveProgress, LogError> {
        self.copy_files(Some(max_bytes))
    }

    /// Copies the rest and switches the log to the target. Blocks, and delays the log's writes.
    pub fn finish(mut self) -> Result<(), LogError> {
        let log = Arc::clone(&self.log);
        let target = Arc::clone(&self.target);
        let copy = self.copy.clone();
        relocate(&log, &target.shared, &copy, || {
            self.copy_files(None)?;
            sys::sync_folder(&copy)
        })
    }

    /// Without `max_bytes`, the log must be paused, and the copy becomes complete.
    fn copy_files(&mut self, max_bytes: Option<u64>) -> Result<MoveProgress, LogError> {
        self.target.shared.check_running()?;
        self.target.shared.check_space()?;
        let is_final = max_bytes.is_none();
        let generation = self.log.local.files.generation();
        let Some(files) = self.files(is_final)? else {
            // A swap takes a moment. It outlasts the pause only if it has failed.
            return match is_final {
                true => Err(LogError::Closed),
                false => Ok(self.progress(0, Some(self.log.local_log_start_offset()))),
            };
        };
        let is_truncated = std::mem::replace(&mut self.generation, generation) != generation;
        let is_current = |name: &String, copied: &Part| {
            let now = files.binary_search_by(|(other, _)| other.cmp(name));
            !is_truncated && now.is_ok_and(|at| copied.is_start_of(&files[at].1))
        };
        for (name, _) in self
            .copied
            .extract_if(|name, copied| !is_current(name, copied))
        {
            sys::remove_if_exists(&self.copy.join(name))?;
        }
        let mut step_bytes = 0;
        for (name, mut file) in files {
            let from = self.copied.get(&name).map(|copied| copied.bytes);
            if from == Some(file.bytes) {
                continue;
            }
            let from = from.unwrap_or(0);
            let end = file.bytes;
            if let Some(max_bytes) = max_bytes
                && file.batches_from.is_some()
            {
                file.bytes = end.min(from + max_bytes.saturating_sub(step_bytes));
            }
            match copy_range(
                &self.log.folder().join(&name),
                &self.copy.join(&name),
                from..file.bytes,
            ) {
                // Retention, the cleaner or a truncation has changed the file. A later step starts again.
                Err(error) if error.is_not_found() && !is_final => file.stable_in = None,
                copied => copied?,
            }
            step_bytes += file.bytes - from;
            self.copied.insert(name, file);
            if file.bytes < end {
                return Ok(self.progress(step_bytes, file.batches_from));
            }
        }
        Ok(self.progress(step_bytes, None))
    }

    /// Lists the files to copy, sorted by name. Files that still change wait for the final step.
    /// Returns `None` while the cleaner replaces segments.
    fn files(&self, is_final: bool) -> Result<Option<Vec<(String, Part)>>, LogError> {
        let state = self.log.local.lock_state();
        match self.log.local.check_open(&state) {
            Err(LogError::Closed) if state.is_truncating() => return Ok(None),
            checked => checked?,
        }
        if state.cleaning().is_swapping {
            return Ok(None);
        }
        let segments = state.segments().iter();
        let segments =
            segments.map(|segment| (segment.base_offset, (segment.id(), segment.written_size)));
        let segments: HashMap<_, _> = segments.collect();
        let writer_base = state.writer_base();
        drop(state);
        let mut files = Vec::new();
        for name in loader::names(&self.log.folder())? {
            let parsed = SegmentFile::parse(&name);
            let segment = parsed.and_then(|(base, _)| segments.get(&base));
            let is_leftover = [CLEANED, SWAP, DELETED, ".tmp"]
                .iter()
                .any(|end| name.ends_with(end));
            let (stable_in, written) = match (parsed, segment) {
                _ if is_leftover => continue,
                (Some((_, SegmentFile::Log)), Some((id, size))) => (Some(*id), Some(*size)),
                (Some((base, _)), Some((id, _))) if base < writer_base => (Some(*id), None),
                (Some((_, kind)), None) if kind != SegmentFile::ProducerSnapshot => continue,
                _ if is_final => (None, None),
                _ => continue,
            };
            let path = self.log.folder().join(&name);
            let bytes = match written
                .map_or_else(|| fs::metadata(&path).map(|metadata| metadata.len()), Ok)
            {
                Err(e) if e.kind() == io::ErrorKind::NotFound && !is_final => continue,
                bytes => bytes.map_err(|e| LogError::io("stat", path, e))?,
            };
            let batches_from = written.and(stable_in).map(|id| id.base_offset);
            files.push((
                name,
                Part {
                    stable_in,
                    batches_from,
                    bytes,
                },
            ));
        }
        Ok(Some(files))
    }

    /// `missing_from` is the base offset of the first incomplete segment.
    fn progress(&self, step_bytes: u64, missing_from: Option<Offset>) -> MoveProgress {
        let batches = self
            .copied
            .values()
            .filter(|file| file.batches_from.is_some());
        MoveProgress {
            step_bytes,
            log_bytes: batches.map(|file| file.bytes).sum(),
            offset_lag: missing_from.map_or(0, |from| self.log.log_end_offset() - from),
            is_caught_up: missing_from.is_none(),
        }
    }
}

impl Drop for LogMove {
    fn drop(&mut self) {
        // After the switch, nothing has this name.
        let removal = Task::RemoveFolder(self.copy.clone());
        self.target.shared.janitor.add(removal, 0);
    }
}

impl Part {
    fn is_start_of(&self, file: &Self) -> bool {
        let may_grow = self.batches_from.is_some() && self.bytes < file.bytes;
        self.stable_in.is_some()
            && self.stable_in == file.stable_in
            && (may_grow || self.bytes == file.bytes)
    }
}

/// Copies a range and the modification time, and flushes the copy. A source that is too short
/// counts as not found.
fn copy_range(from: &Path, to: &Path, range: std::ops::Range<u64>) -> Result<(), LogError> {
    let read = |e| LogError::io("read", from, e);
    let write = |e| LogError::io("write", to, e);
    let source = sys::open(from, false).map_err(read)?;
    let copy = sys::open(to, true).map_err(write)?;
    let mut buffer = vec![0; BUFFER_BYTES.min(range.end - range.start) as usize];
    for position in range.clone().step_by(BUFFER_BYTES as usize) {
        buffer.truncate(BUFFER_BYTES.min(range.end - position) as usize);
        if sys::read_up_to(&source, &mut buffer, position).map_err(read)? < buffer.len() {
            return Err(read(io::ErrorKind::NotFound.into()));
        }
        sys::write_all_at(&copy, &buffer, position).map_err(write)?;
    }
    // Retention uses this time for batches without timestamps.
    let modified = source.metadata().and_then(|metadata| metadata.modified());
    copy.set_modified(modified.map_err(read)?).map_err(write)?;
    sys::sync_data(&copy).map_err(write)
}

impl LogDir {
    /// Returns whether the partition has a directory here, or `None` if that cannot be read.
    pub fn has_folder(&self, partition: &TopicPartition) -> Option<bool> {
        self.path().join(partition.to_string()).try_exists().ok()
    }

    /// Completes or undoes the moves out of this directory that a crash interrupted. Call it before
    /// [`LogDir::load_logs`].
    ///
    /// `exists` says whether any log directory has the partition. If it does not know, the
    /// partition's files stay untouched until a later startup.
    pub fn resolve_moves(
        &self,
        exists: &dyn Fn(&TopicPartition) -> Option<bool>,
    ) -> Result<(), LogError> {
        for name in loader::names(self.path())? {
            let marked = name
                .strip_suffix(MOVED)
                .and_then(|name| name.strip_suffix('-'));
            let partition = marked.and_then(|name| parse_folder_name(name.rsplit_once('.')?.0));
            let Some(partition) = partition else { continue };
            let Some(is_complete) = exists(&partition) else {
                // As for a log that fails to load, keep its checkpoints and the need for recovery.
                self.shared.unloaded.lock().partitions.insert(partition);
                continue;
            };
            let to = match is_complete {
                true => marked_name(&partition, "delete"),
                false => partition.to_string(),
            };
            tracing::info!(%partition, is_complete, "resolving an interrupted move between log directories");
            let from = self.path().join(name);
            sys::rename(&from, &self.path().join(to))
                .map_err(|e| LogError::io("rename", from, e))?;
            sys::sync_folder(self.path())?;
        }
        Ok(())
    }
}
