//! Simulates a disk that fills up after a given number of bytes.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

/// Directories, each with the bytes that still fit.
static FULL: Mutex<Vec<(PathBuf, usize)>> = Mutex::new(Vec::new());

/// Until this is dropped, the disk below a directory is full.
pub(crate) struct FullDisk(PathBuf);

impl FullDisk {
    /// Allows `room` more bytes. The write that exceeds them is partial.
    pub(crate) fn below(folder: &Path, room: usize) -> Self {
        FULL.lock().push((folder.to_path_buf(), room));
        Self(folder.to_path_buf())
    }
}

impl Drop for FullDisk {
    fn drop(&mut self) {
        FULL.lock().retain(|(folder, _)| *folder != self.0);
    }
}

/// Directories in which flushes fail.
static UNFLUSHED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Makes all later flushes of files under `folder` fail with `ENOSPC`.
pub(crate) fn fail_flushes_below(folder: &Path) {
    UNFLUSHED.lock().push(folder.to_path_buf());
}

/// Undoes [`fail_flushes_below`].
pub(crate) fn allow_flushes_below(folder: &Path) {
    UNFLUSHED.lock().retain(|failing| failing != folder);
}

/// Fails when the file cannot be flushed.
pub(crate) fn check_flush(file: &File) -> io::Result<()> {
    let folders = UNFLUSHED.lock();
    if folders.is_empty() {
        return Ok(());
    }
    let path = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    let is_below = folders.iter().any(|folder| path.starts_with(folder));
    let error = || rustix::io::Errno::NOSPC.into();
    (!is_below).then_some(()).ok_or_else(error)
}

/// Fails if `path` is on a simulated full disk.
pub(crate) fn check(path: &Path) -> io::Result<()> {
    let is_full = FULL.lock().iter().any(|(full, _)| path.starts_with(full));
    let error = || rustix::io::Errno::NOSPC.into();
    (!is_full).then_some(()).ok_or_else(error)
}

/// If `bytes` do not fit on the simulated disk, writes as many as fit and then fails.
pub(crate) fn check_write(
    file: &File,
    position: u64,
    bytes: impl FnOnce() -> Vec<u8>,
) -> io::Result<()> {
    let mut full = FULL.lock();
    if full.is_empty() {
        return Ok(());
    }
    let path = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    let Some((_, room)) = full.iter_mut().find(|(full, _)| path.starts_with(full)) else {
        return Ok(());
    };
    let bytes = bytes();
    if bytes.len() <= *room {
        *room -= bytes.len();
        return Ok(());
    }
    let part = std::mem::take(room);
    file.write_all_at(&bytes[..part], position)?;
    Err(rustix::io::Errno::NOSPC.into())
}
