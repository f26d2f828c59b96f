//! A buffered reader that returns the validated batches of a sealed segment (L-41).

use std::fs::File;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use strandline_records::{BATCH_HEAD_BYTES, Batch, BatchHeader};
use strandline_types::Offset;

use super::plan::SealedView;
use crate::error::LogError;
use crate::log::Log;
use crate::segment::SegmentFile;
use crate::sys;

/// The batches of a segment, in order.
pub(crate) struct SegmentSource {
    file: Arc<File>,
    path: PathBuf,
    size: u64,
    /// File position after the buffered bytes.
    position: u64,
    buffer: Bytes,
    buffer_bytes: usize,
    /// Minimum base offset of the next batch.
    next_offset: Offset,
    end: Offset,
}

impl SegmentSource {
    /// Opens a segment. Each read fetches `buffer_bytes`, or more for a larger batch.
    pub(crate) fn open(
        log: &Log,
        view: &SealedView,
        buffer_bytes: usize,
    ) -> Result<Self, LogError> {
        Ok(Self {
            file: log.local.open_segment_file(view.id, SegmentFile::Log)?,
            path: SegmentFile::Log.path(&log.folder(), view.id.base_offset),
            size: view.size,
            position: 0,
            buffer: Bytes::new(),
            buffer_bytes: buffer_bytes.max(BATCH_HEAD_BYTES),
            next_offset: view.id.base_offset,
            end: view.next_offset,
        })
    }

    /// Continues with these bytes of the file.
    pub(crate) fn select(&mut self, bytes: Range<u64>) {
        self.position = bytes.start;
        self.size = bytes.end;
        self.buffer = Bytes::new();
    }

    /// Returns the next batch and the number of bytes that this call read from the file. Fails on a
    /// read error or a corrupt batch.
    pub(crate) fn next(&mut self) -> Result<Option<(Batch, usize)>, LogError> {
        let mut read = 0;
        let size = loop {
            let need = match BatchHeader::parse(&self.buffer) {
                Ok(header) if header.size_in_bytes() <= self.buffer.len() => {
                    break header.size_in_bytes();
                }
                Ok(header) => header.size_in_bytes(),
                Err(_) if self.buffer.len() < BATCH_HEAD_BYTES => BATCH_HEAD_BYTES,
                Err(e) => return Err(self.damaged(e.to_string())),
            };
            if self.buffer.is_empty() && self.position == self.size {
                return Ok(None);
            }
            read += self.fill(need)?;
        };
        let bytes = self.buffer.split_to(size);
        let batch = Batch::from_bytes(bytes).and_then(|b| b.verify_crc().map(|()| b));
        let batch = batch.map_err(|e| self.damaged(e.to_string()))?;
        let header = batch.header();
        let is_in_range = header.base_offset >= self.next_offset
            && header.last_offset() >= header.base_offset
            && header.next_offset() <= self.end;
        if !is_in_range {
            return Err(self.damaged(format!(
                "base offset {} is out of order",
                header.base_offset
            )));
        }
        self.next_offset = header.next_offset();
        Ok(Some((batch, read)))
    }

    /// Refills the buffer to at least `need` bytes. Returns the number of bytes read.
    fn fill(&mut self, need: usize) -> Result<usize, LogError> {
        let begin = self.position - self.buffer.len() as u64;
        let left = usize::try_from(self.size - begin).unwrap_or(usize::MAX);
        if need > left {
            return Err(self.damaged("it is longer than the file".into()));
        }
        let mut bytes = BytesMut::zeroed(need.max(self.buffer_bytes).min(left));
        let n = sys::read_up_to(&self.file, &mut bytes, begin)
            .map_err(|e| LogError::io("read", self.path.clone(), e))?;
        if n < bytes.len() {
            return Err(self.damaged("the file is shorter than expected".into()));
        }
        self.position = begin + n as u64;
        self.buffer = bytes.freeze();
        Ok(n)
    }

    fn damaged(&self, reason: String) -> LogError {
        let position = self.position - self.buffer.len() as u64;
        LogError::corrupt(
            &*self.path,
            format!("the batch before position {position}: {reason}"),
        )
    }
}
