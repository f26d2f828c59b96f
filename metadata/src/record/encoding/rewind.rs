//! Encodes the records with which partitions continue from an earlier end.

use strandline_types::{TopicId, TopicName};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{KeptOutcomeRecord, RestoredTopicRecord, RewindRecord, RewindReport};

type Decoded<T> = Result<T, DecodeError>;

pub(super) fn encode_partition(topic_id: TopicId, index: i32, out: &mut Writer) {
    out.uuid(topic_id.0);
    out.varint(index.into());
}

pub(super) fn encode(it: &RewindRecord, out: &mut Writer) {
    encode_partition(it.topic_id, it.partition, out);
    out.varint(it.leader_epoch.into());
    out.varint(it.end_offset);
    out.varint(it.stamp);
    out.bool(it.report.is_some());
    let Some(report) = &it.report else { return };
    out.bool(report.is_whole);
    out.varint(report.recovery_point_ms);
    out.varint(report.known_end);
    out.list(report.lowered.iter(), |(group, offset), out| {
        out.str(group);
        out.varint(*offset);
    });
    out.list(report.fenced.iter(), |id, out| out.str(id));
    out.list(report.torn.iter(), |id, out| out.str(id));
    out.list(report.unknown.iter(), |offset, out| out.varint(*offset));
    out.uvarint(report.unlisted.into());
}

pub(super) fn decode(from: &mut Reader<'_>) -> Decoded<RewindRecord> {
    Ok(RewindRecord {
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
        leader_epoch: from.i32()?,
        end_offset: from.varint()?,
        stamp: from.varint()?,
        report: from.option(decode_report)?,
    })
}

fn decode_report(from: &mut Reader<'_>) -> Decoded<RewindReport> {
    Ok(RewindReport {
        is_whole: from.bool()?,
        recovery_point_ms: from.varint()?,
        known_end: from.varint()?,
        lowered: from.list(|from| Ok((from.string()?, from.varint()?)))?,
        fenced: from.list(Reader::string)?,
        torn: from.list(Reader::string)?,
        unknown: from.list(Reader::varint)?,
        unlisted: from.uvarint()?.try_into().unwrap_or(u32::MAX),
    })
}

pub(super) fn encode_outcome(it: &KeptOutcomeRecord, out: &mut Writer) {
    encode_partition(it.topic_id, it.partition, out);
    out.varint(it.producer_id);
    out.varint(it.producer_epoch.into());
    out.bool(it.is_commit);
}

pub(super) fn decode_outcome(from: &mut Reader<'_>) -> Decoded<KeptOutcomeRecord> {
    Ok(KeptOutcomeRecord {
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
        producer_id: from.varint()?,
        producer_epoch: from.i16()?,
        is_commit: from.bool()?,
    })
}

pub(super) fn encode_restored(it: &RestoredTopicRecord, out: &mut Writer) {
    out.uuid(it.topic_id.0);
    out.str(it.former_name.as_str());
    out.varint(it.deleted_ms);
    out.varint(it.stamp);
    out.list(it.leader_epochs.iter(), |it, out| out.varint((*it).into()));
}

pub(super) fn decode_restored(from: &mut Reader<'_>) -> Decoded<RestoredTopicRecord> {
    Ok(RestoredTopicRecord {
        topic_id: TopicId(from.uuid()?),
        former_name: TopicName::new(from.str()?).map_err(|_| DecodeError::TopicName)?,
        deleted_ms: from.varint()?,
        stamp: from.varint()?,
        leader_epochs: from.list(Reader::i32)?,
    })
}
