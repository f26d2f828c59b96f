//! The parts of a response: encoded bytes, in-memory batches and file ranges.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use strandline_records::Batch;

use crate::request_memory::Share;

/// A part of a response. Parts are sent without being concatenated.
#[derive(Debug, Clone)]
pub enum Part {
    /// Encoded bytes, or records from the chunk cache or from a file.
    Bytes(Bytes),
    /// A batch from the in-memory tail of a log.
    Batch(Arc<Batch>),
    /// A range of a segment file.
    File(FileRange),
}

impl Part {
    /// Returns the size in bytes.
    pub fn size_in_bytes(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.len(),
            Self::Batch(batch) => batch.size_in_bytes(),
            Self::File(range) => range.len,
        }
    }

    /// Appends the bytes to `out`. Blocks if they are in a file.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or was truncated.
    pub fn copy_to(&self, out: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Self::Bytes(bytes) => out.extend_from_slice(bytes),
            Self::Batch(batch) => {
                out.extend_from_slice(batch.head());
                out.extend_from_slice(batch.body());
            }
            Self::File(range) => {
                let start = out.len();
                out.resize(start + range.len, 0);
                range
                    .file
                    .read_exact_at(&mut out[start..], range.position)?;
            }
        }
        Ok(())
    }
}

/// A range of a file. The handle keeps it readable even if the file is renamed or deleted.
#[derive(Debug, Clone)]
pub struct FileRange {
    /// The file.
    pub file: Arc<File>,
    /// Position of the first byte.
    pub position: u64,
    /// Number of bytes.
    pub len: usize,
}

/// How a request ended.
#[derive(Debug)]
pub enum Outcome {
    /// A response frame, and the memory reserved for its parts.
    Response(Vec<Part>, Vec<Share>),
    /// The request expects no response (W-8).
    NoResponse,
    /// Close the connection, because no response can report the error (W-7). For example, the
    /// response could not be encoded, or a request with acks=0 failed.
    Close(&'static str),
}

impl Outcome {
    /// Creates a response from one encoded frame.
    pub fn frame(bytes: Bytes) -> Self {
        Self::Response(vec![Part::Bytes(bytes)], Vec::new())
    }
}
