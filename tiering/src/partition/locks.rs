//! The locks that order the writers of one partition within a broker.
//!
//! A task that needs both takes the lock of the uploads first. The chain's own lock comes last.

use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// The two locks of a partition. Readers take neither.
#[derive(Debug, Default)]
pub(super) struct PartitionLocks {
    uploads: RwLock<()>,
    commits: RwLock<()>,
}

impl PartitionLocks {
    /// Hold this while an object may appear in the bucket, so that the partition's deletion waits for it.
    pub(super) async fn upload(&self) -> RwLockReadGuard<'_, ()> {
        self.uploads.read().await
    }

    /// Waits for the uploads in progress, and delays new ones.
    pub(super) async fn exclude_uploads(&self) -> RwLockWriteGuard<'_, ()> {
        self.uploads.write().await
    }

    /// Hold this during work that starts again after any commit. A busy table then cannot make that
    /// work repeat forever.
    pub(super) async fn shared_commit(&self) -> RwLockReadGuard<'_, ()> {
        self.commits.read().await
    }

    /// Hold this for a commit of the table or a replacement. It excludes [`PartitionLocks::shared_commit`].
    pub(super) async fn exclusive_commit(&self) -> RwLockWriteGuard<'_, ()> {
        self.commits.write().await
    }
}
