//! The node's directories during a rebuild.
//!
//! **Crash safety**: the marker is durable before anything else is written, and is deleted after
//! everything else is durable. It lists the directories that the rebuild has found empty. Only
//! those are emptied when the command runs again.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use strandline_config::BrokerConfig;
use strandline_env::files;
use strandline_metadata::{REBUILD_MARKER, clear_unused, has_unfinished_rebuild};
use strandline_types::DATA_FOLDER;

use crate::rebuild::error::RebuildError;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Marker {
    directories: Vec<PathBuf>,
    /// The id of the cluster that `--as-copy` creates.
    copy_id: Option<String>,
}

/// The directories of a rebuild.
#[derive(Debug)]
pub(super) struct Target {
    path: PathBuf,
    /// Holds the lock that keeps a second rebuild out.
    file: File,
    marker: Marker,
    /// Whether the marker is left from an earlier run, or this run has begun to write.
    is_used: bool,
    spool: PathBuf,
}

impl Target {
    /// Checks that the directories are empty, or hold only an unfinished rebuild or the files of a
    /// node that has waited for its cluster.
    pub(super) fn open(config: &BrokerConfig) -> Result<Self, RebuildError> {
        let metadata = &config.metadata_log_dir;
        if !clear_unused(metadata).map_err(RebuildError::io(metadata))? {
            return Err(RebuildError::Refused(format!(
                "{} is not empty, and a running node uses it: stop that node first",
                metadata.display()
            )));
        }
        let directories: Vec<_> = config.log_dirs.iter().chain([metadata]).cloned().collect();
        let path = metadata.join(REBUILD_MARKER);
        let is_used = has_unfinished_rebuild(metadata);
        let text = fs::read(&path).unwrap_or_default();
        let earlier: Marker = serde_json::from_slice(&text).unwrap_or_default();
        for dir in directories
            .iter()
            .filter(|dir| !earlier.directories.contains(dir))
        {
            if let Some(entry) = entries(dir, &directories)
                .map_err(RebuildError::io(dir))?
                .first()
            {
                return Err(RebuildError::Refused(format!(
                    "{} is not empty (it has {}): nothing was changed. Choose empty directories, or move the data away",
                    dir.display(),
                    entry.display()
                )));
            }
        }
        files::create_folders(metadata).map_err(RebuildError::io(metadata))?;
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path);
        let file = file.map_err(RebuildError::io(&path))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::Error(error)) => return Err(RebuildError::io(&path)(error)),
            Err(TryLockError::WouldBlock) => {
                return Err(RebuildError::Refused(format!(
                    "another rebuild uses {}",
                    metadata.display()
                )));
            }
        }
        let spool = config
            .log_dirs
            .first()
            .unwrap_or(metadata)
            .join("rebuild.downloads");
        let marker = Marker {
            directories,
            copy_id: earlier.copy_id,
        };
        Ok(Self {
            path,
            file,
            marker,
            is_used,
            spool,
        })
    }

    /// Returns the id of the copy that an earlier run has begun.
    pub(super) fn copy_id(&self) -> Option<&str> {
        self.marker.copy_id.as_deref()
    }

    /// Writes the marker, and removes what an earlier run has left.
    pub(super) fn begin(&mut self, copy_id: Option<&str>) -> Result<(), RebuildError> {
        self.marker.copy_id = copy_id.map(str::to_owned);
        self.is_used = true;
        self.write_marker().map_err(RebuildError::io(&self.path))?;
        for dir in &self.marker.directories {
            let empty = || {
                for entry in entries(dir, &self.marker.directories)? {
                    match entry.symlink_metadata()?.is_dir() {
                        true => fs::remove_dir_all(entry)?,
                        false => fs::remove_file(entry)?,
                    }
                }
                Ok(())
            };
            empty().map_err(RebuildError::io(dir))?;
        }
        files::create_folders(&self.spool).map_err(RebuildError::io(&self.spool))
    }

    /// Returns the directory for the downloaded objects.
    pub(super) fn spool(&self) -> &Path {
        &self.spool
    }

    /// Flushes the directories, and releases them for a broker.
    pub(super) fn finish(&self) -> Result<(), RebuildError> {
        fs::remove_dir_all(&self.spool).map_err(RebuildError::io(&self.spool))?;
        for dir in &self.marker.directories {
            let flushed = File::open(dir).and_then(|file| files::flush_file_system(&file));
            flushed.map_err(RebuildError::io(dir))?;
        }
        let removed = fs::remove_file(&self.path).and_then(|()| self.sync_parent());
        removed.map_err(RebuildError::io(&self.path))
    }

    fn write_marker(&mut self) -> io::Result<()> {
        let text = serde_json::to_vec(&self.marker)?;
        let mut old = Vec::new();
        self.file.read_to_end(&mut old)?;
        // A repeated run normally changes nothing, so a crash cannot leave an empty marker.
        if old != text {
            self.file.rewind()?;
            self.file.set_len(0)?;
            self.file.write_all(&text)?;
        }
        files::flush(&self.file)?;
        self.sync_parent()
    }

    fn sync_parent(&self) -> io::Result<()> {
        files::flush_parent(&self.path)
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        if !self.is_used {
            // A marker that stays only makes a broker ask for the rebuild.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Lists a directory, without the marker and without the node's other directories.
fn entries(dir: &Path, directories: &[PathBuf]) -> io::Result<Vec<PathBuf>> {
    let listed = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?,
    };
    let mut paths = listed
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| {
        // `strandline format` may have run on the empty directory. The data folder may hold the bucket.
        let ignored = [
            REBUILD_MARKER,
            "lost+found",
            "bootstrap.records",
            DATA_FOLDER,
        ];
        !ignored.iter().any(|name| path.ends_with(name))
            && !directories.iter().any(|dir| dir.starts_with(path))
    });
    Ok(paths)
}
