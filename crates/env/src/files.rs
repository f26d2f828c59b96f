//! Flushes and replaces files, and measures their disk. A [simulation](crate::simulation) thus learns
//! what a power cut spares.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use crate::disk_space::DiskSpace;
use crate::simulation;

/// The users that may read a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Only its owner, because it has secrets.
    Owner,
    /// All users, as far as the umask allows.
    All,
}

/// The next content of a file, which no reader sees in part. Dropping it removes the draft, unless it has become the file.
#[derive(Debug)]
pub struct Draft {
    file: File,
    name: DraftName,
}

#[derive(Debug)]
struct DraftName {
    path: PathBuf,
    is_renamed: bool,
}

impl Drop for DraftName {
    fn drop(&mut self) {
        if !self.is_renamed {
            // The next draft overwrites one that stays.
            let _ = fs::remove_file(&self.path);
        }
    }
}

impl Draft {
    /// Writes a draft at `path`, which must be on the file system of its target.
    pub fn write(path: PathBuf, content: &[u8], readers: Readers) -> io::Result<Self> {
        let mode = match readers {
            Readers::Owner => 0o600,
            Readers::All => 0o644,
        };
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(true);
        let file = options.mode(mode).open(&path)?;
        let is_renamed = false;
        let name = DraftName { path, is_renamed };
        (&file).write_all(content)?;
        Ok(Self { file, name })
    }

    /// Returns the open draft.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Flushes the content. Otherwise a power cut after the rename can leave an empty file.
    pub fn flushed(self) -> io::Result<Self> {
        flush(&self.file)?;
        Ok(self)
    }

    /// Makes the draft the file at `path`, and returns it open. An error leaves the old file in place.
    /// Until [`flush_parent`], a power cut can bring the old one back.
    pub fn rename_to(mut self, path: &Path) -> io::Result<File> {
        fs::rename(&self.name.path, path)?;
        self.name.is_renamed = true;
        Ok(self.file)
    }

    /// Removes the draft, and returns it open.
    pub fn discard(self) -> File {
        self.file
    }
}

/// Replaces or creates a file, so that it survives a power cut. Its draft has the added extension `tmp`.
pub fn replace(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    let draft = Draft::write(path.with_added_extension("tmp"), content, readers)?;
    draft.flushed()?.rename_to(path)?;
    flush_parent(path)
}

/// Creates a directory and its missing parents, so that they survive a power cut.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn create_folders(path: &Path) -> io::Result<()> {
    let is_missing = |folder: &&Path| *folder != Path::new("") && !folder.is_dir();
    let missing = Vec::from_iter(path.ancestors().take_while(is_missing));
    fs::create_dir_all(path)?;
    missing.into_iter().try_for_each(flush_parent)
}

/// Flushes the directory that has the entry `path`.
pub fn flush_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| *parent != Path::new(""));
    match File::open(parent.unwrap_or(Path::new("."))) {
        // A process may be allowed to add entries to a directory that it cannot read.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            flush_file_system(&File::open(path)?)
        }
        parent => flush(&parent?),
    }
}

/// Opens a file or a directory, and flushes it.
pub fn flush_path(path: &Path) -> io::Result<()> {
    flush(&File::open(path)?)
}

/// Flushes the content of a file, or the entries of a directory, with the attributes.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn flush(file: &File) -> io::Result<()> {
    simulation::ask(|machine| machine.flush(file)).unwrap_or_else(|| file.sync_all())
}

/// Like [`flush`], without the attributes that a read does not need.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn flush_data(file: &File) -> io::Result<()> {
    simulation::ask(|machine| machine.flush(file)).unwrap_or_else(|| file.sync_data())
}

/// Flushes everything that was written to the file system of `file`.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn flush_file_system(file: &File) -> io::Result<()> {
    simulation::ask(|machine| machine.flush_disk()).unwrap_or_else(|| Ok(rustix::fs::syncfs(file)?))
}

/// Measures the file system that has `path`.
#[expect(clippy::disallowed_methods, reason = "this is the replacement")]
pub fn disk_space(path: &Path) -> io::Result<DiskSpace> {
    let stat = rustix::fs::statvfs(path)?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    let real = DiskSpace {
        total: bytes(stat.f_blocks),
        used: bytes(stat.f_blocks.saturating_sub(stat.f_bfree)),
        available: bytes(stat.f_bavail),
    };
    Ok(simulation::ask(|machine| machine.disk_space()).unwrap_or(real))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_file_is_replaced_whole_and_no_draft_stays() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        replace(&path, b"the old content", Readers::All).unwrap();
        replace(&path, b"new", Readers::Owner).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0);

        let taken = folder.path().join("folder");
        fs::create_dir(&taken).unwrap();
        assert!(replace(&taken, b"new", Readers::All).is_err());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_draft_that_cannot_be_opened_removes_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        std::os::unix::fs::symlink("absent/file", &link).unwrap();
        assert!(Draft::write(link.clone(), b"", Readers::All).is_err());
        assert!(link.is_symlink());
    }
}
