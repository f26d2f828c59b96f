//! The requests of the transaction coordinator, independent of wire format and API version.
//!
//! Rules: T-2, T-4, T-11, T-30, T-33.

use strandline_coordinator::Producer;
use strandline_types::TopicPartition;

use crate::error::TransactionError;
use crate::reply::Reply;
use crate::transaction::TransactionVersion;

/// A request that changes a transaction. Reads are methods of the shard and return immediately.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// InitProducerId with a transactional id.
    InitProducerId(InitProducerIdRequest),
    /// AddPartitionsToTxn, AddOffsetsToTxn, or a partition that the broker adds for a KIP-890
    /// client.
    AddPartitions(AddPartitionsRequest),
    /// EndTxn.
    EndTxn(EndTxnRequest),
}

impl Request {
    /// Returns the transactional id, which determines the shard.
    pub fn transactional_id(&self) -> &str {
        match self {
            Self::InitProducerId(r) => &r.transactional_id,
            Self::AddPartitions(r) => &r.transactional_id,
            Self::EndTxn(r) => &r.transactional_id,
        }
    }

    /// Builds the response that rejects the request. The broker also uses it when it has no shard
    /// for the id.
    pub fn refusal(&self, error: TransactionError) -> Reply {
        match self {
            Self::InitProducerId(_) => Reply::InitProducerId(Err(error)),
            Self::AddPartitions(_) => Reply::AddPartitions(Err(error)),
            Self::EndTxn(_) => Reply::EndTxn(Err(error)),
        }
    }
}

/// An InitProducerId request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitProducerIdRequest {
    /// The transactional id.
    pub transactional_id: String,
    /// The transaction timeout. It must be within the allowed range (T-2).
    pub timeout_ms: i32,
    /// The client's current producer id and epoch, if it is recovering from an error (T-4).
    pub expected: Option<Producer>,
}

/// An AddPartitionsToTxn request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddPartitionsRequest {
    /// The transactional id.
    pub transactional_id: String,
    /// The client's producer id and epoch.
    pub producer: Producer,
    /// The partitions to add.
    pub partitions: Vec<TopicPartition>,
    /// The client's transaction version.
    pub client_version: TransactionVersion,
}

/// An EndTxn request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndTxnRequest {
    /// The transactional id.
    pub transactional_id: String,
    /// The client's producer id and epoch.
    pub producer: Producer,
    /// True to commit, false to abort.
    pub committed: bool,
    /// The client's transaction version. EndTxn v5 and later imply transaction version 2.
    pub client_version: TransactionVersion,
}
