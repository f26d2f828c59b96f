//! Identifiers, offsets, enums, the rate limiter and the back-off that the Strandline crates share.
//!
//! This crate has no I/O or async code.

mod acl;
mod allowance;
mod arrival;
mod backoff;
mod broker_list;
mod cluster_id;
mod data_type;
mod declaration;
mod features;
mod id;
mod isolation;
mod offset;
mod open_transaction;
mod principal;
mod retention;
mod rewind;
mod scram;
mod security_protocol;
mod signed;
mod source_access;
mod topic;
mod undo;
pub mod varint;
mod voter;

pub use acl::{
    Acl, AclEntry, AclOperation, Operations, PatternType, Permission, Resource, ResourcePattern,
    ResourceType,
};
pub use allowance::{Allowance, Rate};
pub use arrival::{ArrivalGrace, Exempt, SegmentArrival, SegmentTimes};
pub use backoff::BackoffOptions;
pub use broker_list::BrokerList;
pub use cluster_id::is_cluster_id;
pub use data_type::{DataField, DataType, MAX_COLUMNS, MAX_TYPE_DEPTH, Scalar};
pub use declaration::{InvalidDeclaration, parse_declaration};
pub use features::METADATA_VERSION;
pub use id::{BrokerId, ParseTopicIdError, TopicId};
pub use isolation::{IsolationLevel, RequiredAcks, TimestampType};
pub use offset::{
    LeaderEpoch, ListOffsetsTimestamp, NO_PARTITION_LEADER_EPOCH, NO_PRODUCER_EPOCH,
    NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP, Offset, ProducerEpoch, ProducerId, UNKNOWN_OFFSET,
};
pub use open_transaction::{OpenTransaction, Outcome};
pub use principal::Principal;
pub use retention::{Retention, TIERED_COMPACTION};
pub use rewind::{RewindReport, TornCommits};
pub use scram::{ScramCredential, ScramMechanism};
pub use security_protocol::SecurityProtocol;
pub use signed::{millis_or_zero, size_or_zero};
pub use source_access::SourceAccess;
pub use topic::{
    CONSUMER_OFFSETS_TOPIC, DATA_FOLDER, InvalidTopicName, SHARE_GROUP_STATE_TOPIC,
    TRANSACTION_STATE_TOPIC, TopicName, TopicPartition, is_internal_topic,
};
pub use undo::UndoKey;
pub use voter::{ParseVoterError, VoterAddress};
