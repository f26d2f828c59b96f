//! The segment object, which stores one uploaded range: the unchanged batches, then indexes, then a
//! footer.
//!
//! The format is described in `docs/formats/segment-object.md`.

pub(crate) mod crc;
pub(crate) mod footer;
mod outline;
mod reader;
pub(crate) mod seek_hints;
pub(crate) mod splitter;
mod walker;
mod writer;

pub use strandline_log::{AbortedTransaction, EpochStart};

pub(crate) use outline::SegmentOutline;
pub(crate) use reader::SegmentTail;
pub(crate) use writer::{SegmentMetadata, SegmentObjectWriter, SegmentSummary, WriterOptions};

/// Default size of a checksum block, in bytes.
pub const BLOCK_BYTES: u32 = 256 * 1024;
