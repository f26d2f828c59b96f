//! Wrappers for all file system changes, atomic file replacement, and system calls that `std`
//! lacks. In tests, they record each change in a journal.

#[cfg(test)]
pub(crate) mod tests;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, IoSlice, IoSliceMut};
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::FallocateFlags;
use rustix::io::{ReadWriteFlags, preadv2};
use strandline_env::files::{self, Draft, Readers};

use crate::error::LogError;
#[cfg(test)]
use crate::sys::tests::{full_disk, handles, journal, reads};

/// Maximum number of buffers in one vectored write.
pub(crate) const IOV_MAX: usize = 1024;

/// Opens a file of a log for reading and writing; it must exist unless `create`.
pub(crate) fn open(path: &Path, create: bool) -> io::Result<File> {
    #[cfg(test)]
    handles::check(path)?;
    #[cfg(test)]
    let is_new = create && !path.try_exists()?;
    #[cfg(test)]
    if is_new {
        full_disk::check(path)?;
    }
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(create)
        .truncate(false)
        .open(path)?;
    #[cfg(test)]
    if is_new {
        journal::created(path, &file);
    }
    Ok(file)
}

/// Creates a file, or truncates an existing one.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    #[cfg(test)]
    handles::check(path)?;
    #[cfg(test)]
    full_disk::check(path)?;
    let file = File::create(path)?;
    #[cfg(test)]
    journal::created(path, &file);
    Ok(file)
}

/// Creates a directory. Fails if it exists.
pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    fs::create_dir(path)?;
    #[cfg(test)]
    journal::folder_made(path);
    Ok(())
}

/// Writes all of `bytes` at `position`.
pub(crate) fn write_all_at(file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
    #[cfg(test)]
    full_disk::check_write(file, position, || bytes.to_vec())?;
    file.write_all_at(bytes, position)?;
    #[cfg(test)]
    journal::wrote(file, position, bytes);
    Ok(())
}

pub(crate) fn set_len(file: &File, len: u64) -> io::Result<()> {
    file.set_len(len)?;
    #[cfg(test)]
    journal::set_len(file, len);
    Ok(())
}

/// Runs a change that adds no record to a segment, and keeps the time of its last write (H-16).
pub(crate) fn keeping_arrival(
    file: &File,
    change: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let modified = file.metadata().and_then(|metadata| metadata.modified());
    change()?;
    // The small step voids the summaries of the file. A failure only lets its records stay longer.
    let _ = modified.and_then(|time| file.set_modified(time + std::time::Duration::from_micros(1)));
    Ok(())
}

/// Flushes a file's data. Use [`sync_parent`] for its directory entry. Errors are never reported as
/// a full disk: see [`flush_failed`].
pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    #[cfg(test)]
    let until = journal::position_of(file);
    #[cfg(test)]
    tests::full_disk::check_flush(file).map_err(flush_failed)?;
    files::flush_data(file).map_err(flush_failed)?;
    #[cfg(test)]
    journal::synced(file, until);
    Ok(())
}

/// Hides the kind of a flush error, so that callers do not retry it as they would on a full disk.
/// The kernel may have dropped the data that it failed to flush.
fn flush_failed(error: io::Error) -> io::Error {
    io::Error::other(error)
}

fn open_to_flush(path: &Path) -> io::Result<File> {
    #[cfg(test)]
    handles::check(path)?;
    File::open(path)
}

/// Like [`sync_data`], but opens the file first.
pub(crate) fn sync_path(path: &Path) -> Result<(), LogError> {
    let flushed = open_to_flush(path).and_then(|file| sync_data(&file));
    flushed.map_err(|e| LogError::io("flush", path, e))
}

/// Renames a file or directory, replacing any existing target.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    #[cfg(test)]
    journal::renamed(from, to);
    Ok(())
}

pub(crate) fn remove_file(path: &Path) -> io::Result<()> {
    fs::remove_file(path)?;
    #[cfg(test)]
    journal::removed(path);
    Ok(())
}

pub(crate) fn remove_dir_all(path: &Path) -> io::Result<()> {
    fs::remove_dir_all(path)?;
    #[cfg(test)]
    journal::removed(path);
    Ok(())
}

/// Writes all `pieces` at `position`, in as few calls as the system allows.
pub(crate) fn write_all_vectored_at(
    file: &File,
    pieces: &mut [IoSlice<'_>],
    position: u64,
) -> io::Result<()> {
    write_pieces(pieces, position, |pieces, at| {
        #[cfg(test)]
        full_disk::check_write(file, at, || journal::joined(pieces))?;
        let n = rustix::io::pwritev(file, pieces, at)?;
        #[cfg(test)]
        journal::wrote(
            file,
            at,
            journal::joined(pieces).get(..n).unwrap_or_default(),
        );
        Ok(n)
    })
}

fn write_pieces(
    mut pieces: &mut [IoSlice<'_>],
    mut position: u64,
    mut write: impl FnMut(&[IoSlice<'_>], u64) -> io::Result<usize>,
) -> io::Result<()> {
    IoSlice::advance_slices(&mut pieces, 0);
    while !pieces.is_empty() {
        let some = pieces.len().min(IOV_MAX);
        match write(pieces.get(..some).unwrap_or(&[]), position) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(n) => {
                position += n as u64;
                IoSlice::advance_slices(&mut pieces, n);
            }
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// Preallocates blocks after the end of a file without changing its size.
pub(crate) fn preallocate(file: &File, position: u64, len: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(
        file,
        FallocateFlags::KEEP_SIZE,
        position,
        len,
    )?)
}

/// Extends a new file to `len` bytes and allocates all its blocks.
pub(crate) fn allocate(file: &File, len: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(
        file,
        FallocateFlags::empty(),
        0,
        len,
    )?)
}

/// The exclusive lock of a file, until it is dropped.
#[derive(Debug)]
pub(crate) struct FileLock(File);

/// Returns `None` if another process or handle holds the lock.
pub(crate) fn try_lock(file: File) -> io::Result<Option<FileLock>> {
    match file.try_lock() {
        Ok(()) => Ok(Some(FileLock(file))),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Closing is not enough while a child process that is starting has a copy of the descriptor.
        let _ = self.0.unlock();
    }
}

/// Reads up to `buffer.len()` bytes at `position`; fewer only at the end of the file.
pub(crate) fn read_up_to(file: &File, buffer: &mut [u8], position: u64) -> io::Result<usize> {
    let mut done = 0;
    while let Some(rest) = buffer.get_mut(done..).filter(|rest| !rest.is_empty()) {
        match file.read_at(rest, position + done as u64) {
            Ok(0) => break,
            Ok(n) => done += n,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return Err(e),
        }
    }
    #[cfg(test)]
    reads::of_file(file, done);
    Ok(done)
}

/// Fills `buffer`, and asks the kernel to drop the pages that it had to load for this read.
pub(crate) fn read_without_caching(
    file: &File,
    buffer: &mut [u8],
    position: u64,
) -> io::Result<()> {
    const RWF_DONTCACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);
    // Linux before 6.14 and some file systems reject the flag. The plain read reports real errors.
    let done = preadv2(
        file,
        &mut [IoSliceMut::new(buffer)],
        position,
        RWF_DONTCACHE,
    )
    .unwrap_or(0);
    file.read_exact_at(&mut buffer[done..], position + done as u64)
}

/// Replaces a file atomically through a temporary file. With `sync`, the replacement is also atomic
/// across a power loss.
pub(crate) fn replace_file(path: &Path, content: &[u8], sync: bool) -> Result<(), LogError> {
    let name = || path.with_added_extension("tmp");
    let fail = |operation| move |e| LogError::io(operation, path, e);
    #[cfg(test)]
    (handles::check(&name()).and_then(|()| full_disk::check(&name()))).map_err(fail("write"))?;
    let draft = Draft::write(name(), content, Readers::All).map_err(fail("write"))?;
    #[cfg(test)]
    journal::created(&name(), draft.file());
    #[cfg(test)]
    journal::wrote(draft.file(), 0, content);
    if sync {
        sync_data(draft.file()).map_err(fail("flush"))?;
    }
    draft.rename_to(path).map_err(fail("rename"))?;
    #[cfg(test)]
    journal::renamed(&name(), path);
    if sync {
        sync_parent(path)?;
    }
    Ok(())
}

/// Flushes the directory that contains `path`.
pub(crate) fn sync_parent(path: &Path) -> Result<(), LogError> {
    path.parent().map_or(Ok(()), sync_folder)
}

/// Flushes the entries of a directory.
pub(crate) fn sync_folder(folder: &Path) -> Result<(), LogError> {
    let open = open_to_flush(folder).map_err(|e| LogError::io("open", folder, e))?;
    #[cfg(test)]
    let until = journal::position(folder);
    #[cfg(test)]
    full_disk::check_flush(&open).map_err(|e| LogError::io("flush", folder, flush_failed(e)))?;
    files::flush(&open).map_err(|e| LogError::io("flush", folder, flush_failed(e)))?;
    #[cfg(test)]
    journal::folder_synced(&folder.components().collect::<std::path::PathBuf>(), until);
    Ok(())
}

/// Flushes everything that was written to the file system of `folder`, in one call.
pub(crate) fn sync_file_system(folder: &Path) -> Result<(), LogError> {
    let open = open_to_flush(folder).map_err(|e| LogError::io("open", folder, e))?;
    #[cfg(test)]
    let until = journal::position(folder);
    files::flush_file_system(&open).map_err(|e| LogError::io("flush", folder, flush_failed(e)))?;
    #[cfg(test)]
    journal::all_synced(folder, until);
    Ok(())
}

/// Removes a file if it exists.
pub(crate) fn remove_if_exists(path: &Path) -> Result<(), LogError> {
    match remove_file(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(LogError::io("remove", path, e)),
        _ => Ok(()),
    }
}

/// Reads a whole file. Returns `None` if it does not exist.
pub(crate) fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>, LogError> {
    match fs::read(path) {
        Ok(bytes) => {
            #[cfg(test)]
            reads::of_path(path, bytes.len());
            Ok(Some(bytes))
        }
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(LogError::io("read", path, e)),
    }
}
