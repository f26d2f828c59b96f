//! Frees space and avoids large writes while a partition's disk is full.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use strandline_log::LogError;

use crate::partition::Partition;

impl Partition {
    /// Applies retention to the sealed local segments, including tiered ones. Blocks on the disk.
    pub fn free_space(&self, now_ms: i64) -> Result<(), LogError> {
        self.apply_sealed_retention(now_ms)
    }

    /// Returns `true` if the bucket is a directory on the log's disk and that disk is full.
    /// Deletions then take priority over uploads.
    pub(crate) fn is_store_full(&self) -> bool {
        self.log.is_disk_full() && self.is_store_on_log_disk()
    }

    /// Returns `true` if the bucket is a directory on the log's disk.
    pub(crate) fn is_store_on_log_disk(&self) -> bool {
        let store = self.remote.store_folder.as_deref();
        store.is_some_and(|store| is_same_disk(store, self.log.log_dir()))
    }
}

fn is_same_disk(one: &Path, other: &Path) -> bool {
    let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
    device(one).is_some_and(|found| device(other) == Some(found))
}
