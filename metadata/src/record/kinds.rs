//! The id and the newest version of each record type.

use crate::record::Record;

/// The id, newest version and name of a record type.
#[derive(PartialEq, Eq)]
pub(super) struct Kind {
    pub(super) id: u64,
    pub(super) newest: u64,
    pub(super) name: &'static str,
}

impl Kind {
    /// Creates a type that has only version 0.
    const fn new(id: u64, name: &'static str) -> Self {
        Self {
            id,
            newest: 0,
            name,
        }
    }

    const fn newest(self, newest: u64) -> Self {
        Self { newest, ..self }
    }
}

pub(super) const REGISTER_BROKER: Kind = Kind::new(0, "RegisterBrokerRecord");
pub(super) const UNREGISTER_BROKER: Kind = Kind::new(1, "UnregisterBrokerRecord");
pub(super) const TOPIC: Kind = Kind::new(2, "TopicRecord");
pub(super) const PARTITION: Kind = Kind::new(3, "PartitionRecord").newest(3);
pub(super) const CONFIG: Kind = Kind::new(4, "ConfigRecord");
pub(super) const PARTITION_CHANGE: Kind = Kind::new(5, "PartitionChangeRecord").newest(3);
pub(super) const REMOVE_TOPIC: Kind = Kind::new(9, "RemoveTopicRecord");
pub(super) const USER_SCRAM_CREDENTIAL: Kind = Kind::new(11, "UserScramCredentialRecord").newest(1);
pub(super) const FEATURE_LEVEL: Kind = Kind::new(12, "FeatureLevelRecord");
pub(super) const CLIENT_QUOTA: Kind = Kind::new(14, "ClientQuotaRecord");
pub(super) const PRODUCER_IDS: Kind = Kind::new(15, "ProducerIdsRecord");
pub(super) const BROKER_CHANGE: Kind = Kind::new(17, "BrokerRegistrationChangeRecord");
pub(super) const ACL: Kind = Kind::new(18, "AccessControlEntryRecord");
pub(super) const REMOVE_ACL: Kind = Kind::new(19, "RemoveAccessControlEntryRecord");
pub(super) const BROKER_LEADERSHIPS: Kind = Kind::new(1000, "BrokerLeadershipsRecord");
pub(super) const GENERATION: Kind = Kind::new(1001, "GenerationRecord");
pub(super) const BUCKET: Kind = Kind::new(1002, "BucketRecord");
pub(super) const BROKER_DRAIN: Kind = Kind::new(1003, "BrokerDrainRecord");
pub(super) const BALANCE: Kind = Kind::new(1004, "BalanceRecord");
pub(super) const BROKER_RETENTION: Kind = Kind::new(1005, "BrokerRetentionRecord");
pub(super) const KEPT_TOPIC: Kind = Kind::new(1006, "KeptTopicRecord").newest(3);
pub(super) const RETENTION_HOLD: Kind = Kind::new(1007, "RetentionHoldRecord").newest(1);
pub(super) const HIDE_RECORDS: Kind = Kind::new(1008, "HideRecordsRecord");
pub(super) const END_UNDO: Kind = Kind::new(1009, "EndUndoRecord");
pub(super) const BROKER_HEALTH: Kind = Kind::new(1010, "BrokerHealthRecord");
pub(super) const IMPORT: Kind = Kind::new(1011, "ImportRecord");
pub(super) const TOPIC_IMPORT: Kind = Kind::new(1012, "TopicImportRecord").newest(2);
pub(super) const BROKER_DEFAULTS: Kind = Kind::new(1013, "BrokerDefaultsRecord");
pub(super) const REWIND: Kind = Kind::new(1014, "RewindRecord");
pub(super) const KEPT_OUTCOME: Kind = Kind::new(1015, "KeptOutcomeRecord");
pub(super) const RESTORED_TOPIC: Kind = Kind::new(1016, "RestoredTopicRecord");
pub(super) const ABANDON_REPLICAS: Kind = Kind::new(1017, "AbandonReplicasRecord");
pub(super) const TOPIC_PROMOTED: Kind = Kind::new(1018, "TopicPromotedRecord");
pub(super) const COPIED_ACLS: Kind = Kind::new(1019, "CopiedAclsRecord");
pub(super) const CUT: Kind = Kind::new(1020, "ExportRecord");
pub(super) const INTENDED_REPLICAS: Kind = Kind::new(1021, "IntendedReplicasRecord");
pub(super) const TORN: Kind = Kind::new(1022, "TornRecord");

pub(super) const KINDS: [Kind; 37] = [
    REGISTER_BROKER,
    UNREGISTER_BROKER,
    TOPIC,
    PARTITION,
    CONFIG,
    PARTITION_CHANGE,
    REMOVE_TOPIC,
    USER_SCRAM_CREDENTIAL,
    FEATURE_LEVEL,
    CLIENT_QUOTA,
    PRODUCER_IDS,
    BROKER_CHANGE,
    ACL,
    REMOVE_ACL,
    BROKER_LEADERSHIPS,
    GENERATION,
    BUCKET,
    BROKER_DRAIN,
    BALANCE,
    BROKER_RETENTION,
    KEPT_TOPIC,
    RETENTION_HOLD,
    HIDE_RECORDS,
    END_UNDO,
    BROKER_HEALTH,
    IMPORT,
    TOPIC_IMPORT,
    BROKER_DEFAULTS,
    REWIND,
    KEPT_OUTCOME,
    RESTORED_TOPIC,
    ABANDON_REPLICAS,
    TOPIC_PROMOTED,
    COPIED_ACLS,
    CUT,
    INTENDED_REPLICAS,
    TORN,
];

pub(super) fn kind_of(record: &Record) -> Kind {
    match record {
        Record::RegisterBroker(_) => REGISTER_BROKER,
        Record::UnregisterBroker(_) => UNREGISTER_BROKER,
        Record::BrokerRegistrationChange(_) => BROKER_CHANGE,
        Record::BrokerLeaderships(_) => BROKER_LEADERSHIPS,
        Record::Topic(_) => TOPIC,
        Record::Partition(_) => PARTITION,
        Record::PartitionChange(_) => PARTITION_CHANGE,
        Record::RemoveTopic(_) => REMOVE_TOPIC,
        Record::Config(_) => CONFIG,
        Record::FeatureLevel(_) => FEATURE_LEVEL,
        Record::ClientQuota(_) => CLIENT_QUOTA,
        Record::ProducerIds(_) => PRODUCER_IDS,
        Record::AccessControlEntry(_) => ACL,
        Record::RemoveAccessControlEntry(_) => REMOVE_ACL,
        Record::Generation(_) => GENERATION,
        Record::Bucket(_) => BUCKET,
        Record::Cut(_) => CUT,
        Record::UserScramCredential(_) => USER_SCRAM_CREDENTIAL,
        Record::BrokerDrain(_) => BROKER_DRAIN,
        Record::Balance(_) => BALANCE,
        Record::BrokerRetention(_) => BROKER_RETENTION,
        Record::KeptTopic(_) => KEPT_TOPIC,
        Record::RetentionHold(_) => RETENTION_HOLD,
        Record::HideRecords(_) => HIDE_RECORDS,
        Record::EndUndo(_) => END_UNDO,
        Record::BrokerHealth(_) => BROKER_HEALTH,
        Record::Import(_) => IMPORT,
        Record::CopiedAcls(_) => COPIED_ACLS,
        Record::TopicImport(..) => TOPIC_IMPORT,
        Record::TopicPromoted(..) => TOPIC_PROMOTED,
        Record::BrokerDefaults(_) => BROKER_DEFAULTS,
        Record::Rewind(_) => REWIND,
        Record::KeptOutcome(_) => KEPT_OUTCOME,
        Record::Torn(_) => TORN,
        Record::RestoredTopic(_) => RESTORED_TOPIC,
        Record::AbandonReplicas(..) => ABANDON_REPLICAS,
        Record::IntendedReplicas(..) => INTENDED_REPLICAS,
    }
}
