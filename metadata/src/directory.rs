//! The metadata directory: its lock, its raft id and its `meta.properties` file.

mod privacy;
mod properties;
mod raft_id;
pub(crate) mod settings_marker;
pub(crate) mod unused;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use strandline_types::{BrokerId, TopicId};

use crate::directory::privacy::Opener;
use crate::directory::properties::{PROPERTIES, check_cluster_id, parse_properties, write};
use crate::directory::settings_marker::{Reading, stored_reading};
use crate::error::OpenError;

pub(crate) use raft_id::RaftId;

/// An opened and locked directory.
#[derive(Debug)]
pub(crate) struct Directory {
    path: PathBuf,
    node_id: BrokerId,
    /// Unset until the cluster is formed.
    cluster_id: OnceLock<String>,
    directory_id: String,
    raft_id: Mutex<RaftId>,
    lock: Arc<File>,
    reading: Mutex<Reading>,
    /// Whether the node's settings would mean something else in a cluster with the older reading.
    refuses_older_cluster: bool,
}

impl Directory {
    /// Opens and locks `dir`, creating it if necessary. Fails if it belongs to another node or to a
    /// cluster other than `wanted`.
    ///
    /// If `wanted` is `None`, a new directory has no cluster id until [`Self::join`] is called.
    pub(crate) fn open(
        dir: &Path,
        node_id: BrokerId,
        wanted: Option<String>,
    ) -> Result<Self, OpenError> {
        let path = dir.join(PROPERTIES);
        if node_id.0 < 0 {
            let reason = format!("node id {node_id} is negative");
            return Err(OpenError::Properties { path, reason });
        }
        if let Some(id) = &wanted {
            check_cluster_id(id)?;
        }
        strandline_env::files::create_folders(dir).map_err(OpenError::io("create", dir))?;
        let lock = lock(dir)?;
        // The node reports a failure, in `make_private`.
        let _ = privacy::close(dir, Opener::Command);
        let found = match fs::read_to_string(&path) {
            Ok(text) => Some(parse_properties(&path, &text, node_id, wanted.clone())?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(source) => {
                return Err(OpenError::Io {
                    action: "read",
                    path,
                    source,
                });
            }
        };
        let raft_id = RaftId::open(dir, node_id)?;
        let (cluster_id, directory_id) = found.unzip();
        let directory = Self {
            path: dir.to_path_buf(),
            node_id,
            cluster_id: OnceLock::new(),
            directory_id: directory_id.unwrap_or_else(new_id),
            raft_id: Mutex::new(raft_id),
            lock: Arc::new(lock),
            reading: Mutex::new(Reading::Current),
            refuses_older_cluster: false,
        };
        match (cluster_id, wanted) {
            (Some(id), _) => {
                let _ = directory.cluster_id.set(id);
            }
            (None, Some(wanted)) => directory.join(wanted)?,
            (None, None) => {}
        }
        Ok(directory)
    }

    /// Loads the cluster's reading of the settings. An empty node assumes a new cluster.
    pub(crate) fn with_reading(mut self, refuses_older_cluster: bool) -> Result<Self, OpenError> {
        self.refuses_older_cluster = refuses_older_cluster;
        match stored_reading(&self.path).map_err(OpenError::io("read", &self.path))? {
            Some(stored) => *self.reading.get_mut() = stored,
            None => self.store_reading(Reading::Current)?,
        }
        Ok(self)
    }

    /// Stores the reading that the cluster has shown. Fails if the node must not run in that cluster.
    pub(crate) async fn adopt_reading(self: &Arc<Self>, reading: Reading) -> Result<(), OpenError> {
        if self.reading() != reading {
            let directory = Arc::clone(self);
            let stored = strandline_env::spawn_blocking(move || directory.store_reading(reading));
            stored.await.map_err(OpenError::raft)??;
        }
        match reading {
            Reading::Older if self.refuses_older_cluster => Err(OpenError::OlderCluster),
            Reading::Older | Reading::Current => Ok(()),
        }
    }

    /// Writes or removes the marker. Blocks.
    pub(crate) fn store_reading(&self, reading: Reading) -> Result<(), OpenError> {
        settings_marker::store(&self.path, reading)
            .map_err(OpenError::io("write to", &self.path))?;
        *self.reading.lock() = reading;
        Ok(())
    }

    /// Closes the directory to all but this user, which must be the node's. Blocks.
    pub(crate) fn make_private(&self) -> io::Result<()> {
        privacy::close(&self.path, Opener::Node)
    }

    pub(crate) fn reading(&self) -> Reading {
        *self.reading.lock()
    }

    /// Returns `true` if `dir` is known to belong to no cluster. Creates no files.
    pub(crate) fn is_unformatted(dir: &Path) -> bool {
        matches!(dir.join(PROPERTIES).try_exists(), Ok(false))
    }

    /// Returns the id of the cluster that the directory belongs to.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.get().map(String::as_str)
    }

    /// Returns the cluster id. Generates and stores a new id if the directory has none.
    pub(crate) fn ensure_cluster_id(&self) -> Result<&str, OpenError> {
        if self.cluster_id().is_none() {
            self.join(new_id())?;
        }
        Ok(self.cluster_id().unwrap_or_default())
    }

    /// Assigns the directory to a cluster permanently.
    pub(crate) fn join(&self, cluster_id: String) -> Result<(), OpenError> {
        check_cluster_id(&cluster_id)?;
        if let Some(found) = self.cluster_id() {
            return if found == cluster_id {
                Ok(())
            } else {
                Err(OpenError::WrongCluster {
                    path: self.path.clone(),
                    found: found.to_owned(),
                    expected: cluster_id,
                })
            };
        }
        write(&self.path, &cluster_id, self.node_id, &self.directory_id)?;
        self.raft_id.lock().save(&self.path)?;
        let _ = self.cluster_id.set(cluster_id);
        Ok(())
    }

    /// Returns the id that identifies this directory in the quorum.
    pub(crate) fn raft_id(&self) -> RaftId {
        *self.raft_id.lock()
    }

    /// Stores the raft id that this directory votes with from now on.
    pub(crate) fn set_raft_id(&self, id: RaftId) -> Result<(), OpenError> {
        id.save(&self.path)?;
        *self.raft_id.lock() = id;
        Ok(())
    }

    /// Moves the log and the snapshots to `replaced-<old raft id>/` and generates a new raft id.
    pub(crate) fn renew(&self) -> Result<(), OpenError> {
        self.raft_id.lock().renew(&self.path)
    }

    pub(crate) fn node_id(&self) -> BrokerId {
        self.node_id
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn directory_id(&self) -> &str {
        &self.directory_id
    }

    /// Returns the lock file. The lock is held until the last reference is dropped or
    /// [`Self::unlock`] is called.
    pub(crate) fn lock(&self) -> Arc<File> {
        Arc::clone(&self.lock)
    }

    /// Releases the directory lock.
    pub(crate) fn unlock(&self) {
        if let Err(error) = self.lock.unlock() {
            tracing::warn!(%error, "cannot unlock the metadata directory");
        }
    }
}

/// Generates an id in Kafka's format: random, not zero, and not starting with `-`.
pub(crate) fn new_id() -> String {
    TopicId::random().to_string()
}

fn lock(dir: &Path) -> Result<File, OpenError> {
    let path = dir.join(".lock");
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(&path);
    let file = file.map_err(OpenError::io("open", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked(dir.to_path_buf())),
        Err(TryLockError::Error(source)) => Err(OpenError::Io {
            action: "lock",
            path,
            source,
        }),
    }
}

#[cfg(test)]
mod tests;
