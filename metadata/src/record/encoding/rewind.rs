//! Encodes the records with which partitions continue from an earlier end.

use strandline_types::{RewindReport, TopicId, TopicName, TornCommits};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::{KeptOutcomeRecord, Record, RestoredTopicRecord, RewindRecord, TornRecord};

type Decoded<T> = Result<T, DecodeError>;

pub(super) fn encode_partition(topic_id: TopicId, index: i32, out: &mut Writer) {
    out.uuid(topic_id.0);
    out.varint(index.into());
}

pub(super) fn encode_intent(topic_id: TopicId, index: i32, count: i16, out: &mut Writer) {
    encode_partition(topic_id, index, out);
    out.varint(count.into());
}

pub(super) fn decode_intent(from: &mut Reader<'_>) -> Decoded<Record> {
    let topic_id = TopicId(from.uuid()?);
    Ok(Record::IntendedReplicas(topic_id, from.i32()?, from.i16()?))
}

pub(super) fn encode(rewind: &RewindRecord, out: &mut Writer) {
    encode_partition(rewind.topic_id, rewind.partition, out);
    out.varint(rewind.leader_epoch.into());
    out.varint(rewind.end_offset);
    out.varint(rewind.stamp);
    out.bool(rewind.report.is_some());
    let Some(report) = &rewind.report else { return };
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

pub(super) fn encode_torn(torn: &TornRecord, out: &mut Writer) {
    encode_partition(torn.topic_id, torn.partition, out);
    out.varint(torn.stamp);
    out.list(torn.commits.iter(), |commits, out| {
        out.varint(commits.producer_id);
        out.bool(commits.transactional_id.is_some());
        commits.transactional_id.iter().for_each(|id| out.str(id));
        out.uvarint(commits.count.into());
        out.varint(commits.first_offset);
        out.varint(commits.last_offset);
        out.varint(commits.stamp);
    });
    out.uvarint(torn.unlisted.into());
}

pub(super) fn decode_torn(from: &mut Reader<'_>) -> Decoded<TornRecord> {
    Ok(TornRecord {
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
        stamp: from.varint()?,
        commits: from.list(|from| {
            Ok(TornCommits {
                producer_id: from.varint()?,
                transactional_id: from.option(Reader::string)?,
                count: from.uvarint()?.try_into().unwrap_or(u32::MAX),
                first_offset: from.varint()?,
                last_offset: from.varint()?,
                stamp: from.varint()?,
            })
        })?,
        unlisted: from.uvarint()?.try_into().unwrap_or(u32::MAX),
    })
}

pub(super) fn encode_outcome(outcome: &KeptOutcomeRecord, out: &mut Writer) {
    encode_partition(outcome.topic_id, outcome.partition, out);
    out.varint(outcome.producer_id);
    out.varint(outcome.producer_epoch.into());
    out.bool(outcome.is_commit);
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

pub(super) fn encode_restored(restored: &RestoredTopicRecord, out: &mut Writer) {
    out.uuid(restored.topic_id.0);
    out.str(restored.former_name.as_str());
    out.varint(restored.deleted_ms);
    out.varint(restored.stamp);
    out.list(restored.leader_epochs.iter(), |epoch, out| {
        out.varint((*epoch).into())
    });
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Record, decode_records, encode_records};

    #[test]
    fn a_list_of_torn_transactions_keeps_its_format() {
        let named = TornCommits {
            producer_id: 1,
            transactional_id: Some("a".to_owned()),
            count: 2,
            first_offset: 3,
            last_offset: 4,
            stamp: 5,
        };
        let nameless = TornCommits::default();
        let torn = TornRecord {
            topic_id: TopicId::ZERO,
            partition: 6,
            stamp: 7,
            commits: vec![named, nameless],
            unlisted: 8,
        };
        let records = vec![Record::Torn(torn.into())];
        let bytes = encode_records(&records);
        let sample = [12, 14, 2, 2, 1, 1, b'a', 2, 6, 8, 10, 0, 0, 0, 0, 0, 0, 8];
        assert!(bytes.ends_with(&sample), "{bytes:?}");
        assert_eq!(decode_records(&bytes).unwrap(), records);
    }
}
