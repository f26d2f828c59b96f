//! The read path of the cold tier, which maps an offset to a segment, fetches its chunks and
//! returns whole batches.

pub(crate) mod budget;
pub(crate) mod chunk_cache;
pub(crate) mod cold_fetch;
pub(crate) mod collector;
pub(crate) mod cutoff;
pub(crate) mod expected;
pub(crate) mod fetcher;
pub(crate) mod fill;
pub(crate) mod index_cache;
pub(crate) mod lookup;
pub(crate) mod memory;
pub(crate) mod plan;
pub(crate) mod read_ahead;
pub(crate) mod reader;
pub(crate) mod reader_chunks;
pub(crate) mod response_slice;
pub(crate) mod seek;
pub(crate) mod segment;
