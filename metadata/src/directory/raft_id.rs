//! The `raft-id` file, which identifies a metadata directory in the quorum.
//!
//! A voter is identified by its directory and not by its `node.id`. A voter whose disk was wiped or
//! rolled back has lost entries that it acknowledged, so it must not vote under its old id. Each
//! directory therefore gets a random id when it is created.
//!
//! The file also stores a fingerprint of `meta.properties` to detect copies and restored backups.
//! Changing the owner or the permissions does not change the fingerprint.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

use strandline_types::BrokerId;

use strandline_env::files::{self, Readers};

use crate::directory::properties::PROPERTIES;
use crate::error::OpenError;

const FILE: &str = "raft-id";

/// A raft id, and whether the directory may vote with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RaftId {
    pub(crate) id: u64,
    /// Whether the directory was copied or restored. A copy may lack entries that the node has
    /// acknowledged, so the node must not vote with this id if there are other voters.
    pub(crate) is_copy: bool,
}

impl RaftId {
    /// Reads the directory's raft id, or generates an id for a new directory.
    pub(super) fn open(dir: &Path, node_id: BrokerId) -> Result<Self, OpenError> {
        let path = dir.join(FILE);
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                // Strandline 0.1 had no `raft-id` file and used the `node.id` as the raft id.
                let has_log = dir.join("log").try_exists();
                let has_log = has_log.map_err(OpenError::io("look for", &dir.join("log")))?;
                let legacy = u64::try_from(node_id.0).unwrap_or_default();
                let id = if has_log { legacy } else { random() };
                let new = Self { id, is_copy: false };
                new.save(dir)?;
                return Ok(new);
            }
            Err(source) => {
                return Err(OpenError::Io {
                    action: "read",
                    path,
                    source,
                });
            }
        };
        let mut lines = text.lines();
        let parse = |id: &str| {
            id.parse().map_err(|_| OpenError::Properties {
                path: path.clone(),
                reason: format!("'{id}' is not a raft id"),
            })
        };
        let id = parse(lines.next().unwrap_or_default())?;
        let stored = lines.next().unwrap_or_default();
        let found = Self {
            id,
            is_copy: !stored.is_empty() && stored != fingerprint(dir),
        };
        if let Some(old) = lines.next() {
            found.set_aside(dir, parse(old)?)?;
        }
        Ok(found)
    }

    /// Clears `is_copy`. Use this only if the copy is known to hold all existing metadata.
    pub(crate) fn accepted(self) -> Self {
        Self {
            is_copy: false,
            ..self
        }
    }

    /// Generates a new id for the same directory.
    pub(crate) fn next(self) -> Self {
        Self {
            id: random(),
            is_copy: false,
        }
    }

    /// Writes the id with the directory's current fingerprint.
    pub(super) fn save(self, dir: &Path) -> Result<(), OpenError> {
        self.write(dir, "")
    }

    fn write(self, dir: &Path, more: &str) -> Result<(), OpenError> {
        let path = dir.join(FILE);
        let text = format!("{}\n{}\n{more}", self.id, fingerprint(dir));
        files::replace(&path, text.as_bytes(), Readers::All).map_err(OpenError::io("write", &path))
    }

    /// Moves the log and the snapshots to `replaced-<id>` and generates a new id.
    ///
    /// **Crash safety.** The file holds both ids until the move is complete. After a crash, the
    /// next startup finishes the move before it opens the log. The node therefore never votes with
    /// the old id after losing the old log.
    pub(super) fn renew(&mut self, dir: &Path) -> Result<(), OpenError> {
        let new = self.next();
        new.write(dir, &format!("{}\n", self.id))?;
        new.set_aside(dir, self.id)?;
        *self = new;
        Ok(())
    }

    /// Moves the log and the snapshots to `replaced-<old>`, then removes `old` from `raft-id`.
    fn set_aside(self, dir: &Path, old: u64) -> Result<(), OpenError> {
        let aside = dir.join(format!("replaced-{old}"));
        files::create_folders(&aside).map_err(OpenError::io("create", &aside))?;
        for name in ["log", "snapshots"] {
            let from = dir.join(name);
            match fs::rename(&from, aside.join(name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(OpenError::io("set aside", &from)(error));
                }
                _ => {}
            }
        }
        self.save(dir)
    }
}

/// Generates a raft id. The top bit is set so that the id cannot collide with a `node.id`, which
/// version 0.1 used as its raft id.
fn random() -> u64 {
    strandline_env::random::<u64>() | 1 << 63
}

/// Returns the inode number and timestamps of `meta.properties`, which differ in a copy. Returns an
/// empty string if the file does not exist.
fn fingerprint(dir: &Path) -> String {
    fs::metadata(dir.join(PROPERTIES)).map_or_else(
        |_| String::new(),
        |file| {
            // Some file systems do not record the creation time.
            let made = file.created().ok();
            let made = made.and_then(|at| at.duration_since(SystemTime::UNIX_EPOCH).ok());
            let made = made.unwrap_or_default().as_nanos();
            let written = file.mtime();
            let nanos = file.mtime_nsec();
            format!("{} {made} {written}.{nanos:09}", file.ino())
        },
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const NODE: BrokerId = BrokerId(3);

    #[test]
    fn a_directory_keeps_its_id_and_a_copy_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let one = folder.path().join("one");
        let other = folder.path().join("other");
        fs::create_dir_all(&one).unwrap();
        fs::create_dir_all(&other).unwrap();
        let first = RaftId::open(&one, NODE).unwrap();
        assert!(first.id > u64::from(u32::MAX) && !first.is_copy);
        fs::write(one.join(PROPERTIES), "x").unwrap();
        first.save(&one).unwrap();
        assert_eq!(RaftId::open(&one, NODE).unwrap(), first);
        // `chmod` and `chown` must not make the directory look like a copy.
        let private = fs::Permissions::from_mode(0o600);
        fs::set_permissions(one.join(PROPERTIES), private).unwrap();
        assert_eq!(RaftId::open(&one, NODE).unwrap(), first);
        for file in [PROPERTIES, FILE] {
            fs::copy(one.join(file), other.join(file)).unwrap();
        }
        let copy = RaftId::open(&other, NODE).unwrap();
        assert!(copy.is_copy && copy.id == first.id);
        copy.accepted().save(&other).unwrap();
        assert!(!RaftId::open(&other, NODE).unwrap().is_copy);
    }

    #[test]
    fn a_directory_of_version_0_1_votes_with_its_node_id() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("log")).unwrap();
        assert_eq!(RaftId::open(dir.path(), NODE).unwrap().id, 3);
    }

    #[test]
    fn a_renewed_directory_sets_its_log_aside() {
        let dir = tempfile::tempdir().unwrap();
        let mut id = RaftId::open(dir.path(), NODE).unwrap();
        let old = id.id;
        fs::create_dir(dir.path().join("log")).unwrap();
        id.renew(dir.path()).unwrap();
        assert_ne!(id.id, old);
        assert_eq!(RaftId::open(dir.path(), NODE).unwrap(), id);
        let aside = dir.path().join(format!("replaced-{old}"));
        assert!(aside.join("log").try_exists().unwrap());
        assert!(!dir.path().join("log").try_exists().unwrap());
    }

    #[test]
    fn an_interrupted_renewal_is_completed_by_the_next_start() {
        let dir = tempfile::tempdir().unwrap();
        let old = RaftId::open(dir.path(), NODE).unwrap();
        for name in ["log", "snapshots"] {
            fs::create_dir(dir.path().join(name)).unwrap();
            fs::write(dir.path().join(name).join("file"), "x").unwrap();
        }
        // The process ended after the first of two moves.
        let new = old.next();
        new.write(dir.path(), &format!("{}\n", old.id)).unwrap();
        let aside = dir.path().join(format!("replaced-{}", old.id));
        fs::create_dir(&aside).unwrap();
        fs::rename(dir.path().join("log"), aside.join("log")).unwrap();
        for _ in 0..2 {
            assert_eq!(RaftId::open(dir.path(), NODE).unwrap(), new);
            assert!(!dir.path().join("snapshots").try_exists().unwrap());
            assert!(aside.join("snapshots/file").try_exists().unwrap());
            // A log created later belongs to the new id and must stay in place.
            fs::create_dir_all(dir.path().join("log")).unwrap();
        }
        assert!(dir.path().join("log").try_exists().unwrap());
    }
}
