//! Replaces a file through a draft beside it, so that no reader sees half of it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// The users that may read a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// Only its owner, because it has secrets.
    Owner,
    /// All users, as far as the umask allows.
    All,
}

/// The next content of a file. Dropping it removes the draft, unless it has become the file.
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
            Readers::All => 0o666,
        };
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(true);
        let is_renamed = false;
        let name = DraftName { path, is_renamed };
        let file = options.mode(mode).open(&name.path)?;
        (&file).write_all(content)?;
        Ok(Self { file, name })
    }

    /// Flushes the content. Otherwise a power cut after the rename can leave an empty file.
    pub fn flushed(self) -> io::Result<Self> {
        self.file.sync_all()?;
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

/// Flushes the directory that has the entry `path`.
pub fn flush_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| *parent != Path::new(""));
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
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
}
