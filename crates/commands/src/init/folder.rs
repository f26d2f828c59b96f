//! Reads and writes the operator's folder.
//!
//! **Consistency**: a command locks the folder, so two commands never give out the same node id.
//!
//! **Crash safety**: a new folder or file gets its name by a rename, after it is complete and
//! flushed. A crash can leave a hidden draft, which only its owner can read and no command uses.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use strandline_env::files::{self, Draft, Readers};
use strandline_env::{random_uuid, text};

use crate::init::error::InitError;
use crate::init::files::layout::{NODES, NewFile, SETTINGS};
use crate::init::files::node_settings::NodeSettings;
use crate::init::host::Host;

/// An existing operator's folder, locked until it is dropped.
pub(super) struct Folder {
    path: PathBuf,
    _lock: File,
}

/// A node in the operator's folder.
pub(super) struct StoredNode {
    /// Relative to the operator's folder.
    pub(super) folder: PathBuf,
    pub(super) id: i32,
    pub(super) hosts: Vec<Host>,
    pub(super) settings: NodeSettings,
}

impl Folder {
    pub(super) fn open(path: &Path) -> Result<Self, InitError> {
        if !path.join(NODES).is_dir() {
            return Err(InitError::invalid(format!(
                "{} is not a folder that 'strandline init' has written: it lacks {NODES}/",
                path.display()
            )));
        }
        let lock = File::open(path).map_err(InitError::io("open", path))?;
        // Some network file systems cannot lock a directory, which must not prevent a renewal.
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            let why = "another 'strandline init' is changing this folder";
            return Err(InitError::damaged(path, why));
        }
        Ok(Self {
            path: path.to_owned(),
            _lock: lock,
        })
    }

    pub(super) fn join(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.path.join(relative)
    }

    /// Returns the nodes in the order of their ids. There is at least one.
    pub(super) fn nodes(&self) -> Result<Vec<StoredNode>, InitError> {
        let parent = self.join(NODES);
        let entries = fs::read_dir(&parent).and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let mut nodes = Vec::new();
        for entry in entries.map_err(InitError::io("read", &parent))? {
            let name = entry.file_name();
            if entry.path().is_dir() && !name.as_encoded_bytes().starts_with(b".") {
                nodes.push(self.node(Path::new(NODES).join(name))?);
            }
        }
        if nodes.is_empty() {
            return Err(InitError::damaged(&parent, "found no node's folder"));
        }
        nodes.sort_by_key(|node| node.id);
        Ok(nodes)
    }

    /// Returns `None` if the file does not exist.
    pub(super) fn read(&self, relative: impl AsRef<Path>) -> Result<Option<String>, InitError> {
        read_optional(&self.join(relative))
    }

    /// Reads a file that must exist.
    pub(super) fn parse<T, E: std::fmt::Display>(
        &self,
        relative: impl AsRef<Path>,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<T, InitError> {
        let path = self.join(relative);
        let text = text::read_file(&path).map_err(InitError::io("read", &path))?;
        parse(&text).map_err(|why| InitError::damaged(&path, why))
    }

    /// Writes a file unless it exists.
    pub(super) fn add(&self, file: &NewFile) -> Result<(), InitError> {
        match self.read(&file.path)? {
            Some(_) => Ok(()),
            None => self.replace(file),
        }
    }

    pub(super) fn replace(&self, file: &NewFile) -> Result<(), InitError> {
        let path = self.join(&file.path);
        write(&path, file).map_err(InitError::io("write", &path))
    }

    /// Replaces the file `to` with the file `from`.
    pub(super) fn rename(&self, from: &str, to: &str) -> Result<(), InitError> {
        let path = self.join(to);
        publish(&self.join(from), &path).map_err(InitError::io("write", &path))
    }

    fn node(&self, folder: PathBuf) -> Result<StoredNode, InitError> {
        self.parse(folder.join(SETTINGS), |text| {
            let settings = NodeSettings::parse(text.to_owned())?;
            Ok::<_, String>(StoredNode {
                folder,
                id: settings.id()?,
                hosts: settings.hosts()?,
                settings,
            })
        })
    }
}

/// Fails if anything has this name.
pub(super) fn check_absent(path: &Path) -> Result<(), InitError> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(InitError::io("create", path)(error)),
        Ok(_) => Err(InitError::Refused(format!(
            "{} exists, and init overwrites nothing: choose a new name, or use 'init add-node' or 'init renew'",
            path.display()
        ))),
    }
}

/// Creates a folder with all its files, or nothing.
pub(super) fn create(path: &Path, files: &[NewFile]) -> Result<(), InitError> {
    check_absent(path)?;
    let draft = draft_of(path);
    let steps = || {
        DirBuilder::new().mode(0o700).create(&draft)?;
        for file in files {
            write(&draft.join(&file.path), file)?;
            for folder in file.path.ancestors().skip(1) {
                files::flush_path(&draft.join(folder))?;
            }
        }
        // If the name was taken in the meantime, the rename fails unless that folder is empty.
        publish(&draft, path)
    };
    steps().map_err(|error| {
        let _ = fs::remove_dir_all(&draft);
        InitError::io("create", path)(error)
    })
}

/// Returns `None` if the file does not exist.
pub(super) fn read_optional(path: &Path) -> Result<Option<String>, InitError> {
    match text::read_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(InitError::io("read", path)),
    }
}

fn write(path: &Path, file: &NewFile) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(parent(path))?;
    let readers = match file.is_secret {
        true => Readers::Owner,
        false => Readers::All,
    };
    let draft = Draft::write(draft_of(path), file.text.as_bytes(), readers)?;
    draft.flushed()?.rename_to(path)?;
    files::flush_parent(path)
}

fn publish(draft: &Path, path: &Path) -> io::Result<()> {
    fs::rename(draft, path)?;
    files::flush_parent(path)
}

fn draft_of(path: &Path) -> PathBuf {
    parent(path).join(format!(".strandline-init-{}", random_uuid()))
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| *parent != Path::new(""));
    parent.unwrap_or(Path::new("."))
}
