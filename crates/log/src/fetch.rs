//! Read results: whole batches, in memory or as file ranges (F-4).

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use strandline_records::{Batch, BatchError, BatchHeader};
use strandline_types::Offset;

use crate::error::LogError;
use crate::scan::BatchWalk;
use crate::tail::TailRead;

/// One read has several small batches, and little of a large one.
const HEADER_WINDOW_BYTES: usize = 1024;

/// A range of whole batches in a segment file. The handle keeps it readable even if retention
/// deletes the segment.
#[derive(Debug, Clone)]
pub struct FileSlice {
    /// The segment's file.
    pub file: Arc<File>,
    /// First byte.
    pub position: u64,
    /// Number of bytes.
    pub len: usize,
}

impl FileSlice {
    /// Reads the range into memory. Blocks on the page cache or the device.
    pub fn read(&self) -> io::Result<Bytes> {
        let mut bytes = BytesMut::zeroed(self.len);
        self.file.read_exact_at(&mut bytes, self.position)?;
        Ok(bytes.freeze())
    }

    pub(crate) fn first_header(&self) -> Option<BatchHeader> {
        let first = BatchWalk::new(&self.file, self.position, u64::MAX, 0).next();
        first.ok().flatten().map(|batch| batch.header)
    }

    /// Returns the header of each batch. Blocks on the page cache or the device.
    pub fn headers(&self) -> Result<Vec<BatchHeader>, LogError> {
        let end = self.position + self.len as u64;
        let mut walk = BatchWalk::new(&self.file, self.position, end, HEADER_WINDOW_BYTES);
        let batches = std::iter::from_fn(|| walk.next().transpose());
        let headers = batches.map(|batch| {
            batch
                .map(|batch| batch.header)
                .map_err(|e| e.in_file("segment"))
        });
        headers.collect()
    }
}

/// A part of a read result. Always contains whole batches.
#[derive(Debug, Clone)]
pub enum FetchPart {
    /// A batch in memory.
    Batch(Arc<Batch>),
    /// A range of a file.
    File(FileSlice),
    /// Bytes from the remote tier, or checked bytes of files.
    Bytes(Bytes),
}

impl FetchPart {
    /// Returns the size in bytes.
    pub fn len(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.size_in_bytes(),
            Self::File(slice) => slice.len,
            Self::Bytes(bytes) => bytes.len(),
        }
    }

    /// Returns the header of the first batch, if it is readable. Blocks on the page cache or the device.
    pub(crate) fn first_header(&self) -> Option<BatchHeader> {
        match self {
            Self::Batch(batch) => Some(batch.header()),
            Self::File(slice) => slice.first_header(),
            Self::Bytes(bytes) => BatchHeader::parse(bytes).ok(),
        }
    }

    pub(crate) fn as_file(&self) -> Option<&FileSlice> {
        match self {
            Self::File(slice) => Some(slice),
            Self::Batch(_) | Self::Bytes(_) => None,
        }
    }

    /// Returns true if the part has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the bytes, reading them from the file if necessary.
    pub fn to_bytes(&self) -> io::Result<Bytes> {
        match self {
            Self::Batch(batch) => Ok(batch.to_bytes()),
            Self::File(slice) => slice.read(),
            Self::Bytes(bytes) => Ok(bytes.clone()),
        }
    }
}

/// The result of a read: consecutive whole batches, starting with the batch that holds the
/// requested offset.
#[derive(Debug, Clone)]
pub struct LogRead {
    /// The parts, in offset order.
    pub parts: Vec<FetchPart>,
    /// Total size of the parts.
    pub size_in_bytes: usize,
    /// Offset after the last batch, or the requested offset if the read is empty.
    pub end_offset: Offset,
}

impl LogRead {
    pub(crate) fn empty(start: Offset) -> Self {
        Self {
            parts: Vec::new(),
            size_in_bytes: 0,
            end_offset: start,
        }
    }

    /// Returns the size of the parts that are in files.
    pub fn file_bytes(&self) -> usize {
        let slices = self.parts.iter().filter_map(FetchPart::as_file);
        slices.map(|slice| slice.len).sum()
    }

    /// Replaces the file ranges at the start with the first bytes of `loaded`.
    pub(crate) fn replace_files(&mut self, loaded: &Bytes) {
        let len = self.file_bytes();
        self.parts.retain(|part| part.as_file().is_none());
        if len > 0 {
            self.parts.insert(0, FetchPart::Bytes(loaded.slice(..len)));
        }
    }

    /// Returns all batches, reading files if necessary. Record bytes are shared, not copied. Fails
    /// on a read error or a malformed batch.
    pub fn batches(&self) -> Result<Vec<Batch>, LogError> {
        let mut batches = Vec::new();
        for part in &self.parts {
            if let FetchPart::Batch(batch) = part {
                batches.push(Batch::clone(batch));
                continue;
            }
            let mut bytes = part
                .to_bytes()
                .map_err(|e| LogError::io("read", "segment", e))?;
            while !bytes.is_empty() {
                let damaged = |e: BatchError| LogError::corrupt("segment", e.to_string());
                let size = BatchHeader::parse(&bytes).map_err(damaged)?.size_in_bytes();
                let whole = bytes.split_to(size.min(bytes.len()));
                batches.push(Batch::from_bytes(whole).map_err(damaged)?);
            }
        }
        Ok(batches)
    }

    /// Joins the parts into one buffer, and returns it. Calls `pause` after about every `step_bytes`.
    /// Fails on a read error.
    pub fn join(&mut self, step_bytes: usize, pause: impl Fn()) -> Result<Bytes, LogError> {
        if let [FetchPart::Bytes(whole)] = &self.parts[..] {
            return Ok(whole.clone());
        }
        let mut bytes = Vec::with_capacity(self.size_in_bytes);
        let mut paused_at = 0;
        let mut after_step = |len: usize| {
            if len - paused_at >= step_bytes {
                paused_at = len;
                pause();
            }
        };
        for part in &self.parts {
            match part {
                FetchPart::Batch(batch) => {
                    bytes.extend_from_slice(batch.head());
                    bytes.extend_from_slice(batch.body());
                }
                FetchPart::Bytes(more) => bytes.extend_from_slice(more),
                FetchPart::File(slice) => {
                    for done in (0..slice.len).step_by(step_bytes.max(1)) {
                        let start = bytes.len();
                        bytes.resize(start + step_bytes.clamp(1, slice.len - done), 0);
                        let position = slice.position + done as u64;
                        let read = slice.file.read_exact_at(&mut bytes[start..], position);
                        read.map_err(|e| LogError::io("read", "segment", e))?;
                        after_step(bytes.len());
                    }
                }
            }
            after_step(bytes.len());
        }
        let bytes = Bytes::from(bytes);
        self.parts = vec![FetchPart::Bytes(bytes.clone())];
        Ok(bytes)
    }

    pub(crate) fn add_tail(&mut self, read: TailRead) {
        self.size_in_bytes += read.size;
        if !read.batches.is_empty() {
            self.end_offset = read.end_offset;
        }
        self.parts
            .extend(read.batches.into_iter().map(FetchPart::Batch));
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn join_keeps_all_bytes_in_order_and_pauses_between_steps() {
        let content: Vec<u8> = (0..=255).collect();
        let file = Arc::new(tempfile::tempfile().unwrap());
        file.write_all_at(&content, 0).unwrap();
        let slice = |position, len| {
            let file = Arc::clone(&file);
            FetchPart::File(FileSlice {
                file,
                position,
                len,
            })
        };
        let mut read = LogRead::empty(0);
        let pauses = Cell::new(0);
        let between = FetchPart::Bytes(content[105..110].to_vec().into());
        read.parts = vec![slice(10, 95), between, slice(110, 20)];
        let bytes = read.join(10, || pauses.set(pauses.get() + 1)).unwrap();
        assert_eq!((&bytes[..], pauses.get()), (&content[10..130], 12));

        read.parts = vec![slice(250, 7)];
        assert!(read.join(10, || ()).is_err());
    }
}
