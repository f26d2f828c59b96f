//! Counts the bytes that any thread reads from the files below a directory.

use std::fs::File;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::journal;

static COUNTS: Mutex<Vec<(PathBuf, u64)>> = Mutex::new(Vec::new());

/// Runs `work`, and also returns the bytes that were read below `root` in that time.
pub(crate) fn counted<T>(root: &Path, work: impl FnOnce() -> T) -> (T, u64) {
    COUNTS.lock().push((root.to_path_buf(), 0));
    let result = work();
    let mut counts = COUNTS.lock();
    let at = counts.iter().position(|(counted, _)| counted == root);
    (result, counts.swap_remove(at.unwrap()).1)
}

pub(crate) fn of_path(path: &Path, bytes: usize) {
    for (root, count) in COUNTS.lock().iter_mut() {
        if path.starts_with(root) {
            *count += bytes as u64;
        }
    }
}

pub(crate) fn of_file(file: &File, bytes: usize) {
    if !COUNTS.lock().is_empty() {
        of_path(&journal::path_of(file), bytes);
    }
}
