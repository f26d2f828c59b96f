//! A bounded cache of a log directory's open files, so that idle segments need no file handle.

use std::collections::HashMap;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::Offset;

use crate::error::LogError;
use crate::segment::{SegmentFile, SegmentId};
use crate::sys;

const EVICTION_RETRIES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct FileKey {
    /// Identifies the log's current set of files. Unique within the process.
    pub(crate) log: u64,
    pub(crate) segment: SegmentId,
    pub(crate) kind: SegmentFile,
}

/// An LRU cache of file handles. A returned handle stays valid after eviction.
#[derive(Debug)]
pub(crate) struct FileCache {
    capacity: usize,
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    files: HashMap<FileKey, (Arc<File>, u64)>,
    uses: u64,
}

impl FileCache {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            capacity: capacity.max(8),
            inner: Mutex::default(),
        }
    }

    /// Returns the cached file for `key`, or opens it in `folder`. Creates a missing file if
    /// `create` is set.
    pub(crate) fn open(
        &self,
        key: FileKey,
        folder: &Path,
        create: bool,
    ) -> Result<Arc<File>, LogError> {
        if let Some(file) = self.get(key) {
            return Ok(file);
        }
        let path = key.kind.path(folder, key.segment.base_offset);
        let file = sys::open(&path, create).map_err(|e| LogError::io("open", path, e))?;
        Ok(self.put(key, file))
    }

    /// Returns the cached file for `key`.
    pub(crate) fn get(&self, key: FileKey) -> Option<Arc<File>> {
        let mut inner = self.inner.lock();
        inner.uses += 1;
        let now = inner.uses;
        let (file, used) = inner.files.get_mut(&key)?;
        *used = now;
        Some(Arc::clone(file))
    }

    /// Caches and returns `file`. If `key` is already cached, returns that file instead.
    pub(crate) fn put(&self, key: FileKey, file: File) -> Arc<File> {
        let mut inner = self.inner.lock();
        if inner.files.len() >= self.capacity {
            inner.drop_oldest(self.capacity / 8);
        }
        let now = inner.uses;
        let (file, _) = inner.files.entry(key).or_insert((Arc::new(file), now));
        Arc::clone(file)
    }

    /// Runs `work`. If it runs out of file handles, evicts cached handles and retries.
    ///
    /// Retries several times, because other threads may take the freed handles. If nothing is left
    /// to evict, returns the error, for which [`LogError::is_out_of_handles`] is true.
    pub(crate) fn with_eviction<T>(
        &self,
        work: impl Fn() -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        for _ in 0..EVICTION_RETRIES {
            match work() {
                Err(error) if error.is_out_of_handles() => {
                    if self.inner.lock().drop_oldest(self.capacity / 2) == 0 {
                        return Err(error);
                    }
                    tracing::warn!(
                        %error,
                        "out of file handles; closing cached files and retrying"
                    );
                }
                other => return other,
            }
        }
        work()
    }

    /// Evicts the handles of `log` whose base offset matches `gone`.
    pub(crate) fn forget(&self, log: u64, gone: impl Fn(Offset) -> bool) {
        self.inner
            .lock()
            .files
            .retain(|key, _| key.log != log || !gone(key.segment.base_offset));
    }
}

impl Inner {
    /// Evicts about `count` least recently used handles and returns how many it evicted. Evicting
    /// in bulk keeps this scan rare.
    fn drop_oldest(&mut self, count: usize) -> usize {
        let mut uses: Vec<u64> = self.files.values().map(|(_, used)| *used).collect();
        uses.sort_unstable();
        let limit = uses.get(count).or(uses.last()).copied().unwrap_or(0);
        self.files.retain(|_, (_, used)| *used > limit);
        uses.len() - self.files.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_bounded_and_keeps_recently_used_handles() {
        let folder = tempfile::tempdir().unwrap();
        let cache = FileCache::new(16);
        let key = |base_offset| FileKey {
            log: 1,
            segment: SegmentId {
                base_offset,
                incarnation: 0,
            },
            kind: SegmentFile::Log,
        };
        let open = |base| cache.open(key(base), folder.path(), true).unwrap();
        let first = open(0);
        for base in 1..200 {
            open(base);
            assert!(Arc::ptr_eq(&first, &open(0)), "{base}");
            assert!(cache.inner.lock().files.len() <= 16);
        }
        cache.forget(1, |base| base == 0);
        assert!(!Arc::ptr_eq(&first, &open(0)));
        assert!(
            cache
                .open(key(999), folder.path(), false)
                .unwrap_err()
                .is_not_found()
        );
    }
}
