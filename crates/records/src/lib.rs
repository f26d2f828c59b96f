//! Parses, validates, compresses and builds Kafka record batches, without I/O.
//!
//! Only format version 2 ("magic 2") is stored; a client can convert the older ones. All input is untrusted. No input makes this
//! crate panic or allocate memory out of proportion to its actual content.
#![forbid(unsafe_code)]

mod aborted;
mod batch;
mod bounded;
mod builder;
mod checksum;
mod codec;
mod compact;
pub mod compression;
mod control;
mod error;
mod fetched;
mod recompress;
mod record;
#[cfg(test)]
mod tests;
mod times;
mod validate;
mod varint;
mod walk;

pub use aborted::AbortedBatches;
pub use batch::{Attributes, BATCH_HEAD_BYTES, Batch, BatchHeader, LOG_OVERHEAD_BYTES};
pub use bounded::bounded_records;
pub use builder::BatchBuilder;
pub use checksum::crc32c_append;
pub use codec::Compression;
pub use compact::select::BorrowedRecord;
pub use compact::{Compacted, DecompressedBatch, DeleteHorizon, KeyedRecord};
pub use control::{ControlRecordType, EndTransactionMarker};
pub use error::{BatchError, RecordFault};
pub use fetched::take_fetched;
pub use recompress::{Recompression, Recompressor};
pub use record::{MIN_HEADER_LIMIT, Record, Records, records};
pub use times::{RecordTimes, TimesFinder};
pub use validate::options::{CheckDepth, TargetCompression, ValidateOptions};
pub use validate::{RejectKind, RejectedBatch, validate_produce};
pub use varint::{
    put_varint, put_varlong, read_varint, read_varlong, take_varlong, varint_len, varlong_len,
};
pub use walk::{
    MAX_LOOKUP_BYTES, RecordHead, RecordPosition, first_record_at_or_after, max_timestamp_record,
    walk,
};
