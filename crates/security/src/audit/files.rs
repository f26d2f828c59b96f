//! Appends to the audit log's file, and rotates it.
//!
//! **Crash safety**: a rotation renames the oldest file first, so a crash leaves at most a gap in the numbers.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

/// The number of files that share the limit, including the current one.
const FILES: u64 = 10;

/// The files of an audit log.
#[derive(Debug, Clone)]
pub struct AuditFiles {
    /// The current file. Older ones have the suffixes `.1` to `.9`.
    pub path: PathBuf,
    /// The limit for all files together. Only a line that is longer than a whole file exceeds it.
    pub max_bytes: Option<u64>,
}

impl AuditFiles {
    pub(super) fn open(&self) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.create(true).append(true).mode(0o600);
        options.open(&self.path)
    }

    /// Appends whole lines, and removes them from `text`.
    pub(super) fn append(&self, text: &mut &str) -> io::Result<()> {
        let file_bytes = self.max_bytes.map_or(u64::MAX, |bytes| bytes / FILES);
        while !text.is_empty() {
            let mut file = self.open()?;
            let metadata = file.metadata()?;
            let length = metadata.len();
            let end = match metadata.is_file() {
                true => fitting(text, length, file_bytes),
                // A pipe or a terminal cannot be rotated.
                false => text.len(),
            };
            let (lines, rest) = text.split_at(end);
            // A partial line would corrupt the next one, so a failed write is undone.
            let written = file.write_all(lines.as_bytes());
            written.inspect_err(|_| drop(file.set_len(length)))?;
            *text = rest;
            if !text.is_empty() {
                self.rotate()?;
            }
        }
        Ok(())
    }

    fn rotate(&self) -> io::Result<()> {
        for age in (1..FILES).rev() {
            match fs::rename(self.path_of(age - 1), self.path_of(age)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => renamed?,
            }
        }
        Ok(())
    }

    fn path_of(&self, age: u64) -> PathBuf {
        match age {
            0 => self.path.clone(),
            _ => self.path.with_added_extension(age.to_string()),
        }
    }
}

/// Returns the size of the first lines that fit into a file of `length`. An empty file takes any one line.
fn fitting(text: &str, length: u64, file_bytes: u64) -> usize {
    let mut end = 0;
    for line in text.split_inclusive('\n') {
        let used = length + end as u64;
        if used > 0 && used + line.len() as u64 > file_bytes {
            break;
        }
        end += line.len();
    }
    end
}
