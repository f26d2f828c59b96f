//! What a role needs from the local log and from the bucket. These calls only touch memory.

use strandline_types::{LeaderEpoch, Offset};

/// The invariant of the roles that a replica has broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Violation(pub &'static str);

/// A replica's local log.
pub trait ReplicaLog {
    /// Returns the offset of the next record.
    fn end_offset(&self) -> Offset;
    /// Accepts a leader's appends in `epoch`, and rejects those of earlier epochs.
    fn accept_appends(&mut self, epoch: LeaderEpoch);
    /// Rejects a leader's appends in `epoch` and all earlier epochs.
    fn reject_appends(&mut self, epoch: LeaderEpoch);
    /// Forgets the last epochs if they have no records.
    fn forget_empty_epochs(&mut self);
    /// Stops all reads and writes, so that another replica takes over.
    fn halt(&mut self, violation: Violation);
}

/// A handle for the partition's manifest chain in the bucket. It caches the newest manifest.
pub trait ChainHandle {
    /// Returns another handle for the same chain, which has no cache and cannot write.
    fn fresh(&self) -> Self;
    /// Rejects all writes except those that started in `epoch`, even if they are in progress.
    fn set_write_epoch(&self, epoch: Option<LeaderEpoch>);
    /// Returns the epoch in which the handle can write.
    fn write_epoch(&self) -> Option<LeaderEpoch>;
    /// Returns the offset after the tiered records, or `None` without a cached manifest. It is 0 if
    /// nothing is tiered, or if another writer has continued the chain.
    fn tiered_end(&self) -> Option<Offset>;
}
