//! Reads a bucket without a broker, for `strandline verify` and `strandline tier`.
//!
//! **Consistency**: this module never writes, and brokers may change the bucket at any time.
//! **Retries**: the bucket's policies apply. Corrupt data is fetched once more, in case it was
//! corrupted in transit. **Cancellation**: downloads in progress finish in the background.

mod describe;
mod discover;
mod finding;
mod partition;
mod segment;
mod snapshot;
mod table;
mod unfinished;
mod unreferenced;
mod verify;

pub use describe::{
    CutTopic, CutTopics, StoredPartition, StoredRange, StoredTopic, describe_topic,
};
pub use discover::partition_prefixes;
pub use finding::{Finding, FindingKind, Findings, InspectError};
pub use partition::VerifyProgress;
pub(crate) use snapshot::Snapshot;
pub use verify::{VerifyReport, verify_bucket};
