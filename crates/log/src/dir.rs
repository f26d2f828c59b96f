//! State shared by the logs of a directory: write queue, open files, storage fault and background
//! tasks (L-27).

mod checkpoints;

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use strandline_env::Clock;
use strandline_types::TopicPartition;

use crate::checkpoint::{LastWritten, OffsetMap};
use crate::dir_log::DirLog;
use crate::disk_operations::DiskOperations;
use crate::error::{LogError, StorageFault};
use crate::files::FileCache;
use crate::janitor::Janitor;
use crate::last_run;
use crate::reserve::{DiskReserve, SPACE_RETRY, Urgency};
use crate::resume::file::{self as resume_file, ResumeFile};
use crate::resume::schedule::ResumeSchedule;
use crate::tail::TailBudget;
use crate::write_queue::WriteQueue;

/// Retry interval when no file handle is available.
const HANDLE_RETRY: Duration = Duration::from_millis(100);

/// Called once when the directory goes offline.
pub type OnOffline = Box<dyn Fn(&StorageFault) + Send + Sync>;

/// The partitions that failed to load, and their checkpoint entries.
#[derive(Debug, Default)]
pub(crate) struct UnloadedOffsets {
    pub(crate) partitions: HashSet<TopicPartition>,
    pub(crate) recovery: OffsetMap,
    pub(crate) log_start: OffsetMap,
    pub(crate) high_watermark: OffsetMap,
    pub(crate) cleaned_to: OffsetMap,
}

impl UnloadedOffsets {
    pub(crate) fn forget(&mut self, partition: &TopicPartition) {
        self.partitions.remove(partition);
        self.recovery.remove(partition);
        self.log_start.remove(partition);
        self.high_watermark.remove(partition);
        self.cleaned_to.remove(partition);
    }
}

pub(crate) struct DirShared {
    pub(crate) path: Arc<Path>,
    pub(crate) clock: Clock,
    pub(crate) queue: WriteQueue,
    pub(crate) files: FileCache,
    pub(crate) tail: Arc<TailBudget>,
    pub(crate) janitor: Janitor,
    pub(crate) resume_schedule: ResumeSchedule,
    /// Take this lock before that of a log's state.
    pub(crate) resume_file: Mutex<ResumeFile>,
    pub(crate) reserve: DiskReserve,
    pub(crate) operations: DiskOperations,
    /// Bytes appended and not yet written.
    pub(crate) backlog_bytes: AtomicUsize,
    /// The number of logs that have broken an invariant.
    pub(crate) halted_logs: AtomicUsize,
    /// The file system supports preallocation.
    pub(crate) can_preallocate: AtomicBool,
    pub(crate) logs: RwLock<HashMap<TopicPartition, Arc<dyn DirLog>>>,
    /// Partitions that could not be loaded. New checkpoints must preserve their offsets.
    pub(crate) unloaded: Mutex<UnloadedOffsets>,
    /// Held while a log switches to or from this directory, and while the directory closes.
    pub(crate) moving: Mutex<()>,
    checkpoints: Mutex<LastWritten>,
    /// When a checkpoint was last written or planned that could have waited for the periodic one.
    early_checkpoint: Mutex<Option<std::time::Instant>>,
    /// The checkpoint files may be out of date.
    is_changed: AtomicBool,
    /// The checkpoints must be written before the next log is created.
    is_checkpoint_stale: AtomicBool,
    /// Held during that write, so that other new logs also wait for it.
    refreshing: Mutex<()>,
    fault: OnceLock<StorageFault>,
    is_stopped: AtomicBool,
    on_offline: Mutex<Vec<OnOffline>>,
}

impl DirShared {
    pub(crate) fn new(
        path: Arc<Path>,
        tail: Arc<TailBudget>,
        open_files: usize,
        reserve: DiskReserve,
        clock: Clock,
    ) -> Arc<Self> {
        Arc::new(Self {
            resume_schedule: ResumeSchedule::new(clock.clone()),
            resume_file: Mutex::new(ResumeFile::new(Arc::clone(&path))),
            path,
            queue: WriteQueue::new(clock.clone()),
            files: FileCache::new(open_files),
            tail,
            janitor: Janitor::new(clock.clone()),
            clock,
            reserve,
            operations: DiskOperations::default(),
            backlog_bytes: AtomicUsize::new(0),
            halted_logs: AtomicUsize::new(0),
            can_preallocate: AtomicBool::new(true),
            logs: RwLock::default(),
            unloaded: Mutex::default(),
            moving: Mutex::default(),
            checkpoints: Mutex::default(),
            early_checkpoint: Mutex::default(),
            is_changed: AtomicBool::new(true),
            is_checkpoint_stale: AtomicBool::new(false),
            refreshing: Mutex::default(),
            fault: OnceLock::new(),
            is_stopped: AtomicBool::new(false),
            on_offline: Mutex::default(),
        })
    }

    pub(crate) fn fault(&self) -> Option<&StorageFault> {
        self.fault.get()
    }

    pub(crate) fn check_online(&self) -> Result<(), LogError> {
        self.fault
            .get()
            .map_or(Ok(()), |fault| Err(fault.clone().into()))
    }

    /// Like [`DirShared::check_online`], but also fails after the threads were stopped.
    pub(crate) fn check_running(&self) -> Result<(), LogError> {
        self.check_online()?;
        if self.is_stopped.load(Ordering::Acquire) {
            Err(LogError::Closed)
        } else {
            Ok(())
        }
    }

    /// Fails while the disk is full.
    pub(crate) fn check_space(&self) -> Result<(), LogError> {
        if self.reserve.is_full() {
            Err(LogError::DiskFull(Arc::clone(&self.path)))
        } else {
            Ok(())
        }
    }

    /// Like [`DirShared::check_space`], but a write with an urgency may use the reserve.
    pub(crate) fn check_room(
        &self,
        urgency: impl FnOnce() -> Option<Urgency>,
    ) -> Result<(), LogError> {
        if !self.reserve.is_full()
            || urgency().is_some_and(|urgency| self.reserve.has_room_for(urgency))
        {
            return Ok(());
        }
        Err(LogError::DiskFull(Arc::clone(&self.path)))
    }

    /// Releases the disk reserve if `error` reports a full disk.
    pub(crate) fn release_reserve_if_full(&self, error: &LogError) {
        if error.is_disk_full() {
            self.reserve.release();
        }
    }

    /// Runs `work`, retrying it from the start until a file handle is available.
    ///
    /// Used by threads that must survive a handle shortage. Acknowledgements that depend on `work`
    /// wait until it succeeds.
    pub(crate) fn with_handles<T>(
        &self,
        work: impl Fn() -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let mut is_logged = false;
        loop {
            match self.files.with_eviction(&work) {
                Err(error) if error.is_out_of_handles() => {
                    if !std::mem::replace(&mut is_logged, true) {
                        tracing::error!(
                            %error,
                            "out of file handles; writes are paused until one is free; raise the \
                             open file limit"
                        );
                    }
                    self.check_running()?;
                    self.clock.block_for(HANDLE_RETRY);
                }
                other => return other,
            }
        }
    }

    /// Like [`DirShared::with_handles`], but also waits for disk space. Gives up if `is_needed`
    /// returns false.
    ///
    /// Used for steps that cannot be undone. The writer must not call this, because it has to serve
    /// deletions while the disk is full.
    pub(crate) fn with_handles_and_space<T>(
        &self,
        is_needed: impl Fn() -> bool,
        work: impl Fn() -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        loop {
            match self.with_handles(&work) {
                Err(error) if error.is_disk_full() => {
                    self.release_reserve_if_full(&error);
                    self.check_running()?;
                    if !is_needed() {
                        return Err(LogError::Closed);
                    }
                    self.clock.block_for(SPACE_RETRY);
                }
                other => return other,
            }
        }
    }

    pub(crate) fn on_offline(&self, callback: OnOffline) {
        if let Some(fault) = self.fault.get() {
            callback(fault);
        } else {
            self.on_offline.lock().push(callback);
        }
    }

    /// Takes the directory offline and notifies its logs. All later appends and reads fail.
    pub(crate) fn go_offline(&self, operation: &'static str, path: PathBuf, source: io::Error) {
        let dir = Arc::clone(&self.path);
        let fault = StorageFault {
            dir,
            operation,
            path,
            source: Arc::new(source),
        };
        if self.fault.set(fault.clone()).is_err() {
            return;
        }
        tracing::error!(
            %fault,
            "log directory goes offline; its partitions are unavailable on this broker; check the \
             disk and restart"
        );
        for log in self.all_logs() {
            log.drop_pending(&fault.clone().into());
        }
        self.tail.sweep();
        let callbacks = std::mem::take(&mut *self.on_offline.lock());
        for callback in callbacks {
            callback(&fault);
        }
        self.distrust_unflushed();
    }

    /// Makes the next startup assume that records are missing. After a failed flush, the kernel drops the unwritten data.
    pub(crate) fn distrust_unflushed(&self) {
        if let Err(error) = last_run::revoke(&self.path) {
            tracing::debug!(%error, "cannot remove last-run from the failed log directory");
        }
        if let Err(error) = resume_file::revoke(&self.path) {
            tracing::debug!(%error, "cannot remove the resume points from the failed log directory");
        }
    }

    /// Calls [`DirShared::go_offline`] for a failed file operation. Ignores errors that only report
    /// a closed or offline directory.
    pub(crate) fn fail(&self, error: LogError) {
        match error {
            LogError::Io {
                operation,
                path,
                source,
            } => {
                let source = io::Error::new(source.kind(), source);
                self.go_offline(operation, path, source);
            }
            LogError::Storage(_) | LogError::Closed => {}
            other => {
                let source = io::Error::other(other.to_string());
                self.go_offline("use", self.path.to_path_buf(), source);
            }
        }
    }

    pub(crate) fn all_logs(&self) -> Vec<Arc<dyn DirLog>> {
        self.logs.read().values().cloned().collect()
    }

    /// Returns a guard that blocks checkpoint writes.
    pub(crate) fn hold_checkpoints(&self) -> impl Sized + '_ {
        self.checkpoints.lock()
    }

    /// Stops the threads and wakes all waiters.
    pub(crate) fn stop(&self) {
        {
            // No checkpoint may be written once the logs are removed below. It would list no logs,
            // and after a clean shutdown the next startup would trust it.
            let _guard = self.checkpoints.lock();
            self.is_stopped.store(true, Ordering::Release);
        }
        self.queue.stop();
        self.janitor.stop();
        self.resume_schedule.stop();
        let logs = std::mem::take(&mut *self.logs.write());
        for log in logs.into_values() {
            log.drop_pending(&LogError::Closed);
        }
        self.tail.sweep();
    }
}

impl fmt::Debug for DirShared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DirShared")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}
