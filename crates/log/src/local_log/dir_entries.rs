//! Tracks whether a log's directory entries are durable. After a power loss, even a flushed file
//! can be missing unless its directory was also flushed.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::error::LogError;
use crate::files::FileCache;
use crate::{leader_epochs, partition_metadata, sys};

/// The durability of a log's directory entries.
#[derive(Debug)]
pub(crate) struct DirEntries {
    folder: Arc<Path>,
    /// Counts file creations. Starts at 1.
    created: AtomicU64,
    /// The value of `created` at the last flush. While it is 0, `partition.metadata` also needs a
    /// flush.
    durable: AtomicU64,
    /// The value of `created` when the leader epochs were last written.
    epochs_created: AtomicU64,
}

impl DirEntries {
    pub(crate) fn new(folder: Arc<Path>) -> Self {
        Self {
            folder,
            created: AtomicU64::new(1),
            durable: AtomicU64::new(0),
            epochs_created: AtomicU64::new(1), // loading may have rewritten the file
        }
    }

    /// Records a new file whose directory entry must be flushed.
    pub(crate) fn file_created(&self) {
        self.created.fetch_add(1, Ordering::Release);
    }

    /// Records that the leader epoch checkpoint was replaced and must be flushed. Only the writer
    /// may call this or [`DirEntries::file_created`].
    pub(crate) fn epochs_written(&self) {
        let next = self.created.load(Ordering::Relaxed) + 1;
        self.epochs_created.store(next, Ordering::Release); // first, so a concurrent flush sees it
        self.file_created();
    }

    /// Returns true if there is nothing for [`DirEntries::flush`] to do.
    pub(crate) fn are_durable(&self) -> bool {
        self.durable.load(Ordering::Acquire) == self.created.load(Ordering::Acquire)
    }

    /// Flushes the metadata needed to find flushed records after a power loss.
    ///
    /// This covers the topic id, the leader epochs, and the directory entries of the partition
    /// directory and its files. The epochs need a flush because recovery normally rebuilds only
    /// those above the recovery point.
    pub(crate) fn flush(&self, files: &FileCache) -> Result<(), LogError> {
        let created = self.created.load(Ordering::Acquire);
        let durable = self.durable.load(Ordering::Acquire);
        if durable == 0 {
            let path = self.folder.join(partition_metadata::FILE_NAME);
            files.with_eviction(|| sys::sync_path(&path))?;
        }
        if self.epochs_created.load(Ordering::Acquire) > durable {
            self.flush_if_exists(files, &self.folder.join(leader_epochs::FILE_NAME))?;
        }
        self.flush_folder(files)?;
        files.with_eviction(|| sys::sync_parent(&self.folder))?;
        self.durable.fetch_max(created, Ordering::Release);
        Ok(())
    }

    /// Flushes the entries of the partition directory.
    pub(crate) fn flush_folder(&self, files: &FileCache) -> Result<(), LogError> {
        files.with_eviction(|| sys::sync_folder(&self.folder))
    }

    /// Flushes a file if it exists.
    pub(crate) fn flush_if_exists(&self, files: &FileCache, path: &Path) -> Result<(), LogError> {
        match files.with_eviction(|| sys::sync_path(path)) {
            Err(e) if e.is_not_found() => Ok(()),
            other => other,
        }
    }
}
