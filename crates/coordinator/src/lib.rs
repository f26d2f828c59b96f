//! Building blocks shared by the group coordinator and the transaction coordinator.
//!
//! A coordinator is a state machine without I/O that returns effects for its caller to carry out.
//! Each instance is called a *shard* and stores its state in one partition of an internal topic.
//! Both coordinators share:
//!
//! - The way a change becomes durable. The shard returns an append with a token, and the caller
//!   later reports the result for that token. Results may arrive in any order. The shard responds
//!   to the client after it has the result.
//! - The mapping from a key to its coordinating partition.
//! - The flexible and non-flexible encodings of internal records.
//!
//! Rules: A-30, G-70.

mod effect;
mod machine;
mod partition;
#[cfg(feature = "testing")]
pub mod testing;
mod timers;
mod tombstones;
mod wire;

pub use effect::{
    Append, AppendBatch, AppendError, AppendToken, CoordinatorRecord, Effects, Producer, RequestId,
    TransactionEnd,
};
pub use machine::Machine;
pub use partition::partition_for_key;
pub use timers::{Now, Timers};
pub use tombstones::tombstone_batches;
pub use wire::{MAX_DECOMPRESSED_BYTES, MAX_TEXT_BYTES, Reader, RecordError, Writer};
