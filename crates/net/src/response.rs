//! The parts of a response: encoded bytes, in-memory batches and file ranges.

use std::fs::File;
use std::sync::Arc;

use bytes::Bytes;
use strandline_records::Batch;

use crate::request_memory::Share;

/// A part of a response. Parts are sent without being concatenated.
#[derive(Debug, Clone)]
pub enum Part {
    /// Encoded bytes, or bytes from the chunk cache.
    Bytes(Bytes),
    /// A batch from the in-memory tail of a log.
    Batch(Arc<Batch>),
    /// A range of a segment file.
    File(FileRange),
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
