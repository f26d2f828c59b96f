//! Encodes and decodes metadata records as type, version, length and fields. See
//! `docs/formats/metadata-log.md`.
//!
//! Records that exist in Kafka use Kafka's API key as their type id. Strandline's own types start
//! at 1000. Decoding fails on an unknown record type or version, because skipping the record would
//! make this node's image differ from the rest of the cluster.

mod acl;
mod cuts;
mod health;
mod history;
mod import;
mod partition;
mod quota;
mod rewind;
mod scram;

use std::ops::Range;

use strandline_types::{BrokerId, SecurityProtocol, TopicId, TopicName};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::kinds::{
    ABANDON_REPLICAS, ACL, BALANCE, BROKER_CHANGE, BROKER_DEFAULTS, BROKER_DRAIN, BROKER_HEALTH,
    BROKER_LEADERSHIPS, BROKER_RETENTION, BUCKET, CLIENT_QUOTA, CONFIG, COPIED_ACLS, CUT, END_UNDO,
    FEATURE_LEVEL, GENERATION, HIDE_RECORDS, IMPORT, INTENDED_REPLICAS, KEPT_OUTCOME, KEPT_TOPIC,
    KINDS, Kind, PARTITION, PARTITION_CHANGE, PRODUCER_IDS, REGISTER_BROKER, REMOVE_ACL,
    REMOVE_TOPIC, RESTORED_TOPIC, RETENTION_HOLD, REWIND, TOPIC, TOPIC_IMPORT, TOPIC_PROMOTED,
    TORN, UNREGISTER_BROKER, USER_SCRAM_CREDENTIAL, kind_of,
};
use crate::record::{
    BalanceRecord, BrokerDrainRecord, BrokerLeadershipsRecord, BrokerRegistrationChangeRecord,
    BucketRecord, ConfigRecord, ConfigResource, ConfigResourceType, FeatureLevelRecord,
    GenerationRecord, Listener, ProducerIdsRecord, Record, RegisterBrokerRecord, RemoveTopicRecord,
    SupportedFeature, TopicRecord, UnregisterBrokerRecord,
};

/// Returns the oldest version that can represent the record. A node below the floor stores an older
/// release's records again, and that release must still read them (U-4).
fn version_of(record: &Record) -> u64 {
    match record {
        Record::Partition(record) => partition::version(record),
        Record::PartitionChange(change) => partition::change_version(change),
        Record::KeptTopic(kept) if kept.had_acls => 3,
        Record::KeptTopic(kept) if kept.import.is_some() => 2,
        Record::KeptTopic(kept) => kept.has_new_fields().into(),
        Record::RetentionHold(hold) => hold.delays_compaction.into(),
        Record::TopicImport(_, Some(copy)) => copy.version(),
        Record::UserScramCredential(user) => user.overlap.is_some().into(),
        _ => 0,
    }
}

/// Encodes a list of records. No count is stored, so the list ends where the input ends.
pub(crate) fn encode_records(records: &[Record]) -> Vec<u8> {
    let mut out = Writer::default();
    for record in records {
        encode_record(record, &mut out);
    }
    out.out
}

/// Appends one record.
pub(crate) fn encode_record(record: &Record, out: &mut Writer) {
    let kind = kind_of(record);
    let mut fields = Writer::default();
    encode_fields(record, &mut fields);
    out.uvarint(kind.id);
    out.uvarint(version_of(record));
    out.bytes(&fields.out);
}

/// Decodes the output of [`encode_records`].
pub(crate) fn decode_records(bytes: &[u8]) -> Result<Vec<Record>, DecodeError> {
    let mut reader = Reader::new(bytes);
    let mut records = Vec::new();
    while reader.remaining() > 0 {
        records.push(decode_record(&mut reader)?);
    }
    Ok(records)
}

/// Returns where encoded records have the credentials of an import. It stops at an invalid record.
pub(crate) fn find_credentials(bytes: &[u8]) -> Vec<Range<usize>> {
    let mut reader = Reader::new(bytes);
    let mut found = Vec::new();
    while let (Ok(id), Ok(_version), Ok(fields)) =
        (reader.uvarint(), reader.uvarint(), reader.bytes())
    {
        if id == IMPORT.id
            && let mut fields = Reader::new(fields)
            && let Ok(Some(import)) = import::decode(&mut fields)
            && let Some(access) = import.access.filter(|access| !access.0.is_empty())
        {
            // They are the last field that `decode` reads.
            let end = bytes.len() - reader.remaining() - fields.remaining();
            found.push(end - access.0.len()..end);
        }
    }
    found
}

fn decode_record(reader: &mut Reader<'_>) -> Result<Record, DecodeError> {
    let id = reader.uvarint()?;
    let version = reader.uvarint()?;
    let kind = KINDS
        .iter()
        .find(|kind| kind.id == id)
        .ok_or(DecodeError::UnknownRecord { kind: id })?;
    if version > kind.newest {
        let record = kind.name;
        let newest = kind.newest;
        return Err(DecodeError::NewerRecord {
            record,
            version,
            newest,
        });
    }
    let mut fields = Reader::new(reader.bytes()?);
    let record = decode_fields(kind, version, &mut fields)?;
    fields.finish()?;
    Ok(record)
}

fn encode_fields(record: &Record, out: &mut Writer) {
    match record {
        Record::RegisterBroker(broker) => encode_broker(broker, out),
        Record::BrokerRegistrationChange(change) => encode_change(change, out),
        Record::BrokerLeaderships(leaderships) => out.varint(leaderships.broker_id.0.into()),
        Record::AccessControlEntry(entry) | Record::RemoveAccessControlEntry(entry) => {
            acl::encode(entry, out)
        }
        Record::Topic(topic) => {
            out.str(topic.name.as_str());
            out.uuid(topic.topic_id.0);
        }
        Record::Partition(record) => partition::encode(record, out),
        Record::PartitionChange(change) => partition::encode_change(change, out),
        Record::RemoveTopic(removal) => out.uuid(removal.topic_id.0),
        Record::Config(config) => {
            out.u8(config.resource.kind.id().cast_unsigned());
            out.str(&config.resource.name);
            out.str(&config.name);
            out.opt_str(config.value.as_deref());
        }
        Record::ClientQuota(record) => quota::encode(record, out),
        Record::FeatureLevel(feature) => {
            out.str(&feature.name);
            out.varint(feature.level.into());
        }
        Record::UnregisterBroker(broker) => {
            out.varint(broker.broker_id.0.into());
            out.varint(broker.broker_epoch);
        }
        Record::UserScramCredential(credential) => scram::encode(credential, out),
        Record::BrokerDrain(drain) => {
            out.varint(drain.broker_id.0.into());
            out.bool(drain.is_draining);
        }
        Record::Balance(balance) => out.varint(balance.request.unwrap_or(-1)),
        Record::BrokerHealth(record) => health::encode(record, out),
        Record::BrokerRetention(record) => history::encode_default(record, out),
        Record::KeptTopic(kept) => history::encode_topic(kept, out),
        Record::RetentionHold(hold) => history::encode_hold(hold, out),
        Record::HideRecords(hide) => history::encode_hide(hide, out),
        Record::Import(record) => import::encode(record.as_deref(), out),
        Record::CopiedAcls(acls) => import::encode_acls(acls, out),
        Record::TopicImport(id, copy) => import::encode_topic(*id, copy.as_deref(), out),
        Record::TopicPromoted(id, at_ms) => import::encode_promotion(*id, *at_ms, out),
        Record::EndUndo(key) => history::encode_key(*key, out),
        Record::BrokerDefaults(defaults) => history::encode_defaults(defaults, out),
        Record::Rewind(record) => rewind::encode(record, out),
        Record::KeptOutcome(outcome) => rewind::encode_outcome(outcome, out),
        Record::Torn(torn) => rewind::encode_torn(torn, out),
        Record::RestoredTopic(restored) => rewind::encode_restored(restored, out),
        Record::AbandonReplicas(id, index) => rewind::encode_partition(*id, *index, out),
        Record::Cut(record) => cuts::encode(record, out),
        Record::IntendedReplicas(id, index, count) => {
            rewind::encode_intent(*id, *index, *count, out)
        }
        Record::Generation(record) => out.uvarint(record.generation),
        Record::Bucket(bucket) => {
            out.uuid(bucket.id);
            out.str(&bucket.url);
        }
        Record::ProducerIds(block) => {
            out.varint(block.broker_id.0.into());
            out.varint(block.broker_epoch);
            out.varint(block.next_producer_id);
        }
    }
}

fn decode_fields(kind: &Kind, version: u64, from: &mut Reader<'_>) -> Result<Record, DecodeError> {
    Ok(match *kind {
        REGISTER_BROKER => Record::RegisterBroker(decode_broker(from)?),
        BROKER_CHANGE => Record::BrokerRegistrationChange(decode_change(from)?),
        BROKER_LEADERSHIPS => Record::BrokerLeaderships(BrokerLeadershipsRecord {
            broker_id: BrokerId(from.i32()?),
        }),
        ACL => Record::AccessControlEntry(acl::decode(from)?),
        REMOVE_ACL => Record::RemoveAccessControlEntry(acl::decode(from)?),
        TOPIC => Record::Topic(TopicRecord {
            name: TopicName::new(from.str()?).map_err(|_| DecodeError::TopicName)?,
            topic_id: TopicId(from.uuid()?),
        }),
        PARTITION => Record::Partition(partition::decode(version, from)?),
        PARTITION_CHANGE => Record::PartitionChange(partition::decode_change(version, from)?),
        REMOVE_TOPIC => Record::RemoveTopic(RemoveTopicRecord {
            topic_id: TopicId(from.uuid()?),
        }),
        CONFIG => Record::Config(ConfigRecord {
            resource: ConfigResource {
                kind: from.by_id("a config resource type", ConfigResourceType::from_id)?,
                name: from.string()?,
            },
            name: from.string()?,
            value: from.option(Reader::string)?,
        }),
        CLIENT_QUOTA => Record::ClientQuota(quota::decode(from)?),
        FEATURE_LEVEL => Record::FeatureLevel(FeatureLevelRecord {
            name: from.string()?,
            level: from.i16()?,
        }),
        UNREGISTER_BROKER => Record::UnregisterBroker(UnregisterBrokerRecord {
            broker_id: BrokerId(from.i32()?),
            broker_epoch: from.varint()?,
        }),
        BUCKET => Record::Bucket(BucketRecord {
            id: from.uuid()?,
            url: from.string()?,
        }),
        CUT => Record::Cut(cuts::decode(from)?),
        GENERATION => Record::Generation(GenerationRecord {
            generation: from.uvarint()?,
        }),
        PRODUCER_IDS => Record::ProducerIds(ProducerIdsRecord {
            broker_id: BrokerId(from.i32()?),
            broker_epoch: from.varint()?,
            next_producer_id: from.varint()?,
        }),
        BROKER_HEALTH => Record::BrokerHealth(Box::new(health::decode(from)?)),
        IMPORT => Record::Import(import::decode(from)?),
        COPIED_ACLS => Record::CopiedAcls(Box::new(import::decode_acls(from)?)),
        TOPIC_IMPORT => {
            Record::TopicImport(TopicId(from.uuid()?), import::decode_topic(version, from)?)
        }
        TOPIC_PROMOTED => Record::TopicPromoted(TopicId(from.uuid()?), from.varint()?),
        USER_SCRAM_CREDENTIAL => Record::UserScramCredential(scram::decode(version, from)?),
        BROKER_DRAIN => Record::BrokerDrain(BrokerDrainRecord {
            broker_id: BrokerId(from.i32()?),
            is_draining: from.bool()?,
        }),
        BALANCE => Record::Balance(BalanceRecord {
            request: Some(from.varint()?).filter(|id| *id >= 0),
        }),
        _ => decode_history(kind, version, from)?,
    })
}

fn decode_history(kind: &Kind, version: u64, from: &mut Reader<'_>) -> Result<Record, DecodeError> {
    Ok(match *kind {
        BROKER_RETENTION => Record::BrokerRetention(history::decode_default(from)?),
        BROKER_DEFAULTS => Record::BrokerDefaults(history::decode_defaults(from)?.into()),
        KEPT_TOPIC => Record::KeptTopic(history::decode_topic(version, from)?.into()),
        RETENTION_HOLD => Record::RetentionHold(history::decode_hold(version, from)?),
        HIDE_RECORDS => Record::HideRecords(history::decode_hide(from)?),
        END_UNDO => Record::EndUndo(history::decode_key(from)?),
        REWIND => Record::Rewind(rewind::decode(from)?.into()),
        KEPT_OUTCOME => Record::KeptOutcome(rewind::decode_outcome(from)?),
        TORN => Record::Torn(Box::new(rewind::decode_torn(from)?)),
        RESTORED_TOPIC => Record::RestoredTopic(rewind::decode_restored(from)?.into()),
        ABANDON_REPLICAS => Record::AbandonReplicas(TopicId(from.uuid()?), from.i32()?),
        INTENDED_REPLICAS => rewind::decode_intent(from)?,
        _ => return Err(DecodeError::UnknownRecord { kind: kind.id }),
    })
}

fn encode_change(change: &BrokerRegistrationChangeRecord, out: &mut Writer) {
    out.varint(change.broker_id.0.into());
    out.varint(change.broker_epoch);
    out.u8(tri_state(change.fenced));
    out.u8(tri_state(change.in_controlled_shutdown));
}

fn encode_broker(broker: &RegisterBrokerRecord, out: &mut Writer) {
    out.varint(broker.broker_id.0.into());
    out.varint(broker.broker_epoch);
    out.uuid(broker.incarnation_id);
    out.list(broker.listeners.iter(), |listener, out| {
        out.str(&listener.name);
        out.str(&listener.host);
        out.uvarint(listener.port.into());
        out.varint(listener.security_protocol.id().into());
    });
    out.opt_str(broker.rack.as_deref());
    out.bool(broker.fenced);
    out.list(broker.log_dirs.iter(), |dir, out| out.uuid(*dir));
    out.list(broker.features.iter(), |feature, out| {
        out.str(&feature.name);
        out.varint(feature.min.into());
        out.varint(feature.max.into());
    });
}

fn decode_broker(from: &mut Reader<'_>) -> Result<RegisterBrokerRecord, DecodeError> {
    Ok(RegisterBrokerRecord {
        broker_id: BrokerId(from.i32()?),
        broker_epoch: from.varint()?,
        incarnation_id: from.uuid()?,
        listeners: from.list(decode_listener)?,
        rack: from.option(Reader::string)?,
        fenced: from.bool()?,
        log_dirs: from.list(Reader::uuid)?,
        features: from.list(|from| {
            Ok(SupportedFeature {
                name: from.string()?,
                min: from.i16()?,
                max: from.i16()?,
            })
        })?,
    })
}

fn decode_listener(from: &mut Reader<'_>) -> Result<Listener, DecodeError> {
    Ok(Listener {
        name: from.string()?,
        host: from.string()?,
        port: u16::try_from(from.uvarint()?).map_err(|_| DecodeError::Overflow)?,
        security_protocol: {
            let id = from.i16()?;
            let unknown = DecodeError::value("a security protocol", id.cast_unsigned());
            SecurityProtocol::from_id(id).ok_or(unknown)?
        },
    })
}

fn decode_change(from: &mut Reader<'_>) -> Result<BrokerRegistrationChangeRecord, DecodeError> {
    Ok(BrokerRegistrationChangeRecord {
        broker_id: BrokerId(from.i32()?),
        broker_epoch: from.varint()?,
        fenced: from_tri_state(from.u8()?)?,
        in_controlled_shutdown: from_tri_state(from.u8()?)?,
    })
}

fn tri_state(value: Option<bool>) -> u8 {
    match value {
        None => 0,
        Some(false) => 1,
        Some(true) => 2,
    }
}

fn from_tri_state(value: u8) -> Result<Option<bool>, DecodeError> {
    match value {
        0 => Ok(None),
        1 => Ok(Some(false)),
        2 => Ok(Some(true)),
        value => Err(DecodeError::value("an optional boolean", value)),
    }
}

#[cfg(test)]
mod tests;
