//! Where a log's files are, and their handles in the directory's cache.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, Guard};
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use strandline_types::Offset;

use crate::dir::DirShared;
use crate::error::LogError;
use crate::files::FileKey;
use crate::local_log::dir_entries::DirEntries;
use crate::segment::{SegmentFile, SegmentId};

/// Returns a number that is unique within the process.
pub(super) fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// The location of a log's files. A move to another log directory replaces it.
#[derive(Debug)]
pub(crate) struct LogFiles {
    /// Identifies this log's files in the file cache. A truncation changes it, so that later reads
    /// never use an outdated file that a concurrent reader has put into the cache.
    generation: AtomicU64,
    folder: ArcSwap<Arc<Path>>,
    dir: ArcSwap<DirShared>,
    entries: ArcSwap<DirEntries>,
    /// A move holds this lock while it renames `folder`. Readers have no `FolderGuard`, so they
    /// take it to open a file.
    paths: RwLock<()>,
}

impl LogFiles {
    pub(crate) fn new(dir: Arc<DirShared>, folder: Arc<Path>) -> Self {
        Self {
            generation: AtomicU64::new(next_number()),
            entries: ArcSwap::from_pointee(DirEntries::new(Arc::clone(&folder))),
            folder: ArcSwap::from_pointee(folder),
            dir: ArcSwap::new(dir),
            paths: RwLock::new(()),
        }
    }

    /// Returns the partition's directory.
    pub(crate) fn folder(&self) -> Arc<Path> {
        Arc::clone(&self.folder.load())
    }

    pub(crate) fn dir(&self) -> Guard<Arc<DirShared>> {
        self.dir.load()
    }

    pub(crate) fn entries(&self) -> Guard<Arc<DirEntries>> {
        self.entries.load()
    }

    /// Returns a number that changes on each truncation and each move.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Keeps a move from renaming the directory. A reader that opens files by path needs this.
    pub(crate) fn hold_paths(&self) -> RwLockReadGuard<'_, ()> {
        self.paths.read()
    }

    /// Keeps readers from opening files by path.
    pub(crate) fn block_paths(&self) -> RwLockWriteGuard<'_, ()> {
        self.paths.write()
    }

    /// Continues with the copy in `folder`. The caller holds the log's lock, and blocks the paths.
    pub(crate) fn switch_to(&self, dir: Arc<DirShared>, folder: Arc<Path>) {
        self.evict_all();
        self.entries
            .store(Arc::new(DirEntries::new(Arc::clone(&folder))));
        self.folder.store(Arc::new(folder));
        self.dir.store(dir);
    }

    /// Opens a file of the active segment, or of a segment that was never cleaned. Use
    /// `LocalLog::open_segment_file` for sealed segments.
    pub(crate) fn open(
        &self,
        base_offset: Offset,
        kind: SegmentFile,
        create: bool,
    ) -> Result<Arc<File>, LogError> {
        let segment = SegmentId {
            base_offset,
            incarnation: 0,
        };
        let key = self.key(segment, kind);
        let cache = &self.dir().files;
        cache.with_eviction(|| self.dir().files.open(key, &self.folder(), create))
    }

    /// Returns the file's key in the cache.
    pub(crate) fn key(&self, segment: SegmentId, kind: SegmentFile) -> FileKey {
        FileKey {
            log: self.generation(),
            segment,
            kind,
        }
    }

    /// Evicts the cached files of removed segments. Each file closes when its last reader drops it.
    pub(crate) fn evict(&self, is_gone: impl Fn(Offset) -> bool) {
        let generation = self.generation();
        self.dir().files.forget(generation, is_gone);
    }

    /// Evicts all cached files after a truncation, which reuses their names.
    pub(crate) fn evict_all(&self) {
        let old = self.generation.swap(next_number(), Ordering::AcqRel);
        self.dir().files.forget(old, |_| true);
    }

    /// See [`DirEntries::flush`].
    pub(crate) fn flush_entries(&self) -> Result<(), LogError> {
        self.entries().flush(&self.dir().files)
    }

    /// Flushes the entries of the partition directory.
    pub(crate) fn flush_folder(&self) -> Result<(), LogError> {
        self.entries().flush_folder(&self.dir().files)
    }

    /// Flushes a file if it exists.
    pub(crate) fn flush_if_exists(&self, path: &Path) -> Result<(), LogError> {
        self.entries().flush_if_exists(&self.dir().files, path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::threadless;

    #[test]
    fn a_handle_from_before_a_move_is_never_served_again() {
        let old = tempfile::tempdir().unwrap();
        let new = tempfile::tempdir().unwrap();
        let dir = threadless::dir(old.path());
        let files = LogFiles::new(Arc::clone(&dir), old.path().into());
        let open = || files.open(0, SegmentFile::Log, true).unwrap();
        let first = open();
        assert!(Arc::ptr_eq(&first, &open()));

        files.switch_to(dir, new.path().into());

        assert!(!Arc::ptr_eq(&first, &open()));
        assert!(SegmentFile::Log.path(new.path(), 0).is_file());
    }
}
