//! Closes the metadata directory to other users, because it holds passwords in clear text.
//!
//! It changes only directories, and only if their mode is wrong. So no file gets a new ctime.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const GROUP: u32 = 0o070;
const GROUP_WRITE: u32 = 0o020;
const OTHERS: u32 = 0o007;

/// The kind of process that has opened the directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opener {
    /// The node. Kubernetes gives its `fsGroup` access at a mount, so it repeats this at each start.
    Node,
    /// Maybe another user, such as root. A group that may write keeps its access, because the node may need it.
    Command,
}

/// Closes `dir`. Only its owner can, and the root of a volume often belongs to root. So it also closes
/// the folders with the metadata.
pub(super) fn close(dir: &Path, opener: Opener) -> io::Result<()> {
    let top = close_one(dir, opener);
    let mut folders = Ok(());
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name == "log" || name == "snapshots" || name.starts_with("replaced-") {
            folders = folders.and(close_one(&path, opener));
        }
    }
    top.or(folders)
}

fn close_one(dir: &Path, opener: Opener) -> io::Result<()> {
    let mode = fs::metadata(dir)?.permissions().mode();
    let closed = match opener {
        Opener::Command if mode & GROUP_WRITE != 0 => OTHERS,
        Opener::Command | Opener::Node => GROUP | OTHERS,
    };
    if mode & closed == 0 {
        return Ok(());
    }
    fs::set_permissions(dir, Permissions::from_mode(mode & !closed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_node_takes_a_shared_directory_from_its_group() {
        for (before, opener, after) in [
            (0o755, Opener::Node, 0o700),
            (0o2775, Opener::Node, 0o2700),
            (0o755, Opener::Command, 0o700),
            (0o2775, Opener::Command, 0o2770),
        ] {
            let top = tempfile::tempdir().unwrap();
            let dirs = [top.path().to_owned(), top.path().join("log")];
            for dir in &dirs {
                fs::create_dir_all(dir).unwrap();
                fs::set_permissions(dir, Permissions::from_mode(before)).unwrap();
            }
            close(top.path(), opener).unwrap();
            for dir in &dirs {
                assert_eq!(
                    fs::metadata(dir).unwrap().permissions().mode() & 0o7777,
                    after
                );
            }
        }
    }
}
