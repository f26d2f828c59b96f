#![doc = include_str!("../README.md")]
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

pub mod addresses;
mod authorizer;
mod codec;
mod controller;
mod delta;
mod directory;
mod dynamic;
mod error;
pub mod features;
pub mod floor;
mod format;
mod handle;
mod image;
mod invariants;
mod link_reports;
mod links;
pub mod location;
mod member;
mod observer;
mod options;
mod peers;
mod quorum;
mod raft;
mod rebuild;
mod record;
mod recover;
pub mod redundancy;
mod requests;
pub mod retired;
#[cfg(feature = "testing")]
pub mod testing;
#[cfg(test)]
mod tests;

pub use authorizer::cache::TopicDecisions;
pub use authorizer::{Authorizer, Requester};
pub use codec::DecodeError;
pub use controller::acls::{AclFilter, PatternFilter};
pub use controller::balancing::{BalancerStep, PlannedMove};
pub use controller::cluster::BrokerRegistration;
pub use controller::configs::{AlterConfigs, ConfigAlteration, ConfigChange, ConfigOp, altered};
pub use controller::copied_acls::AclChanges;
pub use controller::cuts::NextHeartbeat;
pub use controller::features::FeatureUpdate;
pub use controller::health::HandOver;
pub use controller::import::ChangeImport;
pub use controller::lost_brokers::awaiting_lost_brokers;
pub use controller::partitions::{AlterPartition, Election, ElectionResult, ReplicaEnd};
pub use controller::producer_ids::{PRODUCER_ID_BLOCK_SIZE, ProducerIdBlock};
pub use controller::quotas::{AlterQuotas, QuotaAlteration};
pub use controller::reassignments::{NewReplicas, Reassign};
pub use controller::scram::ScramChange;
pub use controller::topics::{
    CreateTopics, CreatedTopic, DeletedTopic, NewPartitions, NewTopic, TopicRef,
};
pub use controller::undo::{CutMetadata, Growth, SaferSettings, Undo, is_copy_of};
pub use controller::{ConfigValidator, MAX_RECORDS_PER_USER_OP, ReplicaRules};
pub use delta::ImageChanges;
pub use directory::settings_marker::{Reading, stored_reading};
pub use directory::unused::{SETTINGS_MARKER, clear_unused, has_no_metadata};
pub use dynamic::dynamic_configs;
pub use error::{OpenError, ReplayError, RequestError};
pub use format::{format, read as formatted_credentials};
pub use handle::{Metadata, floor::WaitingBroker};
pub use image::{
    AclsImage, AppliedQuota, BrokerImage, ClusterImage, ConfigMap, ConfigsImage, FeaturesImage,
    Image, PartitionImage, ProducerIdsImage, QuotaValues, QuotasImage, RetentionHold,
    RewindHistory, ScramImage, TopicImage, TopicsImage, UndoImage,
};
pub use invariants::check as check_invariants;
pub use links::{BrokenLink, LinkTest};
pub use options::{ClusterOptions, FormationGate, MetadataOptions, Permit};
pub use quorum::has_older_quorum;
pub use raft::{QuorumState, QuorumVoter, Recovered};
pub use rebuild::{
    REBUILD_MARKER, create_from_image, decode_records, encode_records, has_unfinished_rebuild,
    new_cluster_id,
};
pub use record::{
    BalanceRecord, BrokerDefaultsRecord, BrokerDrainRecord, BrokerHealth, BrokerHealthRecord,
    BrokerLeadershipsRecord, BrokerRegistrationChangeRecord, BrokerRetentionRecord, BucketRecord,
    ClientQuotaRecord, ConfigRecord, ConfigResource, ConfigResourceType, CopiedAcls, CutRecord,
    EntityType, FeatureLevelRecord, GenerationRecord, HideRecordsRecord, INDEX_LEVEL, ImportRecord,
    KeptOutcomeRecord, KeptTopicRecord, KnownCut, LATEST_METADATA_VERSION, Listener, OVERLAP_LEVEL,
    PartitionChangeRecord, PartitionRecord, ProducerIdsRecord, QuotaEntity, QuotaKey, QuotaValue,
    Record, RegisterBrokerRecord, RemoveTopicRecord, RestoredTopicRecord, RetentionHoldRecord,
    RewindRecord, SHARE_VERSION, ScramOverlap, SupportedFeature, TABLE_MOVES_LEVEL, TopicImport,
    TopicRecord, TornRecord, UndoWindow, UnregisterBrokerRecord, UserScramCredentialRecord,
};
pub use recover::{recover, stored_cluster_id};
pub use strandline_peer::{ClusterSecret, PeerEncryption, PeerStream, Secured, is_private};
pub use strandline_replication::Reassignment;
pub use strandline_types::BrokerList;
