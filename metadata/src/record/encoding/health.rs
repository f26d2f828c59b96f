//! Encodes the record of a broker's health.

use strandline_types::{BrokerId, TopicId};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{BrokerHealth, BrokerHealthRecord};

pub(super) fn encode(record: &BrokerHealthRecord, out: &mut Writer) {
    out.varint(record.broker_id.0.into());
    out.varint(record.broker_epoch);
    out.bool(record.health.is_disk_full);
    out.bool(record.health.is_disk_hanging);
    out.bool(record.health.has_no_bucket);
    out.bool(record.health.is_unreachable);
    out.option(record.health.on_bad_disks.as_ref(), |partitions, out| {
        out.list(partitions.iter(), |(topic_id, index), out| {
            out.uuid(topic_id.0);
            out.varint((*index).into());
        });
    });
}

pub(super) fn decode(from: &mut Reader<'_>) -> Result<BrokerHealthRecord, DecodeError> {
    Ok(BrokerHealthRecord {
        broker_id: BrokerId(from.i32()?),
        broker_epoch: from.varint()?,
        health: BrokerHealth {
            is_disk_full: from.bool()?,
            is_disk_hanging: from.bool()?,
            has_no_bucket: from.bool()?,
            is_unreachable: from.bool()?,
            on_bad_disks: from.option(|from| from.list(decode_partition))?,
        },
    })
}

fn decode_partition(from: &mut Reader<'_>) -> Result<(TopicId, i32), DecodeError> {
    Ok((TopicId(from.uuid()?), from.i32()?))
}
