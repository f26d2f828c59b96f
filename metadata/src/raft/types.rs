//! The openraft type configuration and its type aliases.

use std::fmt;

use crate::record::Record;

/// Records that are committed together or not at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordBatch(pub(crate) Vec<Record>);

impl fmt::Display for RecordBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} records", self.0.len())
    }
}

/// The result of applying an entry. On error, none of its records were applied.
pub(crate) type Applied = Result<(), String>;

openraft::declare_raft_types!(
    /// The raft types. Node ids identify metadata directories. A leader is identified by its term
    /// and its node id, because openraft allows successive leaders within one term.
    pub(crate) TypeConfig:
        D = RecordBatch,
        R = Applied,
        AsyncRuntime = openraft_rt_tokio::TokioRuntime,
);

pub(crate) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub(crate) type LeaderId = openraft::type_config::alias::LeaderIdOf<TypeConfig>;
pub(crate) type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(crate) type Payload = openraft::type_config::alias::PayloadOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, openraft::BasicNode>;
pub(crate) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
