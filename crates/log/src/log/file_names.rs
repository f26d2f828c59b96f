//! Whether the device knows the files of a log by name: without that, what is in them is lost all the same.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::error::LogError;
use crate::files::FileCache;
use crate::{leader_epochs, partition_metadata, sys};

/// The names of a log's files.
#[derive(Debug)]
pub(crate) struct FileNames {
    folder: Arc<Path>,
    /// How often files were made here that the device may not know by name; once at the beginning.
    made: AtomicU64,
    /// How many of these times are on the device. 0 also when `partition.metadata` may not be: it need not
    /// be before the first flush.
    durable: AtomicU64,
    /// The one of these times at which the leader epochs were written last.
    epochs_made: AtomicU64,
}

impl FileNames {
    pub(crate) fn new(folder: Arc<Path>) -> Self {
        Self {
            folder,
            made: AtomicU64::new(1),
            durable: AtomicU64::new(0),
            epochs_made: AtomicU64::new(1), // by the start, perhaps
        }
    }

    /// Notes that a file was made whose name a flush must cover.
    pub(crate) fn made(&self) {
        self.made.fetch_add(1, Ordering::Release);
    }

    /// Notes that the file of the leader epochs was replaced, which a flush must cover. For the writer
    /// alone, as [`FileNames::made`].
    pub(crate) fn epochs_written(&self) {
        let next = self.made.load(Ordering::Relaxed) + 1;
        self.epochs_made.store(next, Ordering::Release); // before: a flush in between must see it
        self.made();
    }

    /// True when there is nothing for [`FileNames::flush`] to do.
    pub(crate) fn are_durable(&self) -> bool {
        self.durable.load(Ordering::Acquire) == self.made.load(Ordering::Acquire)
    }

    /// Makes durable what a flushed record is found by: the names of the files, the folder's own, whose
    /// folder it is, and in which leader epochs its records were written. A start asks the batches for
    /// those only from the recovery point on.
    pub(crate) fn flush(&self, files: &FileCache) -> Result<(), LogError> {
        let made = self.made.load(Ordering::Acquire);
        let durable = self.durable.load(Ordering::Acquire);
        if durable == 0 {
            let path = self.folder.join(partition_metadata::FILE_NAME);
            files.spare(|| sys::sync_path(&path))?;
        }
        if self.epochs_made.load(Ordering::Acquire) > durable {
            self.flush_if_there(files, &self.folder.join(leader_epochs::FILE_NAME))?;
        }
        self.flush_folder(files)?;
        files.spare(|| sys::sync_parent(&self.folder))?;
        self.durable.fetch_max(made, Ordering::Release);
        Ok(())
    }

    /// Makes the names in the folder durable.
    pub(crate) fn flush_folder(&self, files: &FileCache) -> Result<(), LogError> {
        files.spare(|| sys::sync_folder(&self.folder))
    }

    /// Flushes a file that need not be there.
    pub(crate) fn flush_if_there(&self, files: &FileCache, path: &Path) -> Result<(), LogError> {
        match files.spare(|| sys::sync_path(path)) {
            Err(e) if e.is_not_found() => Ok(()),
            other => other,
        }
    }
}
