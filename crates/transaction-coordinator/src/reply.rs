//! The responses of the transaction coordinator. The broker encodes them in the version of the
//! request.

use strandline_coordinator::Producer;

use crate::error::TransactionError;

/// The effects of one call into a shard. The caller must carry out all of them and then call
/// [`strandline_coordinator::Machine::take_actions`].
pub type Effects = strandline_coordinator::Effects<Reply>;

/// The response to the [`crate::Request`] variant of the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The producer id and epoch to use from now on.
    InitProducerId(Result<Producer, TransactionError>),
    /// On success, all partitions are in the transaction. On error, none was added.
    AddPartitions(Result<(), TransactionError>),
    /// On success, the commit or abort is final. KIP-890 clients also receive their next producer
    /// id and epoch (T-33).
    EndTxn(Result<Option<Producer>, TransactionError>),
}
