//! Encodes and decodes `PartitionRecord` and `PartitionChangeRecord`.
//!
//! Version 2 adds eligible replicas. Version 3 adds reassignments and unclean elections.

use strandline_replication::Reassignment;
use strandline_types::{BrokerId, BrokerList, TopicId};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{PartitionChangeRecord, PartitionRecord};

pub(super) fn version(record: &PartitionRecord) -> u64 {
    if record.reassignment.is_some() || !record.former.is_empty() || record.unclean_epoch.is_some()
    {
        3
    } else if record.eligible.is_empty() {
        0
    } else {
        2
    }
}

pub(super) fn change_version(record: &PartitionChangeRecord) -> u64 {
    if record.reassignment.is_some() || record.is_unclean {
        3
    } else if record.eligible.is_some() {
        2
    } else {
        0
    }
}

pub(super) fn encode(record: &PartitionRecord, out: &mut Writer) {
    out.uuid(record.topic_id.0);
    out.varint(record.partition.into());
    encode_list(&record.replicas, out);
    encode_list(&record.isr, out);
    encode_leader(record.leader, out);
    out.varint(record.leader_epoch.into());
    out.varint(record.partition_epoch.into());
    if version(record) >= 2 {
        encode_list(&record.eligible, out);
    }
    if version(record) >= 3 {
        encode_reassignment(record.reassignment.as_deref(), out);
        encode_list(&record.former, out);
        out.varint(record.unclean_epoch.unwrap_or(-1).into());
    }
}

pub(super) fn decode(version: u64, from: &mut Reader<'_>) -> Result<PartitionRecord, DecodeError> {
    let mut record = PartitionRecord {
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
        replicas: decode_list(from)?,
        isr: decode_list(from)?,
        leader: decode_leader(from)?,
        leader_epoch: from.i32()?,
        partition_epoch: from.i32()?,
        eligible: BrokerList::default(),
        reassignment: None,
        former: BrokerList::default(),
        unclean_epoch: None,
    };
    if version >= 1 {
        record.eligible = decode_list(from)?;
    }
    if version == 1 {
        // Skip an obsolete field: the list of replicas that may have lost records.
        decode_list(from)?;
    }
    if version >= 3 {
        record.reassignment = decode_reassignment(from)?;
        record.former = decode_list(from)?;
        record.unclean_epoch = Some(from.i32()?).filter(|epoch| *epoch >= 0);
    }
    Ok(record)
}

pub(super) fn encode_change(record: &PartitionChangeRecord, out: &mut Writer) {
    out.uuid(record.topic_id.0);
    out.varint(record.partition.into());
    out.option(record.replicas.as_ref(), encode_list);
    out.option(record.isr.as_ref(), encode_list);
    out.option(record.leader, encode_leader);
    if change_version(record) >= 2 {
        out.option(record.eligible.as_ref(), encode_list);
    }
    if change_version(record) >= 3 {
        out.bool(record.is_unclean);
        out.bool(record.reassignment.is_some());
    }
    if let Some(reassignment) = &record.reassignment {
        encode_reassignment(reassignment.as_deref(), out);
    }
}

pub(super) fn decode_change(
    version: u64,
    from: &mut Reader<'_>,
) -> Result<PartitionChangeRecord, DecodeError> {
    let mut record = PartitionChangeRecord::of(TopicId(from.uuid()?), from.i32()?);
    record.replicas = from.option(decode_list)?;
    record.isr = from.option(decode_list)?;
    record.leader = from.option(decode_leader)?;
    if version >= 1 {
        record.eligible = from.option(decode_list)?;
    }
    if version == 1 {
        // Skip an obsolete field: the list of replicas that may have lost records.
        from.option(decode_list)?;
    }
    if version >= 3 {
        record.is_unclean = from.bool()?;
        record.reassignment = from.option(decode_reassignment)?;
    }
    Ok(record)
}

fn encode_reassignment(reassignment: Option<&Reassignment>, out: &mut Writer) {
    out.option(reassignment, |reassignment, out| {
        encode_list(&reassignment.original, out);
        encode_list(&reassignment.target, out);
    });
}

fn decode_reassignment(from: &mut Reader<'_>) -> Result<Option<Box<Reassignment>>, DecodeError> {
    if !from.bool()? {
        return Ok(None);
    }
    Ok(Some(Box::new(Reassignment {
        original: decode_list(from)?,
        target: decode_list(from)?,
    })))
}

fn encode_list(list: &BrokerList, out: &mut Writer) {
    out.list(list.iter(), |id, out| out.varint(id.0.into()));
}

fn decode_list(from: &mut Reader<'_>) -> Result<BrokerList, DecodeError> {
    from.list(|from| from.i32().map(BrokerId))
}

/// Encodes "no leader" as -1, as Kafka does.
fn encode_leader(leader: Option<BrokerId>, out: &mut Writer) {
    out.varint(leader.map_or(-1, |id| id.0).into());
}

fn decode_leader(from: &mut Reader<'_>) -> Result<Option<BrokerId>, DecodeError> {
    let id = from.i32()?;
    Ok((id >= 0).then_some(BrokerId(id)))
}
