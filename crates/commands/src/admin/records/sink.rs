//! The receiver of fetched records.

use bytes::Bytes;
use strandline_records::Record;
use strandline_schemas::{Part, Texts};

/// A topic's name, and a partition's index.
pub(super) type PartitionName<'a> = (&'a str, i32);

/// Receives each partition's records in the order of their offsets.
pub(super) trait Sink<'a> {
    /// Returns `false` to refuse the record, which is then fetched again later.
    fn take(&mut self, place: PartitionName<'a>, record: Record, texts: Texts) -> bool;

    /// Returns whether a fetch of the partition is useful now.
    fn has_room(&self, _place: PartitionName<'a>) -> bool {
        true
    }

    /// Returns the parts that it wants decoded, if there is a registry.
    fn shown_parts(&self) -> &[Part] {
        &[]
    }

    /// Returns how much a fetch should return.
    fn fetch_sizes(&self) -> FetchSizes {
        FetchSizes::default()
    }
}

/// The limits of a fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct FetchSizes {
    pub(super) partition_bytes: i32,
    pub(super) response_bytes: i32,
}

impl Default for FetchSizes {
    fn default() -> Self {
        Self {
            partition_bytes: 4 << 20,
            response_bytes: 16 << 20,
        }
    }
}

/// Takes every record.
pub(super) struct Visitor<F>(pub(super) F);

impl<'a, F: FnMut(PartitionName<'a>, Record)> Sink<'a> for Visitor<F> {
    fn take(&mut self, place: PartitionName<'a>, record: Record, _: Texts) -> bool {
        (self.0)(place, record);
        true
    }
}

/// Estimates the memory that a record needs in a queue.
pub(super) fn memory_bytes(record: &Record) -> usize {
    let headers = record.headers.iter();
    let headers = headers.flat_map(|(name, value)| value.iter().chain([name]));
    let parts = record.key.iter().chain(&record.value).chain(headers);
    let sizes = parts.map(|part| size_of::<Bytes>() + part.len());
    size_of::<Record>() + sizes.sum::<usize>()
}
