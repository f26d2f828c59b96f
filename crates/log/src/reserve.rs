//! Detects a full disk and reserves the space needed to recover from it.
//!
//! A deletion must write a manifest, a metadata log entry or a checkpoint before it frees any
//! space. A placeholder file reserves space for these writes. When the disk fills up, the file is
//! shrunk, and only writes that help to free space, or have an [`Urgency`], are allowed. Normal operation resumes once the
//! free space is twice the size of the full reserve.
//!
//! A small part of the file is kept for the next startup, which must write even if another program
//! has used all other space.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::files;

use crate::sys;

/// Retry interval for writes to a full disk.
pub(crate) const SPACE_RETRY: Duration = Duration::from_millis(200);

/// Name of the placeholder file.
const FILE_NAME: &str = "reserved-space";
/// The reserve is at most the disk size divided by this.
const MAX_SIZE_DIVISOR: u64 = 32;
/// The disk counts as full when the free space is below the reserve size divided by this.
const FULL_THRESHOLD_DIVISOR: u64 = 4;
/// The reserve size divided by this is kept for the next startup.
const STARTUP_SHARE_DIVISOR: u64 = 8;
/// Startup leaves the reserve in place if at least this many bytes are free.
const STARTUP_FREE_BYTES: u64 = 2 << 20;
/// Minimum free bytes before a disk stops counting as full, even without a reserve.
const MIN_FREE: u64 = 64 * 1024;

/// Why a batch may be written to a full disk. It must leave the reserve's size divided by this number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// It stores a group's progress, or a follower needs it before a marker.
    Progress = 2,
    /// It ends a transaction, after which uploads can free the disk.
    EndsTransaction = 4,
    /// It was accepted, and may be one of those or come before one.
    Accepted = 8,
}

/// Reserved space on the disk that holds a directory.
#[derive(Debug)]
pub struct DiskReserve {
    folder: PathBuf,
    bytes: u64,
    disk_bytes: AtomicU64,
    is_full: AtomicBool,
    /// Serializes changes to the reserve.
    changing: Mutex<()>,
}

impl DiskReserve {
    /// Opens the reserve in an existing directory, creating it if there is space.
    ///
    /// Its size is `max_bytes`, or less on a small disk. With 0, no space is reserved and only the
    /// full state is tracked. On a full disk, the reserve is released immediately so that the
    /// caller can write.
    pub fn open(folder: &Path, max_bytes: u64) -> Self {
        let total = space(folder).map_or(u64::MAX, |(total, _)| total);
        let reserve = Self {
            folder: folder.to_path_buf(),
            bytes: max_bytes.min(total / MAX_SIZE_DIVISOR),
            disk_bytes: AtomicU64::new(u64::MAX),
            is_full: AtomicBool::new(false),
            changing: Mutex::new(()),
        };
        let found = std::fs::metadata(reserve.path());
        let is_there = found.is_ok_and(|found| found.len() >= reserve.bytes);
        if !is_there && !reserve.allocate_if_room() {
            reserve.release();
        }
        reserve.refresh();
        reserve
    }

    /// Removes the placeholder file if the disk is full. The broker calls this at startup, because
    /// it must write other files before it can open the reserve.
    pub fn make_room(folder: &Path) {
        let path = folder.join(FILE_NAME);
        let Ok(found) = std::fs::metadata(&path) else {
            return;
        };
        if space(folder).is_some_and(|(_, free)| free < found.len().min(STARTUP_FREE_BYTES)) {
            // Any error is reported later, when the reserve is opened.
            let _ = sys::remove_if_exists(&path);
        }
    }

    /// Returns true while the disk is full. Only writes that help to free space are then allowed.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Acquire)
    }

    /// Returns true if enough of the released reserve is left.
    pub(crate) fn has_room_for(&self, urgency: Urgency) -> bool {
        let needed = self.bytes / urgency as u64;
        needed > 0 && space(&self.folder).is_some_and(|(_, free)| free > needed)
    }

    /// Returns the free bytes of the disk, or 0 if they are unknown.
    pub(crate) fn free_bytes(&self) -> u64 {
        space(&self.folder).map_or(0, |(_, free)| free)
    }

    /// Returns the size of the disk at the last [`DiskReserve::refresh`].
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.disk_bytes.load(Ordering::Relaxed)
    }

    /// Releases the reserve after a write failed on a full disk.
    pub fn release(&self) {
        let _changing = self.changing.lock();
        self.release_locked();
    }

    /// Checks the free space and releases or restores the reserve. Returns true while the disk is
    /// full. Costs one system call unless the state changes.
    pub fn refresh(&self) -> bool {
        let _changing = self.changing.lock();
        let Some((total, free)) = space(&self.folder) else {
            return self.is_full();
        };
        // Some file systems report no size.
        if total > 0 {
            self.disk_bytes.store(total, Ordering::Relaxed);
        }
        if !self.is_full() {
            if free < self.bytes / FULL_THRESHOLD_DIVISOR {
                self.release_locked();
            }
        } else if self.allocate_if_room() {
            self.is_full.store(false, Ordering::Release);
            tracing::info!(folder = %self.folder.display(), free, "the disk has space again");
        }
        self.is_full()
    }

    fn path(&self) -> PathBuf {
        self.folder.join(FILE_NAME)
    }

    fn release_locked(&self) {
        if self.is_full.swap(true, Ordering::AcqRel) {
            return;
        }
        tracing::error!(
            folder = %self.folder.display(),
            "the disk is full: records are rejected until there is space again; delete topics, lower \
             their retention, or enlarge the disk"
        );
        if let Err(error) = self.shrink() {
            tracing::error!(
                folder = %self.folder.display(), %error,
                "the reserved space of a full disk cannot be released"
            );
        }
    }

    /// Shrinks the reserve to the part kept for startup, or to as much of it as fits.
    fn shrink(&self) -> io::Result<()> {
        let part = self.bytes / STARTUP_SHARE_DIVISOR;
        let path = self.path();
        if std::fs::metadata(&path).is_ok_and(|found| found.len() >= part) {
            return sys::set_len(&sys::open(&path, false)?, part);
        }
        let (_, free) = space(&self.folder).unwrap_or_default();
        let _ = self.take(part.min(free / 2)); // startup may succeed without it
        Ok(())
    }

    fn allocate_if_room(&self) -> bool {
        let needed = (2 * self.bytes).max(MIN_FREE);
        let has_room = space(&self.folder).is_none_or(|(_, free)| free >= needed);
        if !has_room {
            return false;
        }
        let taken = self.take(self.bytes);
        if taken.is_err() {
            let _ = self.shrink(); // the failed attempt also removed the part for startup
        }
        taken.is_ok()
    }

    fn take(&self, bytes: u64) -> io::Result<()> {
        if bytes == 0 {
            return Ok(());
        }
        let path = self.path();
        let file = sys::create(&path)?;
        match sys::allocate(&file, bytes) {
            // If the file system cannot preallocate, the file stays empty.
            Err(e) if matches!(e.kind(), io::ErrorKind::Unsupported) => Ok(()),
            Err(e) => {
                let _ = sys::remove_file(&path); // part of it may be allocated
                Err(e)
            }
            Ok(()) => Ok(()),
        }
    }
}

/// Returns how many bytes must be freed until `df` shows a usage of at most `percent`.
pub(crate) fn bytes_above(folder: &Path, percent: u64) -> u64 {
    bytes_above_after(folder, percent, 0)
}

/// Like [`bytes_above`], after `more` bytes are written.
pub(crate) fn bytes_above_after(folder: &Path, percent: u64, more: u64) -> u64 {
    files::disk_space(folder).map_or(0, |space| {
        let usable = space.used.saturating_add(space.available);
        let allowed = usable.saturating_mul(percent) / 100;
        space.used.saturating_add(more).saturating_sub(allowed)
    })
}

/// Returns the used and the available bytes, as `df` shows them.
pub(crate) fn usage(folder: &Path) -> Option<(u64, u64)> {
    let space = files::disk_space(folder).ok()?;
    (space.total > 0).then_some((space.used, space.available))
}

/// Returns the total and available bytes of a directory's file system, if known.
pub(crate) fn space(folder: &Path) -> Option<(u64, u64)> {
    let space = files::disk_space(folder).ok()?;
    Some((space.total, space.available))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserve_is_released_on_a_full_disk_and_taken_again_afterwards() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(FILE_NAME);
        let size = || std::fs::metadata(&file).map(|found| found.len()).ok();
        let reserve = DiskReserve::open(folder.path(), 1 << 20);
        assert_eq!((size(), reserve.is_full()), (Some(1 << 20), false));
        reserve.release();
        assert_eq!((size(), reserve.is_full()), (Some(1 << 17), true));
        assert!(!reserve.refresh());
        assert_eq!(size(), Some(1 << 20));
    }

    #[test]
    fn without_room_for_the_reserve_the_disk_counts_as_full() {
        let folder = tempfile::tempdir().unwrap();
        let (_, free) = space(folder.path()).unwrap();
        let mut reserve = DiskReserve::open(folder.path(), 0);
        reserve.bytes = free * 8;
        // With a sparse placeholder, the release does not allocate half of the machine's free space.
        let placeholder = std::fs::File::create(reserve.path()).unwrap();
        placeholder.set_len(free).unwrap();
        assert!(reserve.refresh());
        reserve.bytes = 0;
        assert!(!reserve.refresh());
    }
}
