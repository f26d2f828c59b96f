//! A locked log directory: opening, creating logs, checkpointing and clean shutdown (L-20…L-27,
//! S-24).

mod damaged;
mod folders;
mod kept;
mod load;
mod moving;
mod relocate;
mod restore;
mod space;
mod standing;
mod strays;

use std::fmt;
use std::fs;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use strandline_env::{Next, Wakeup, Worker, in_parallel};
use strandline_types::{TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::dir::{DirShared, OnOffline};
pub use crate::dir_options::LogDirOptions;
use crate::error::{LogError, StorageFault};
use crate::folder_names::marked_name;
use crate::loader;
use crate::log::Log;
use crate::log_parts::LogParts;
use crate::next_producer_id::NextProducerId;

use crate::disk_operations::Operation;

use crate::reserve::DiskReserve;
use crate::resume::saver;
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::tail::TailBudget;
pub use kept::{KeptLog, OpenKeptLog};
pub use load::{FailedLog, LoadedLogs};

use crate::janitor::Task;
use crate::last_run::{self, LastRun};
use crate::{meta_properties, partition_metadata, sys, writers};

pub use moving::{LogMove, MoveProgress};
pub use restore::RemoteStart;

/// How many producer ids may have been allocated since the backup from which the metadata was
/// restored. A thousand new producers per second would use this many ids in two years.
const MAX_LOST_PRODUCER_IDS: i64 = 1 << 36;

/// Maximum number of changed logs that a clean shutdown flushes file by file. Above this it flushes
/// the whole file system at once, because each file flush costs a device round trip.
const MAX_INDIVIDUAL_FLUSHES: usize = 4;

/// An exclusively locked log directory with its writers and its background threads. Dropping it
/// without [`LogDir::close`] is like a crash: the next startup runs recovery.
pub struct LogDir {
    shared: Arc<DirShared>,
    directory_id: String,
    recovery_threads: usize,
    spares_damaged_logs: bool,
    was_clean: bool,
    power_was_lost: bool,
    /// The directory had partitions when it was opened.
    was_used: bool,
    last_run: Option<LastRun>,
    next_producer_id: NextProducerId,
    is_closed: AtomicBool,
    strays: Mutex<Strays>,
    threads: Mutex<Vec<Worker>>,
    _lock: sys::FileLock,
}

impl LogDir {
    /// Opens or creates a log directory and starts its threads.
    ///
    /// Fails on I/O errors, or if the directory is locked by another process, belongs to another
    /// cluster or node, or has partitions but no `meta.properties`.
    pub fn open(path: impl AsRef<Path>, options: LogDirOptions) -> Result<Arc<Self>, LogError> {
        let path: Arc<Path> = path.as_ref().into();
        strandline_env::files::create_folders(&path)
            .map_err(|e| LogError::io("create", path.to_path_buf(), e))?;
        let lock_path = path.join(".lock");
        let lock =
            sys::open(&lock_path, true).map_err(|e| LogError::io("open", lock_path.clone(), e))?;
        let lock = sys::try_lock(lock).map_err(|e| LogError::io("lock", lock_path, e))?;
        let lock = lock.ok_or_else(|| LogError::DirectoryInUse(path.to_path_buf()))?;
        folders::reject_foreign_partitions(&path)?;
        // Open the reserve first. On a full disk, this frees space for the writes below.
        let reserve = DiskReserve::open(&path, options.reserve_bytes);
        let directory_id = meta_properties::claim(&path, &options.cluster_id, options.node_id.0)?;
        let was_clean = meta_properties::take_clean_marker(&path)?;
        let power_was_lost = meta_properties::note_start(&path, was_clean)?;
        let last_run = LastRun::examine(&path, was_clean)?;
        let was_used = has_partitions(&path)?;
        let tail = options.tail;
        let open_files = options.open_files;
        let shared = DirShared::new(path, tail, open_files, reserve, options.clock);
        let dir = Self {
            shared: Arc::clone(&shared),
            directory_id,
            recovery_threads: options.recovery_threads.max(1),
            spares_damaged_logs: options.spares_damaged_logs,
            was_clean,
            power_was_lost,
            was_used,
            last_run,
            next_producer_id: NextProducerId::read(&shared.path),
            is_closed: AtomicBool::new(false),
            strays: Mutex::default(),
            threads: Mutex::default(),
            _lock: lock,
        };
        let mut standby = writers::Standby::new(Arc::clone(&shared));
        dir.spawn("log-standby", &shared.queue.standby, move || standby.step())?;
        let save = saver::step(Arc::clone(&shared));
        dir.spawn("log-resume", &shared.resume_schedule.changed, save)?;
        dir.spawn("log-janitor", &shared.janitor.ready.clone(), move || {
            // Without this thread, nothing would be flushed or removed.
            catch_unwind(AssertUnwindSafe(|| shared.janitor.step())).unwrap_or_else(|_| {
                let source = io::Error::other("the background thread panicked");
                shared.go_offline("use", shared.path.to_path_buf(), source);
                Next::End
            })
        })?;
        Ok(Arc::new(dir))
    }

    fn spawn(
        &self,
        name: &'static str,
        wakeup: &Wakeup,
        step: impl FnMut() -> Next + Send + 'static,
    ) -> Result<(), LogError> {
        let thread = Worker::start(name, self.shared.clock.clone(), wakeup.clone(), step);
        let thread = thread.map_err(|e| LogError::io("start a thread for", self.path(), e))?;
        self.threads.lock().push(thread);
        Ok(())
    }

    pub(crate) fn shared(&self) -> &Arc<DirShared> {
        &self.shared
    }

    /// Returns the directory.
    pub fn path(&self) -> &Path {
        &self.shared.path
    }

    /// Returns the budget of the in-memory tail.
    pub fn tail(&self) -> &Arc<TailBudget> {
        &self.shared.tail
    }

    /// Returns the directory id in Kafka's format.
    pub fn directory_id(&self) -> &str {
        &self.directory_id
    }

    /// Returns true if the last process that used the directory closed it cleanly.
    pub fn was_closed_cleanly(&self) -> bool {
        self.was_clean
    }

    /// Returns the highest broker epoch that used the directory, or -1.
    pub fn last_broker_epoch(&self) -> i64 {
        self.last_run.as_ref().map_or(-1, |run| run.broker_epoch)
    }

    /// Returns true if the directory still has every record that it acknowledged. `broker_epoch` is
    /// the epoch of the broker's last run.
    ///
    /// Returns false for a restored backup, a copied disk, or after a power loss, until the broker
    /// has checked the bucket ([`LogDir::begin_run`]).
    pub fn is_complete(&self, broker_epoch: Option<i64>) -> bool {
        let Some(run) = &self.last_run else {
            // A new directory cannot have lost any records.
            return !self.was_used;
        };
        let is_newest = broker_epoch.is_none_or(|epoch| run.broker_epoch >= epoch);
        // Recovery removes the `last-run` file when it truncates a log at a corrupt batch.
        let is_whole = !last_run::is_revoked(self.path());
        is_newest && is_whole && !self.power_was_lost && run.is_intact
    }

    /// Records the broker epoch of this run. Set `is_complete` if no records can be missing, or if the
    /// logs were already compared with the bucket. If this call fails, the next startup compares
    /// them with the bucket.
    pub fn begin_run(&self, broker_epoch: i64, is_complete: bool) -> Result<(), LogError> {
        self.shared.check_running()?;
        if self.power_was_lost && is_complete {
            meta_properties::forget_power_loss(self.path())?;
        }
        last_run::begin_run(self.path(), broker_epoch, is_complete)
    }

    /// Returns the first unallocated producer id according to this directory. `known` is the value
    /// in the metadata.
    pub fn next_producer_id(&self, known: i64) -> i64 {
        let noted = known.max(self.next_producer_id.get());
        // Clients can send any id. Ignore ids far above the allocated range, because continuing
        // from such an id could exhaust the id space.
        let limit = noted.saturating_add(MAX_LOST_PRODUCER_IDS);
        let logs = self.logs();
        let ids = logs
            .iter()
            .filter_map(|log| log.producers().highest_id(limit));
        ids.max().map_or(noted, |id| noted.max(id + 1))
    }

    /// Stores the next unallocated producer id, in case older metadata is restored later.
    pub fn note_next_producer_id(&self, next: i64) -> Result<(), LogError> {
        self.shared.check_running()?;
        self.next_producer_id.raise(next)
    }

    /// Returns true if the machine restarted or the file system was unmounted without a clean
    /// shutdown, so unflushed data may be lost. Killing only the process loses no written data. Stays true across restarts until
    /// [`LogDir::begin_run`] is called with `is_complete` set.
    pub fn power_was_lost(&self) -> bool {
        self.power_was_lost
    }

    /// Returns true after an I/O error took the directory offline. All operations then fail.
    pub fn is_offline(&self) -> bool {
        self.shared.fault().is_some()
    }

    /// Returns the number of logs that are offline because they have broken an invariant.
    pub fn halted_logs(&self) -> usize {
        self.shared
            .halted_logs
            .load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Returns the error that took the directory offline.
    pub fn fault(&self) -> Option<StorageFault> {
        self.shared.fault().cloned()
    }

    /// Registers a callback that runs once when the directory goes offline, or immediately if it
    /// already is.
    pub fn on_offline(&self, callback: OnOffline) {
        self.shared.on_offline(callback);
    }

    /// Returns the bytes appended but not yet written. Steady growth means that the device is too
    /// slow.
    pub fn backlog_bytes(&self) -> usize {
        self.shared.backlog_bytes.load(Ordering::Relaxed)
    }

    /// Returns the log of a partition.
    pub fn log(&self, partition: &TopicPartition) -> Option<Arc<Log>> {
        let entry = self.shared.logs.read().get(partition).cloned();
        entry.and_then(Log::of_entry)
    }

    /// Returns all logs in arbitrary order.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        let entries = self.shared.all_logs();
        entries.into_iter().filter_map(Log::of_entry).collect()
    }

    /// Returns the number of logs.
    pub fn log_count(&self) -> usize {
        self.shared.logs.read().len()
    }

    /// Creates the log of a new partition. Fails if the log exists, or if the directory is offline
    /// or not writable.
    pub fn create_log(
        &self,
        partition: TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
    ) -> Result<Arc<Log>, LogError> {
        self.shared.check_running()?;
        self.shared.write_stale_checkpoints()?;
        let folder: Arc<Path> = self.path().join(partition.to_string()).into();
        let _running = self.shared.operations.begin(Operation::Write);
        // Hold the lock so that two threads cannot create the same log.
        let mut logs = self.shared.logs.write();
        match sys::create_dir(&folder) {
            Ok(()) => {}
            Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => {
                return Err(LogError::AlreadyExists(partition));
            }
            Err(e) => return Err(LogError::io("create", folder.to_path_buf(), e)),
        }
        let path = SegmentFile::Log.path(&folder, 0);
        let made = partition_metadata::write(&folder, topic_id).and_then(|()| {
            sys::open(&path, true).map_err(|e| LogError::io("create", path.clone(), e))
        });
        if let Err(error) = made {
            let _ = sys::remove_dir_all(&folder); // a partial log would block a retry
            return Err(error);
        }
        let now_ms = loader::modified_ms(&path);
        let parts = LogParts::empty(partition.clone(), topic_id, folder, config, now_ms);
        let log = Log::assemble(parts, &self.shared);
        logs.insert(partition, log.clone());
        self.shared.note_change();
        Ok(log)
    }

    /// Deletes the directory of a partition in [`LoadedLogs::failed`]. It is renamed immediately
    /// and removed in the background. A missing directory is not an error.
    pub fn delete_unloaded(&self, partition: &TopicPartition) -> Result<(), LogError> {
        if self.shared.logs.read().contains_key(partition) {
            return Err(LogError::AlreadyExists(partition.clone()));
        }
        let folder = self.path().join(partition.to_string());
        let target = self.path().join(marked_name(partition, "delete"));
        match sys::rename(&folder, &target) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
            Err(e) => return Err(LogError::io("rename", folder, e)),
            Ok(()) => self.shared.janitor.add(Task::RemoveFolder(target), 0),
        }
        let mut unloaded = self.shared.unloaded.lock();
        unloaded.forget(partition);
        self.shared.mark_checkpoints_stale();
        Ok(())
    }

    /// Writes the checkpoints that changed. Blocks on disk I/O.
    ///
    /// Fails if the directory is offline. If file handles or disk space run out, the next call
    /// retries the write. Any other error takes the directory offline.
    pub fn checkpoint(&self) -> Result<(), LogError> {
        self.shared.check_running()?;
        let _running = self.shared.operations.begin(Operation::Flush);
        self.shared.write_checkpoints().inspect_err(|error| {
            self.shared.release_reserve_if_full(error);
            if !error.is_transient() {
                self.shared.fail(error.clone());
            }
        })
    }

    /// Shuts down cleanly: writes and flushes all batches, indexes and snapshots. Blocks. All later
    /// operations fail.
    ///
    /// Also writes the clean shutdown marker, which lets the next startup skip recovery. The marker
    /// is omitted after an error, or if a partition failed to load or is halted.
    pub fn close(&self) -> Result<(), LogError> {
        if self.is_closed.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        let _no_move = self.shared.moving.lock();
        let result = self.close_logs();
        self.stop();
        if result
            .as_ref()
            .is_err_and(|error| matches!(error, LogError::Io { .. }) && !error.is_transient())
        {
            self.shared.distrust_unflushed();
        }
        if let Err(error) = &result {
            tracing::error!(
                dir = %self.path().display(), %error,
                "cannot close the log directory cleanly; the next startup will run recovery"
            );
        }
        result
    }

    fn close_logs(&self) -> Result<(), LogError> {
        self.shared.check_online()?;
        let changed = self.close_files()?;
        if changed.len() > MAX_INDIVIDUAL_FLUSHES {
            let files = &self.shared.files;
            files.with_eviction(|| sys::sync_file_system(self.path()))?;
        } else {
            changed
                .iter()
                .try_for_each(|log| log.flusher().flush_closed())?;
        }
        changed
            .iter()
            .for_each(|log| log.flusher().mark_fully_flushed());
        self.shared.note_change(); // never skip the final checkpoints
        self.shared.write_checkpoints()?;
        self.shared.resume_file.lock().remove()?;
        self.put_clean_marker()
    }

    /// Writes the clean shutdown marker, which makes the next startup trust all logs.
    fn put_clean_marker(&self) -> Result<(), LogError> {
        let unloaded = self.shared.unloaded.lock().partitions.len();
        let halted = self.halted_logs();
        if unloaded + halted > 0 {
            // Without the marker, these partitions are recovered once the operator repairs them.
            // The other logs are fully flushed, so they need no recovery either way.
            tracing::warn!(
                dir = %self.path().display(), unloaded, halted,
                "skipping the clean shutdown marker because some partitions failed to load or are halted"
            );
            return Ok(());
        }
        let mut summary = StopSummary::default();
        for log in self.logs() {
            let partition = log.partition().clone();
            let state = log.local.lock_state();
            let segments = state.segments();
            summary.add(partition, &log.folder(), segments, log.log_end_offset());
        }
        if let Err(error) = summary.write(self.path()) {
            tracing::warn!(
                %error,
                "cannot write the segment summary; the next startup will check every segment"
            );
        }
        self.shared.check_online()?; // after a concurrent failure, data may be unflushed
        meta_properties::put_clean_marker(self.path())
    }

    /// Closes the files of all logs in parallel. Returns the logs that had changed.
    fn close_files(&self) -> Result<Vec<Arc<Log>>, LogError> {
        let logs = Mutex::new(self.logs());
        let changed = Mutex::new(Vec::new());
        let failed = Mutex::new(Ok(()));
        in_parallel(self.recovery_threads, || {
            loop {
                let Some(log) = logs.lock().pop() else { return };
                match log.lifecycle().close_files() {
                    Ok(true) => changed.lock().push(log),
                    Ok(false) | Err(LogError::Deleted(_)) => {}
                    Err(error) => *failed.lock() = Err(error),
                }
            }
        });
        failed.into_inner().map(|()| changed.into_inner())
    }

    fn stop(&self) {
        self.shared.stop();
        // A callback of a writer may be dropping the directory, and the standby waits for all writers.
        if writers::is_writer_of(&self.shared) {
            return;
        }
        let threads = std::mem::take(&mut *self.threads.lock());
        threads.into_iter().for_each(Worker::join);
    }
}

fn has_partitions(path: &Path) -> Result<bool, LogError> {
    let fail = |e| LogError::io("list", path, e);
    for entry in fs::read_dir(path).map_err(fail)? {
        if folders::may_be_partition(&entry.map_err(fail)?.path()) {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Drop for LogDir {
    fn drop(&mut self) {
        self.stop();
    }
}

impl fmt::Debug for LogDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogDir")
            .field("path", &self.path())
            .finish_non_exhaustive()
    }
}

/// Number and size of the stray directories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Strays {
    /// Number of directories.
    pub folders: u64,
    /// Size of their files.
    pub bytes: u64,
}

#[cfg(test)]
mod tests {
    use strandline_types::{BrokerId, Offset, TopicName};

    use super::*;
    use crate::tests::batches::BatchSpec;

    fn open(folder: &Path) -> Arc<LogDir> {
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        LogDir::open(folder, options).unwrap()
    }

    fn create(dir: &LogDir) -> Arc<Log> {
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let config = LogConfig::default();
        dir.create_log(partition, TopicId::random(), config)
            .unwrap()
    }

    // L-20
    #[test]
    fn fault_during_shutdown_prevents_the_clean_marker() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(folder.path());
        create(&dir);
        dir.close_files().unwrap();
        let source = std::io::ErrorKind::StorageFull.into();
        dir.shared.go_offline("flush", folder.path().into(), source);
        assert!(matches!(dir.put_clean_marker(), Err(LogError::Storage(_))));
        drop(dir);
        assert!(!open(folder.path()).was_closed_cleanly());
    }

    // L-20: after a clean shutdown, startup trusts the recovery points and treats missing ones as
    // 0.
    #[test]
    fn no_checkpoint_is_written_after_shutdown() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(folder.path());
        create(&dir);
        dir.close().unwrap();
        let path = folder.path().join(crate::checkpoint::RECOVERY_POINT);
        let before = fs::read_to_string(&path).unwrap();
        // Simulate a thread that passed `check_running` just before the shutdown.
        assert!(matches!(
            dir.shared.write_checkpoints(),
            Err(LogError::Closed)
        ));
        assert_eq!(fs::read_to_string(&path).unwrap(), before);
        assert!(!dir.is_offline());
    }

    // An idle directory is not written to.
    #[test]
    fn checkpoint_is_rewritten_only_after_a_change() {
        use std::os::unix::fs::MetadataExt;
        let folder = tempfile::tempdir().unwrap();
        let dir = open(folder.path());
        let log = create(&dir);
        let path = folder.path().join(crate::checkpoint::HIGH_WATERMARK);
        let file = || {
            dir.checkpoint().unwrap();
            (
                fs::metadata(&path).unwrap().ino(),
                fs::read_to_string(&path).unwrap(),
            )
        };
        let starts = || fs::read_to_string(folder.path().join(crate::checkpoint::LOG_START));
        let empty = file();
        assert_eq!(file(), empty);
        // L-26: a tiered log always has an entry in the log start checkpoint.
        for (remote, lines) in [
            (true, "0\n2\n__checksum -1 1600435876\nt 0 0\n"),
            (false, "0\n0\n"),
        ] {
            log.update_config(LogConfig {
                remote,
                ..LogConfig::default()
            });
            dir.checkpoint().unwrap();
            assert_eq!(starts().unwrap(), lines);
        }
        let appended = log
            .appender()
            .append_as_leader(BatchSpec::default().build(), 0, 0);
        appended.unwrap();
        let end = log.log_end_offset();
        log.set_high_watermark(end);
        let full = file();
        assert_ne!(full.0, empty.0);
        assert!(full.1.ends_with(&format!(" {end}\n")), "{}", full.1);
        assert_eq!(file(), full);
        log.start().advance_to(1).unwrap();
        dir.checkpoint().unwrap();
        assert!(starts().unwrap().ends_with("\nt 0 1\n"));
        // Recreate the log. Its offsets start at 0 again.
        log.lifecycle().delete().unwrap();
        create(&dir);
        assert_eq!(file().1, empty.1);
    }

    #[test]
    fn a_raised_start_counts_as_saved_only_once_the_checkpoint_has_it() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(folder.path());
        let log = create(&dir);
        log.update_config(LogConfig {
            remote: true,
            ..LogConfig::default()
        });
        let batch = BatchSpec::default().build();
        log.appender().append_as_leader(batch, 0, 0).unwrap();
        let starts = || fs::read_to_string(folder.path().join(crate::checkpoint::LOG_START));
        assert!(!log.start().persist_in_background());

        // In the second round, the start was lowered in between.
        for _ in 0..2 {
            log.start().advance_to(1).unwrap();
            assert_eq!(log.start().offset_after_crash(), Some(0));
            while log.start().persist_in_background() {
                std::thread::yield_now();
            }
            assert!(starts().unwrap().ends_with("\nt 0 1\n"));
            log.start().restore(0).unwrap();
            dir.checkpoint().unwrap();
        }
    }

    // When `checkpoint` returns, the files include all changes made before the call.
    #[test]
    fn checkpoint_waits_for_a_concurrent_write() {
        let folder = tempfile::tempdir().unwrap();
        let dir = open(folder.path());
        let count = 200;
        let path = folder.path().join(crate::checkpoint::HIGH_WATERMARK);
        std::thread::scope(|scope| {
            for index in 0..2 {
                let dir = &dir;
                let path = &path;
                scope.spawn(move || {
                    let partition = TopicPartition::new(TopicName::new("t").unwrap(), index);
                    let config = LogConfig::default();
                    let log = dir.create_log(partition, TopicId::random(), config);
                    let log = log.unwrap();
                    let batch = BatchSpec {
                        count,
                        ..BatchSpec::default()
                    };
                    log.appender()
                        .append_as_leader(batch.build(), 0, 0)
                        .unwrap();
                    for offset in 1..=Offset::from(count) {
                        log.set_high_watermark(offset);
                        // Give the other thread time to start a checkpoint that includes this
                        // change.
                        for _ in 0..offset * 997 % 20_000 {
                            std::hint::spin_loop();
                        }
                        dir.checkpoint().unwrap();
                        let text = fs::read_to_string(path).unwrap();
                        assert!(text.contains(&format!("t {index} {offset}\n")), "{text}");
                    }
                });
            }
        });
    }

    // L-27: a failed directory frees its part of the shared tail budget.
    #[test]
    fn failed_directory_empties_its_tails() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let budget = TailBudget::new(1 << 20);
        let dirs = folders.each_ref().map(|folder| {
            let options = LogDirOptions::new("c", BrokerId(1), Arc::clone(&budget));
            LogDir::open(folder.path(), options).unwrap()
        });
        let logs = dirs.each_ref().map(|dir| create(dir));
        for log in &logs {
            let batch = BatchSpec::default().build();
            log.appender().append_as_leader(batch, 0, 0).unwrap();
        }
        let both = budget.used_bytes();
        let source = std::io::ErrorKind::StorageFull.into();
        let path = folders[0].path().into();
        dirs[0].shared.go_offline("write", path, source);
        assert_eq!(budget.used_bytes() * 2, both);
        assert!(logs[1].reader().read(0, 1, Offset::MAX, true).is_ok());
    }
}
