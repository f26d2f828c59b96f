//! Finds and removes the partial files of uploads to a local directory.

use std::fs::DirEntry;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::UNIX_EPOCH;

/// A file named `<key>#<number>`.
pub(super) struct PartialFile {
    pub(super) key: String,
    pub(super) number: String,
    pub(super) modified_ms: i64,
}

/// Returns the partial files under `prefix`.
pub(super) fn list(root: &Path, prefix: &str) -> io::Result<Vec<PartialFile>> {
    let mut found = Vec::new();
    ignore_removed(walk(&root.join(prefix), prefix, &mut found))?;
    Ok(found)
}

/// Removes a file if it exists.
pub(super) fn remove(root: &Path, name: &str) -> io::Result<()> {
    ignore_removed(std::fs::remove_file(root.join(name)))
}

fn walk(directory: &Path, prefix: &str, found: &mut Vec<PartialFile>) -> io::Result<()> {
    for entry in std::fs::read_dir(directory)? {
        match visit(&entry?, prefix, found) {
            // A directory of another user, such as `lost+found`.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
            visited => ignore_removed(visited)?,
        }
    }
    Ok(())
}

fn visit(entry: &DirEntry, prefix: &str, found: &mut Vec<PartialFile>) -> io::Result<()> {
    let name = Path::new(prefix).join(entry.file_name());
    let name = name.to_string_lossy();
    if entry.file_type()?.is_dir() {
        return walk(&entry.path(), &name, found);
    }
    if let Some((key, number)) = name.split_once('#')
        && number.parse::<u64>().is_ok()
    {
        let modified = entry.metadata()?.modified()?.duration_since(UNIX_EPOCH);
        found.push(PartialFile {
            key: key.to_owned(),
            number: number.to_owned(),
            modified_ms: modified.unwrap_or_default().as_millis() as i64,
        });
    }
    Ok(())
}

/// A broker may rename or remove an entry at any time.
fn ignore_removed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
