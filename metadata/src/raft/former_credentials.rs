//! Overwrites an import's former credentials in a log or snapshot file.
//!
//! Each ImportRecord replaces the whole import. So once a later one is committed, the credentials in an
//! earlier one cannot affect the final image. Overwriting them keeps each frame's position, and takes no
//! entry from a node that lags, as a purge would.
//!
//! **Crash safety**: a synced copy replaces the file. The caller syncs the directory.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::de::IgnoredAny;
use strandline_env::files::{Draft, Readers};
use strandline_types::SourceAccess;

use crate::image::Image;
use crate::raft::encoding::records_of_entry;
use crate::raft::wal::{
    ENTRY, FILE_HEADER_LEN, FRAME_HEADER_LEN, FileHeader, Frame, Parsed, RECORDS, SNAPSHOT_MAGIC,
    encode_frame, parse_frame,
};
use crate::record::find_credentials;

/// How credentials begin. Only a damaged file is searched for it.
const START: &[u8] = br#"{"tls":"#;
const COPY: &str = "erasing.tmp";

/// Says which credentials are former ones: all that a committed image has replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FormerCredentials {
    current: Option<SourceAccess>,
    /// The last entry in that image. `None` for files that no node reads again, so nothing in them can become current.
    last_index: Option<i64>,
}

/// The result of an erasure.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Erased {
    /// The number of overwritten copies.
    pub(crate) count: usize,
    /// Whether an entry after the image has other credentials. It may still be committed or truncated.
    pub(crate) is_undecided: bool,
}

impl FormerCredentials {
    pub(crate) fn of(image: &Image) -> Self {
        Self {
            current: image.import().and_then(|import| import.access.clone()),
            last_index: Some(image.offset()),
        }
    }

    /// Returns the rule for files that no node reads again.
    pub(crate) fn in_unused_files(&self) -> Self {
        Self {
            last_index: None,
            ..self.clone()
        }
    }

    /// Returns `true` if `image` has the same credentials as the image of this rule.
    pub(crate) fn suits(&self, image: &Image) -> bool {
        self.current.as_ref() == image.import().and_then(|import| import.access.as_ref())
    }

    /// Erases them from a file, which nothing else may change concurrently. Returns the new file if there is one.
    pub(crate) fn erase_file(&self, path: &Path, erased: &mut Erased) -> io::Result<Option<File>> {
        let mut bytes = fs::read(path)?;
        let before = erased.count;
        self.erase(&mut bytes, erased);
        if erased.count == before {
            return Ok(None);
        }
        let draft = Draft::write(path.with_file_name(COPY), &bytes, Readers::All)?;
        draft.flushed()?.rename_to(path).map(Some)
    }

    /// Erases them from the content of a file.
    pub(crate) fn erase(&self, bytes: &mut [u8], erased: &mut Erased) {
        let snapshot = FileHeader::decode(bytes, SNAPSHOT_MAGIC, Path::new("")).ok();
        let mut at = FILE_HEADER_LEN.min(bytes.len());
        while let Parsed::Frame(frame, len) = parse_frame(&bytes[at..]) {
            let records = match frame.kind {
                ENTRY => records_of_entry(frame.body),
                RECORDS => Some((snapshot.map_or(0, |header| header.number), frame.body)),
                _ => None,
            };
            let places = records.map_or_else(Vec::new, |(index, records)| {
                self.find(index, records, erased)
            });
            if let Some((_, records)) = records.filter(|_| !places.is_empty()) {
                let mut body = frame.body.to_vec();
                let start = body.len() - records.len();
                overwrite(&mut body[start..], places, erased);
                let mut encoded = Vec::with_capacity(FRAME_HEADER_LEN + body.len());
                encode_frame(
                    Frame {
                        body: &body,
                        ..frame
                    },
                    &mut encoded,
                );
                bytes[at..at + len].copy_from_slice(&encoded);
            }
            at += len;
        }
        if self.last_index.is_none() {
            let places = self.search(&bytes[at..]);
            overwrite(&mut bytes[at..], places, erased);
        }
    }

    fn find(&self, index: u64, records: &[u8], erased: &mut Erased) -> Vec<Range<usize>> {
        let mut places = find_credentials(records);
        places.retain(|place| !self.is_current(&records[place.clone()]));
        if self
            .last_index
            .is_some_and(|last| index.cast_signed() > last)
        {
            erased.is_undecided |= !places.is_empty();
            places.clear();
        }
        places
    }

    /// Finds them after damage, where no frames are known.
    fn search(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let starts = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(START));
        let places = starts.map(|start| {
            let rest = &bytes[start..];
            let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
            let len = match values.next() {
                Some(Ok(_)) => values.byte_offset(),
                // The damage is in the credentials, so their end is that of the text.
                _ => rest
                    .iter()
                    .take_while(|byte| !byte.is_ascii_control())
                    .count(),
            };
            start..start + len
        });
        places
            .filter(|place| !self.is_current(&bytes[place.clone()]))
            .collect()
    }

    fn is_current(&self, text: &[u8]) -> bool {
        self.current
            .as_ref()
            .is_some_and(|access| access.0.as_bytes() == text)
    }
}

/// Removes the copy that a crash has left in a folder, and lists its other files.
pub(crate) fn files_in(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name() == COPY {
            fs::remove_file(entry.path())?;
        } else if entry.file_type()?.is_file() {
            paths.push(entry.path());
        }
    }
    Ok(paths)
}

fn overwrite(bytes: &mut [u8], places: Vec<Range<usize>>, erased: &mut Erased) {
    erased.count += places.len();
    for place in places {
        bytes[place].fill(SourceAccess::ERASED);
    }
}

#[cfg(test)]
mod tests;
