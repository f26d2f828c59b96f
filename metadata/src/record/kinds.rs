//! The id, the newest version and the feature level of each record type.

use crate::record::{HISTORY_LEVEL, Record};

/// The id, newest version and name of a record type.
pub(super) struct Kind {
    pub(super) id: u64,
    pub(super) newest: u64,
    /// The lowest level of `strandline.metadata.version` at which the record may be written.
    pub(super) level: i16,
    pub(super) name: &'static str,
}

pub(super) const REGISTER_BROKER: Kind = Kind {
    id: 0,
    newest: 0,
    level: 0,
    name: "RegisterBrokerRecord",
};
pub(super) const UNREGISTER_BROKER: Kind = Kind {
    id: 1,
    newest: 0,
    level: 0,
    name: "UnregisterBrokerRecord",
};
pub(super) const TOPIC: Kind = Kind {
    id: 2,
    newest: 0,
    level: 0,
    name: "TopicRecord",
};
pub(super) const PARTITION: Kind = Kind {
    id: 3,
    newest: 3,
    level: 0,
    name: "PartitionRecord",
};
pub(super) const CONFIG: Kind = Kind {
    id: 4,
    newest: 0,
    level: 0,
    name: "ConfigRecord",
};
pub(super) const PARTITION_CHANGE: Kind = Kind {
    id: 5,
    newest: 3,
    level: 0,
    name: "PartitionChangeRecord",
};
pub(super) const REMOVE_TOPIC: Kind = Kind {
    id: 9,
    newest: 0,
    level: 0,
    name: "RemoveTopicRecord",
};
pub(super) const USER_SCRAM_CREDENTIAL: Kind = Kind {
    id: 11,
    newest: 0,
    level: 1,
    name: "UserScramCredentialRecord",
};
pub(super) const FEATURE_LEVEL: Kind = Kind {
    id: 12,
    newest: 0,
    level: 0,
    name: "FeatureLevelRecord",
};
pub(super) const CLIENT_QUOTA: Kind = Kind {
    id: 14,
    newest: 0,
    level: 1,
    name: "ClientQuotaRecord",
};
pub(super) const PRODUCER_IDS: Kind = Kind {
    id: 15,
    newest: 0,
    level: 0,
    name: "ProducerIdsRecord",
};
pub(super) const BROKER_CHANGE: Kind = Kind {
    id: 17,
    newest: 0,
    level: 0,
    name: "BrokerRegistrationChangeRecord",
};
pub(super) const ACL: Kind = Kind {
    id: 18,
    newest: 0,
    level: 1,
    name: "AccessControlEntryRecord",
};
pub(super) const REMOVE_ACL: Kind = Kind {
    id: 19,
    newest: 0,
    level: 1,
    name: "RemoveAccessControlEntryRecord",
};
pub(super) const BROKER_LEADERSHIPS: Kind = Kind {
    id: 1000,
    newest: 0,
    level: 0,
    name: "BrokerLeadershipsRecord",
};

pub(super) const GENERATION: Kind = Kind {
    id: 1001,
    newest: 0,
    level: 0,
    name: "GenerationRecord",
};

pub(super) const BUCKET: Kind = Kind {
    id: 1002,
    newest: 0,
    level: 0,
    name: "BucketRecord",
};

pub(super) const BROKER_DRAIN: Kind = Kind {
    id: 1003,
    newest: 0,
    level: 1,
    name: "BrokerDrainRecord",
};

pub(super) const BALANCE: Kind = Kind {
    id: 1004,
    newest: 0,
    level: 1,
    name: "BalanceRecord",
};

pub(super) const BROKER_RETENTION: Kind = Kind {
    id: 1005,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "BrokerRetentionRecord",
};

pub(super) const KEPT_TOPIC: Kind = Kind {
    id: 1006,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "KeptTopicRecord",
};

pub(super) const RETENTION_HOLD: Kind = Kind {
    id: 1007,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "RetentionHoldRecord",
};

pub(super) const HIDE_RECORDS: Kind = Kind {
    id: 1008,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "HideRecordsRecord",
};

pub(super) const END_UNDO: Kind = Kind {
    id: 1009,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "EndUndoRecord",
};

pub(super) const BROKER_HEALTH: Kind = Kind {
    id: 1010,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "BrokerHealthRecord",
};

pub(super) const IMPORT: Kind = Kind {
    id: 1011,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "ImportRecord",
};

pub(super) const TOPIC_IMPORT: Kind = Kind {
    id: 1012,
    newest: 0,
    level: HISTORY_LEVEL,
    name: "TopicImportRecord",
};

pub(super) const KINDS: [Kind; 27] = [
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
        Record::TopicImport(..) => TOPIC_IMPORT,
    }
}
