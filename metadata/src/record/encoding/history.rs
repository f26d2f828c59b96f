//! Encodes the records that protect history.

use strandline_types::{BrokerId, Retention, TopicId, TopicName, UndoKey};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::encoding::import;
use crate::record::{
    BrokerDefaultsRecord, BrokerRetentionRecord, HideRecordsRecord, KeptTopicRecord,
    RetentionHoldRecord, UndoWindow,
};

type Decoded<T> = Result<T, DecodeError>;

pub(super) fn encode_default(record: &BrokerRetentionRecord, out: &mut Writer) {
    out.varint(record.broker_id.0.into());
    encode_retention(record.retention, out);
}

pub(super) fn decode_default(from: &mut Reader<'_>) -> Decoded<BrokerRetentionRecord> {
    Ok(BrokerRetentionRecord {
        broker_id: BrokerId(from.i32()?),
        retention: decode_retention(from)?,
    })
}

pub(super) fn encode_defaults(record: &BrokerDefaultsRecord, out: &mut Writer) {
    out.varint(record.broker_id.0.into());
    encode_settings(&record.defaults, out);
}

pub(super) fn decode_defaults(from: &mut Reader<'_>) -> Decoded<BrokerDefaultsRecord> {
    Ok(BrokerDefaultsRecord {
        broker_id: BrokerId(from.i32()?),
        defaults: decode_settings(from)?,
    })
}

pub(super) fn encode_topic(kept: &KeptTopicRecord, out: &mut Writer) {
    out.uuid(kept.topic_id.0);
    out.str(kept.name.as_str());
    out.uuid(kept.source.unwrap_or(TopicId::ZERO).0);
    encode_window(kept.window, out);
    encode_settings(&kept.configs, out);
    out.varint(kept.replication_factor.into());
    out.list(kept.leader_epochs.iter(), |epoch, out| {
        out.varint((*epoch).into())
    });
    if kept.has_new_fields() {
        out.list(kept.holders.iter(), |ids, out| {
            out.list(ids.iter(), |id, out| out.varint(id.0.into()));
        });
        out.str(&kept.deleted_by);
    }
    if kept.had_acls {
        out.bool(kept.import.is_some());
    }
    if let Some(copy) = kept.import.as_deref() {
        out.uvarint(copy.version());
        import::encode_copy(Some(copy), out);
    }
}

pub(super) fn decode_topic(version: u64, from: &mut Reader<'_>) -> Decoded<KeptTopicRecord> {
    let mut record = KeptTopicRecord {
        topic_id: TopicId(from.uuid()?),
        name: TopicName::new(from.str()?).map_err(|_| DecodeError::TopicName)?,
        source: Some(TopicId(from.uuid()?)).filter(|id| !id.is_zero()),
        window: decode_window(from)?,
        configs: decode_settings(from)?,
        replication_factor: from.i32()?,
        leader_epochs: from.list(Reader::i32)?,
        holders: Vec::new(),
        deleted_by: String::new(),
        import: None,
        had_acls: version >= 3,
    };
    if version >= 1 {
        record.holders = from.list(|from| from.list(|from| from.i32().map(BrokerId)))?;
        record.deleted_by = from.string()?;
    }
    if version == 2 || version >= 3 && from.bool()? {
        record.import = import::decode_topic(from.uvarint()?, from)?;
    }
    Ok(record)
}

pub(super) fn encode_hold(hold: &RetentionHoldRecord, out: &mut Writer) {
    out.uuid(hold.topic_id.0);
    encode_retention(hold.previous, out);
    encode_window(hold.window, out);
    if hold.delays_compaction {
        out.bool(true);
    }
}

pub(super) fn decode_hold(version: u64, from: &mut Reader<'_>) -> Decoded<RetentionHoldRecord> {
    Ok(RetentionHoldRecord {
        topic_id: TopicId(from.uuid()?),
        previous: decode_retention(from)?,
        window: decode_window(from)?,
        delays_compaction: version >= 1 && from.bool()?,
    })
}

pub(super) fn encode_hide(hide: &HideRecordsRecord, out: &mut Writer) {
    out.uuid(hide.topic_id.0);
    out.varint(hide.partition.into());
    out.varint(hide.offset);
}

pub(super) fn decode_hide(from: &mut Reader<'_>) -> Decoded<HideRecordsRecord> {
    Ok(HideRecordsRecord {
        topic_id: TopicId(from.uuid()?),
        partition: from.i32()?,
        offset: from.varint()?,
    })
}

pub(super) fn encode_key(key: UndoKey, out: &mut Writer) {
    let (UndoKey::Topic(id) | UndoKey::Retention(id)) = key;
    out.uuid(id.0);
    out.bool(matches!(key, UndoKey::Retention(_)));
}

pub(super) fn decode_key(from: &mut Reader<'_>) -> Decoded<UndoKey> {
    let id = TopicId(from.uuid()?);
    Ok(match from.bool()? {
        true => UndoKey::Retention(id),
        false => UndoKey::Topic(id),
    })
}

fn encode_settings(settings: &[(String, String)], out: &mut Writer) {
    out.list(settings.iter(), |(name, value), out| {
        out.str(name);
        out.str(value);
    });
}

fn decode_settings(from: &mut Reader<'_>) -> Decoded<Vec<(String, String)>> {
    from.list(|from| Ok((from.string()?, from.string()?)))
}

fn encode_retention(retention: Retention, out: &mut Writer) {
    out.varint(retention.ms);
    out.varint(retention.bytes);
}

fn decode_retention(from: &mut Reader<'_>) -> Decoded<Retention> {
    let ms = from.varint()?;
    let bytes = from.varint()?;
    Ok(Retention { ms, bytes })
}

fn encode_window(window: UndoWindow, out: &mut Writer) {
    out.varint(window.since_ms);
    out.varint(window.until_ms);
    out.bool(window.is_purging);
}

fn decode_window(from: &mut Reader<'_>) -> Decoded<UndoWindow> {
    Ok(UndoWindow {
        since_ms: from.varint()?,
        until_ms: from.varint()?,
        is_purging: from.bool()?,
    })
}
