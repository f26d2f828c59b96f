//! A buffered scan of the batch headers in a log file, with optional checksum validation (L-20).

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use strandline_records::{BATCH_HEAD_BYTES, Batch, BatchError, BatchHeader};

use crate::error::LogError;
use crate::sys;

/// Position within a batch of the first byte that the checksum covers.
const CHECKED_FROM: u64 = 21;

/// A batch in a file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FileBatch {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
}

impl FileBatch {
    pub(crate) fn end(&self) -> u64 {
        self.position + self.header.size_in_bytes() as u64
    }
}

/// Why the walk stopped before its end.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WalkError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("position {position}: {reason}")]
    Damaged { position: u64, reason: String },
}

impl WalkError {
    /// Returns the log's error for a walk through the file at `path`.
    pub(crate) fn in_file(self, path: impl Into<PathBuf>) -> LogError {
        match self {
            Self::Io(error) => LogError::io("read", path, error),
            damaged => LogError::corrupt(path, damaged.to_string()),
        }
    }

    fn damaged(position: u64, reason: impl ToString) -> Self {
        Self::Damaged {
            position,
            reason: reason.to_string(),
        }
    }
}

/// Iterates over the batches in `[position, end)` of a file.
#[derive(Debug)]
pub(crate) struct BatchWalk<'f> {
    file: &'f File,
    position: u64,
    end: u64,
    window: Cow<'f, [u8]>,
    window_at: u64,
    window_bytes: usize,
}

impl<'f> BatchWalk<'f> {
    /// Creates a scan with a buffer of `window_bytes`, but at least one header.
    pub(crate) fn new(file: &'f File, position: u64, end: u64, window_bytes: usize) -> Self {
        let window_bytes = window_bytes.max(BATCH_HEAD_BYTES);
        Self {
            file,
            position,
            end,
            window: Cow::Owned(Vec::new()),
            window_at: 0,
            window_bytes,
        }
    }

    /// Creates a scan of `range` that never reads the file. `bytes` are all that the file has of the range.
    pub(crate) fn over(file: &'f File, range: Range<u64>, bytes: &'f [u8]) -> Self {
        Self {
            window: Cow::Borrowed(bytes),
            window_at: range.start,
            ..Self::new(file, range.start, range.end, 0)
        }
    }

    /// Refills the buffer from `position`, unless the caller has provided the bytes.
    fn fill(&mut self, position: u64) -> io::Result<()> {
        let Cow::Owned(window) = &mut self.window else {
            return Ok(());
        };
        let left = usize::try_from(self.end - position).unwrap_or(usize::MAX);

        window.resize(self.window_bytes.min(left), 0);
        self.window_at = position;
        let n = sys::read_up_to(self.file, window, position)?;
        window.truncate(n);
        Ok(())
    }

    fn in_window(&self, position: u64, len: usize) -> Option<&[u8]> {
        let at = usize::try_from(position.checked_sub(self.window_at)?).ok()?;
        self.window.get(at..at.checked_add(len)?)
    }

    /// Returns the next batch, or `None` at the end. Fails if the batch is malformed or extends
    /// past the end.
    pub(crate) fn next(&mut self) -> Result<Option<FileBatch>, WalkError> {
        let position = self.position;
        if position >= self.end {
            return Ok(None);
        }
        if self.end - position < BATCH_HEAD_BYTES as u64 {
            return Err(WalkError::damaged(
                position,
                "less than a batch header is left",
            ));
        }
        if self.in_window(position, BATCH_HEAD_BYTES).is_none() {
            self.fill(position)?;
        }
        let Some(bytes) = self.in_window(position, BATCH_HEAD_BYTES) else {
            return Err(WalkError::damaged(
                position,
                "the file is shorter than expected",
            ));
        };
        let header = BatchHeader::parse(bytes).map_err(|e| WalkError::damaged(position, e))?;
        let batch = FileBatch { position, header };
        if batch.end() > self.end {
            return Err(WalkError::damaged(
                position,
                "the batch is longer than the file",
            ));
        }
        if header.last_offset_delta < 0 || header.record_count < 0 || header.base_offset < 0 {
            return Err(WalkError::damaged(
                position,
                "a count or offset is negative",
            ));
        }
        self.position = batch.end();
        Ok(Some(batch))
    }

    /// Returns true if the file ends inside the next batch.
    pub(crate) fn is_at_partial_batch(&mut self) -> bool {
        let position = self.position;
        if self.fill(position).is_err() {
            return false;
        }
        let Some(head) = self.in_window(position, BATCH_HEAD_BYTES) else {
            return true;
        };
        BatchHeader::parse(head).is_ok_and(|header| FileBatch { position, header }.end() > self.end)
    }

    /// Skips to the next complete batch with a valid checksum. Returns false if there is none.
    /// Tries every byte position, because a corrupt batch's length may be wrong.
    pub(crate) fn skip_damage(&mut self) -> Result<bool, WalkError> {
        for position in self.position..self.end.saturating_sub(BATCH_HEAD_BYTES as u64) {
            if self.in_window(position, BATCH_HEAD_BYTES).is_none() {
                self.fill(position)?;
            }
            let head = self.in_window(position, BATCH_HEAD_BYTES);
            if head.is_none_or(|head| BatchHeader::parse(head).is_err()) {
                continue;
            }
            self.position = position;
            match self.next() {
                Ok(Some(batch)) if self.verify(&batch).is_ok() => {
                    self.position = position;
                    return Ok(true);
                }
                Err(WalkError::Io(error)) => return Err(error.into()),
                _ => {}
            }
        }
        self.position = self.end;
        Ok(false)
    }

    /// Verifies the checksum of `batch`. On a mismatch, rewinds the scan to this batch.
    pub(crate) fn verify(&mut self, batch: &FileBatch) -> Result<(), WalkError> {
        let computed = self.checksum(batch.position + CHECKED_FROM, batch.end())?;
        let stored = batch.header.crc;
        if stored == computed {
            return Ok(());
        }
        self.position = batch.position;
        Err(WalkError::damaged(
            batch.position,
            BatchError::Crc { stored, computed },
        ))
    }

    /// Continues with the bytes that are in the buffer, so that a scan reads each byte once.
    fn checksum(&mut self, mut from: u64, end: u64) -> Result<u32, WalkError> {
        let mut crc = 0;
        while from < end {
            if self.in_window(from, 1).is_none() {
                self.fill(from)?;
            }
            let window_end = self.window_at + self.window.len() as u64;
            let len = end.min(window_end).saturating_sub(from) as usize;
            let piece = self.in_window(from, len).unwrap_or(&[]);
            if piece.is_empty() {
                return Err(WalkError::damaged(
                    from,
                    "the file is shorter than expected",
                ));
            }
            crc = strandline_records::crc32c_append(crc, piece);
            from += piece.len() as u64;
        }
        Ok(crc)
    }

    /// Reads a small batch, such as a marker, in full. Returns `None` if it exceeds `limit` bytes.
    pub(crate) fn read_batch(&self, batch: &FileBatch, limit: usize) -> io::Result<Option<Batch>> {
        let len = batch.header.size_in_bytes();
        if len > limit {
            return Ok(None);
        }
        let mut bytes = vec![0; len];
        let n = sys::read_up_to(self.file, &mut bytes, batch.position)?;
        bytes.truncate(n);
        Ok(Batch::from_bytes(bytes.into()).ok())
    }
}
