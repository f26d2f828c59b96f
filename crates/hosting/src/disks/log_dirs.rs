//! A broker's log directories: partition placement and handling of failed directories (`log.dirs`,
//! L-27).
//!
//! A directory that fails or cannot be opened goes offline as a whole, and the other directories
//! stay available. Partitions in an offline directory are never recreated elsewhere. However, a new
//! topic that reuses a name can be placed in another directory. The old topic's files are removed
//! when their directory is back online.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_log::{
    DiskWatch, FailedLog, LoadedLogs, Log, LogConfig, LogDir, LogDirOptions, LogError, Strays,
};
use strandline_types::{TopicId, TopicPartition};
use tokio::sync::Notify;

use crate::disks::requested_moves::RequestedMoves;

/// New logs avoid a directory in which an operation has taken this long, in ms.
const STUCK_MS: i64 = 2000;

/// An error that prevents the broker from using its log directories.
#[derive(Debug, thiserror::Error)]
pub enum LogDirsError {
    /// A directory is in use or belongs to another broker, or all directories failed. In the last
    /// case, this holds the first directory's error.
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("partition {partition} exists in two log directories, {} and {}: move one of them away", .one.display(), .other.display())]
    /// A partition has two logs.
    DuplicatePartition {
        /// The partition.
        partition: TopicPartition,
        /// The first directory that contains it.
        one: PathBuf,
        /// The second directory that contains it.
        other: PathBuf,
    },
}

/// A directory that could not be opened at start.
#[derive(Debug)]
pub(crate) struct LostDir {
    pub path: PathBuf,
    error: LogError,
}

/// All log directories.
#[derive(Debug)]
pub struct LogDirs {
    /// Directories that were opened. Some may have failed since.
    open: Vec<Arc<LogDir>>,
    lost: Vec<LostDir>,
    /// The directories that operators chose for partitions, by topic id and index.
    preferred: Mutex<HashMap<(TopicId, i32), PathBuf>>,
    /// Directories that get a new partition only if no other one can.
    cordoned: Mutex<Vec<PathBuf>>,
    moves: RequestedMoves,
}

impl LogDirs {
    /// Opens all directories. Fails if one belongs to another broker or if none can be opened.
    pub fn open(paths: &[PathBuf], options: &LogDirOptions) -> Result<Self, LogDirsError> {
        let mut dirs = Self {
            open: Vec::new(),
            lost: Vec::new(),
            preferred: Mutex::default(),
            cordoned: Mutex::default(),
            moves: RequestedMoves::default(),
        };
        for path in paths {
            match LogDir::open(path, options.clone()) {
                Ok(dir) => dirs.open.push(dir),
                Err(error @ (LogError::Io { .. } | LogError::Corrupt { .. })) => {
                    let path = path.clone();
                    dirs.lost.push(LostDir { path, error });
                }
                // This is a configuration error. Continuing would silently ignore data.
                Err(error) => return Err(error.into()),
            }
        }
        dirs.check_any_open()?;
        Ok(dirs)
    }

    /// Loads the logs of all directories; see [`LogDir::load_logs`]. A directory that fails to load
    /// goes offline.
    pub fn load(
        &mut self,
        config_of: &(dyn Fn(&TopicPartition, TopicId) -> Option<LogConfig> + Sync),
    ) -> Result<LoadedLogs, LogDirsError> {
        let mut all = LoadedLogs::default();
        let opened = std::mem::take(&mut self.open);
        let is_any_lost = !self.lost.is_empty();
        let exists = |partition: &TopicPartition| {
            let found: Vec<_> = opened.iter().map(|dir| dir.has_folder(partition)).collect();
            let is_certain = !is_any_lost && !found.contains(&None);
            Some(found.contains(&Some(true))).filter(|exists| *exists || is_certain)
        };
        for dir in opened.iter().cloned() {
            let resolved = dir.resolve_moves(&exists);
            match resolved.and_then(|()| dir.load_logs(config_of)) {
                Ok(loaded) => {
                    all.logs.extend(loaded.logs);
                    all.failed.extend(loaded.failed);
                    all.strays.extend(loaded.strays);
                    self.open.push(dir);
                }
                Err(error) => {
                    let path = dir.path().to_path_buf();
                    self.lost.push(LostDir { path, error });
                }
            }
        }
        self.check_any_open()?;
        check_no_duplicates(&all)?;
        for LostDir { path, error } in &self.lost {
            tracing::error!(dir = %path.display(), %error, "a log directory is offline");
        }
        Ok(all)
    }

    fn check_any_open(&self) -> Result<(), LogDirsError> {
        match self.lost.first() {
            Some(lost) if self.open.is_empty() => Err(lost.error.clone().into()),
            _ => Ok(()),
        }
    }

    /// Returns the directories that were opened at startup.
    pub fn all(&self) -> &[Arc<LogDir>] {
        &self.open
    }

    /// Returns the directories that have not failed.
    pub fn online(&self) -> impl Iterator<Item = &Arc<LogDir>> {
        self.open.iter().filter(|dir| !dir.is_offline())
    }

    /// Returns the paths of the directories that could not be opened at startup.
    pub fn lost(&self) -> impl Iterator<Item = &Path> {
        self.lost.iter().map(|lost| lost.path.as_path())
    }

    /// Returns the number of logs that are offline because they have broken an invariant.
    pub fn halted_logs(&self) -> usize {
        self.open.iter().map(|dir| dir.halted_logs()).sum()
    }

    /// Returns the number of offline directories.
    pub fn offline_count(&self) -> usize {
        self.lost.len() + self.open.iter().filter(|dir| dir.is_offline()).count()
    }

    /// Removes the strays of deleted topics and counts the remaining strays. A stray is a partition
    /// directory that the metadata does not list. See [`LogDir::remove_strays`].
    pub fn remove_strays(&self, was_deleted: &dyn Fn(TopicId) -> bool) {
        for dir in self.online() {
            if let Err(error) = dir.remove_strays(was_deleted) {
                tracing::warn!(%error, "cannot remove partitions of deleted topics: they stay on disk for now");
            }
        }
    }

    /// Returns the total number and size of partitions that the metadata does not know.
    pub fn strays(&self) -> Strays {
        let all = self.open.iter().map(|dir| dir.strays());
        all.fold(Strays::default(), |sum, strays| Strays {
            folders: sum.folders + strays.folders,
            bytes: sum.bytes + strays.bytes,
        })
    }

    /// Returns the number of directories whose disk is full.
    pub fn full_count(&self) -> usize {
        self.open.iter().filter(|dir| dir.is_full()).count()
    }

    /// Checks the free space of all online directories and returns `true` if any is full. See
    /// [`LogDir::poll_disk_full`].
    pub fn poll_disk_full(&self) -> bool {
        self.online().filter(|dir| dir.poll_disk_full()).count() > 0
    }

    /// Returns `true` if all directories are offline.
    pub fn is_offline(&self) -> bool {
        self.open.iter().all(|dir| dir.is_offline())
    }

    /// Waits until all directories have failed, and returns the first directory's error.
    pub async fn all_failed(&self) -> LogError {
        let failed = Arc::new(Notify::new());
        for dir in &self.open {
            let failed = Arc::clone(&failed);
            dir.on_offline(Box::new(move |_| failed.notify_one()));
        }
        while !self.is_offline() {
            failed.notified().await;
        }
        self.first_fault()
    }

    fn first_fault(&self) -> LogError {
        let fault = self.open.iter().find_map(|dir| dir.fault());
        fault.map_or(LogError::Closed, LogError::Storage)
    }

    /// Finds a partition's log in any directory. Never returns the log of an older topic with the
    /// same name.
    pub fn log(&self, partition: &TopicPartition, topic_id: TopicId) -> Option<Arc<Log>> {
        // Search twice, because the log may move to a directory that the search has already passed.
        let dirs = self.open.iter().chain(&self.open);
        let mut logs = dirs.filter_map(|dir| dir.log(partition));
        logs.find(|log| log.topic_id() == topic_id)
    }

    /// Moves the partition's log to `dir`. If there is no log yet, it will be created there.
    pub fn prefer(&self, partition: &TopicPartition, topic_id: TopicId, dir: &Arc<LogDir>) {
        let key = (topic_id, partition.partition);
        self.preferred.lock().insert(key, dir.path().to_owned());
        if let Some(log) = self.log(partition, topic_id) {
            self.moves.request(log, Arc::clone(dir));
        }
    }

    /// Returns the requested moves between the directories.
    pub fn moves(&self) -> &RequestedMoves {
        &self.moves
    }

    /// Sets the directories that new partitions avoid.
    pub fn cordon(&self, dirs: Vec<PathBuf>) {
        *self.cordoned.lock() = dirs;
    }

    /// Returns the directory that holds the partition, or else the directory to create it in.
    ///
    /// A new partition goes to its preferred directory, or to the one with the fewest partitions.
    /// Full and cordoned directories are the last resort. Fails if all directories are offline.
    pub fn dir_for(
        &self,
        partition: &TopicPartition,
        topic_id: TopicId,
    ) -> Result<&Arc<LogDir>, LogError> {
        // If an older topic with the same name still has a log, choose that log's directory. The
        // new log can then be created only after the old log is deleted. Make an exception for a
        // failed directory, because the old log cannot be deleted there.
        let holds = |dir: &LogDir| {
            let log = dir.log(partition);
            log.is_some_and(|log| log.topic_id() == topic_id || !dir.is_offline())
        };
        if let Some(dir) = self.open.iter().find(|dir| holds(dir)) {
            return Ok(dir);
        }
        let key = (topic_id, partition.partition);
        let preferred = self.preferred.lock().get(&key).cloned();
        let least = self.online().min_by_key(|dir| {
            let is_cordoned = self.cordoned.lock().iter().any(|path| path == dir.path());
            let is_other = preferred.as_deref() != Some(dir.path());
            let is_stuck = DiskWatch::of(dir).count(0) >= STUCK_MS;
            (
                is_stuck,
                dir.is_full(),
                is_cordoned,
                is_other,
                dir.log_count(),
            )
        });
        least.ok_or_else(|| self.first_fault())
    }

    /// Deletes an unloaded partition's files in every online directory.
    pub(crate) fn delete_unloaded(&self, partition: &TopicPartition) -> Result<(), LogError> {
        let mut online = self.online();
        online.try_for_each(|dir| dir.delete_unloaded(partition))
    }

    /// Writes the checkpoints of all online directories. A failure is logged and takes the
    /// directory offline.
    pub fn checkpoint(&self) {
        for dir in self.online() {
            match dir.checkpoint() {
                Ok(()) | Err(LogError::Closed) => {} // the broker is being stopped
                Err(error) => {
                    tracing::error!(dir = %dir.path().display(), %error, "failed to write checkpoints");
                }
            }
        }
    }

    /// Returns the highest broker epoch stored in any directory, or -1.
    pub fn last_broker_epoch(&self) -> i64 {
        let epochs = self.open.iter().map(|dir| dir.last_broker_epoch());
        epochs.max().unwrap_or(-1)
    }

    /// Returns a producer id above all ids that the directories know to be in use.
    pub fn next_producer_id(&self, known: i64) -> i64 {
        let ids = self.open.iter().map(|dir| dir.next_producer_id(known));
        ids.max().unwrap_or(known)
    }

    /// Closes all directories and logs any errors.
    pub fn close(&self) {
        for dir in &self.open {
            if let Err(error) = dir.close() {
                tracing::error!(dir = %dir.path().display(), %error, "failed to close the log directory");
            }
        }
    }
}

/// Fails if a partition exists in two directories, because the broker cannot tell which copy is
/// correct.
fn check_no_duplicates(loaded: &LoadedLogs) -> Result<(), LogDirsError> {
    let mut places: Vec<(&TopicPartition, Arc<Path>)> = Vec::new();
    places.extend(
        loaded
            .logs
            .iter()
            .map(|log| (log.partition(), log.log_dir())),
    );
    let failed = loaded.failed.iter();
    places.extend(failed.map(|FailedLog { partition, dir, .. }| (partition, Arc::from(&**dir))));
    places.sort_unstable();
    let twice = places.windows(2).find(|pair| pair[0].0 == pair[1].0);
    match twice {
        Some([(partition, one), (_, other)]) => Err(LogDirsError::DuplicatePartition {
            partition: (*partition).clone(),
            one: one.to_path_buf(),
            other: other.to_path_buf(),
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use strandline_log::TailBudget;
    use strandline_types::{BrokerId, TopicName};

    use super::*;

    fn options() -> LogDirOptions {
        LogDirOptions::new("a-cluster", BrokerId(1), TailBudget::new(1 << 20))
    }

    fn id(index: i32) -> TopicPartition {
        TopicPartition::new(TopicName::new("t").unwrap(), index)
    }

    fn topic() -> TopicId {
        "AAAAAAAAAAAAAAAAAAAAAQ".parse().unwrap()
    }

    fn create(dirs: &LogDirs, index: i32) -> PathBuf {
        let home = dirs.dir_for(&id(index), topic()).unwrap();
        home.create_log(id(index), topic(), LogConfig::default())
            .unwrap();
        home.path().to_path_buf()
    }

    fn load(dirs: &mut LogDirs) -> Result<LoadedLogs, LogDirsError> {
        dirs.load(&|_, _| Some(LogConfig::default()))
    }

    #[test]
    fn partitions_are_spread_and_found_again() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b", "c"].map(|name| folder.path().join(name));
        let dirs = LogDirs::open(&paths, &options()).unwrap();
        let homes: Vec<_> = (0..6).map(|index| create(&dirs, index)).collect();
        for path in &paths {
            assert_eq!(homes.iter().filter(|home| *home == path).count(), 2);
        }
        dirs.close();
        drop(dirs);
        let mut dirs = LogDirs::open(&paths, &options()).unwrap();
        assert_eq!(load(&mut dirs).unwrap().logs.len(), 6);
        for (index, home) in (0..).zip(&homes) {
            assert_eq!(dirs.dir_for(&id(index), topic()).unwrap().path(), home);
            assert_eq!(&*dirs.log(&id(index), topic()).unwrap().log_dir(), home);
        }
    }

    #[test]
    fn a_directory_that_cannot_be_opened_does_not_affect_other_directories() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "file/b"].map(|name| folder.path().join(name));
        std::fs::write(folder.path().join("file"), "not a directory").unwrap();
        let mut dirs = LogDirs::open(&paths, &options()).unwrap();
        load(&mut dirs).unwrap();
        assert_eq!((dirs.offline_count(), dirs.is_offline()), (1, false));
        assert_eq!(dirs.lost().collect::<Vec<_>>(), [&paths[1]]);
        assert_eq!(create(&dirs, 0), paths[0]);
        // Startup fails if this is the only directory, or if any directory belongs to another
        // cluster.
        assert!(LogDirs::open(&paths[1..], &options()).is_err());
        let other = LogDirOptions::new("another", BrokerId(1), TailBudget::new(0));
        drop(dirs);
        let found = LogDirs::open(&[folder.path().join("c"), paths[0].clone()], &other);
        assert!(matches!(
            found,
            Err(LogDirsError::Log(LogError::WrongCluster { .. }))
        ));
    }

    // L-27, X-58
    #[test]
    fn a_recreated_topic_avoids_the_failed_directory() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| folder.path().join(name));
        let dirs = LogDirs::open(&paths, &options()).unwrap();
        let old = create(&dirs, 0);
        let new = TopicId::random();
        // While the old log's directory is online, the new topic must use that directory.
        assert_eq!(dirs.dir_for(&id(0), new).unwrap().path(), old);
        let obstacle = old.join("recovery-point-offset-checkpoint.tmp");
        std::fs::create_dir(&obstacle).unwrap();
        dirs.checkpoint();
        assert_eq!((dirs.offline_count(), dirs.is_offline()), (1, false));
        assert_eq!(dirs.dir_for(&id(0), topic()).unwrap().path(), old);
        let home = dirs.dir_for(&id(0), new).unwrap().path().to_path_buf();
        assert_ne!(home, old);
        assert!(dirs.log(&id(0), new).is_none());
        let dir = dirs.dir_for(&id(0), new).unwrap();
        dir.create_log(id(0), new, LogConfig::default()).unwrap();
        assert_eq!(dirs.dir_for(&id(0), new).unwrap().path(), home);
        assert_eq!(&*dirs.log(&id(0), new).unwrap().log_dir(), home);
        dirs.close();
        drop(dirs);
        std::fs::remove_dir(obstacle).unwrap();
        // At the next start, the old log is reported as a stray because its topic id is unknown.
        let mut dirs = LogDirs::open(&paths, &options()).unwrap();
        let known = |_: &TopicPartition, id: TopicId| (id == new).then(LogConfig::default);
        let loaded = dirs.load(&known).unwrap();
        assert_eq!(loaded.strays, [old.join("t-0")]);
        assert_eq!(&*loaded.logs[0].log_dir(), home);
    }

    // L-27
    #[tokio::test]
    async fn all_failed_completes_when_the_last_directory_fails() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| folder.path().join(name));
        let dirs = LogDirs::open(&paths, &options()).unwrap();
        let mut all_failed = std::pin::pin!(dirs.all_failed());
        for dir in dirs.all() {
            assert!(futures::poll!(&mut all_failed).is_pending());
            let obstacle = dir.path().join("recovery-point-offset-checkpoint.tmp");
            std::fs::create_dir(obstacle).unwrap();
            dir.checkpoint().unwrap_err();
        }
        assert!(matches!(all_failed.await, LogError::Storage(_)));
    }

    #[test]
    fn an_interrupted_move_waits_for_a_lost_directory() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "file/b"].map(|name| folder.path().join(name));
        std::fs::write(folder.path().join("file"), "not a directory").unwrap();
        let home = create(&LogDirs::open(&paths, &options()).unwrap(), 0);
        std::fs::rename(home.join("t-0"), home.join("t-0.1-moved")).unwrap();
        let logs = |paths| {
            load(&mut LogDirs::open(paths, &options()).unwrap())
                .unwrap()
                .logs
                .len()
        };
        // The lost directory may have the partition, with newer records.
        assert_eq!((logs(&paths), logs(&paths[..1])), (0, 1));
    }

    #[test]
    fn a_partition_in_two_directories_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| folder.path().join(name));
        for path in &paths {
            let dirs = LogDirs::open(std::slice::from_ref(path), &options()).unwrap();
            create(&dirs, 7);
            dirs.close();
        }
        let mut dirs = LogDirs::open(&paths, &options()).unwrap();
        assert!(matches!(
            load(&mut dirs),
            Err(LogDirsError::DuplicatePartition { .. })
        ));
    }
}
