//! Encodes the records of an import.

use std::collections::BTreeMap;

use strandline_types::{SourceAccess, TopicId};

use crate::codec::{DecodeError, Reader, Writer};
use crate::record::encoding::acl;
use crate::record::{CopiedAcls, ImportRecord, TopicImport};

type Decoded<T> = Result<T, DecodeError>;

pub(super) fn encode(record: Option<&ImportRecord>, out: &mut Writer) {
    out.bool(record.is_some());
    let Some(import) = record else { return };
    out.str(&import.servers);
    out.str(&import.cluster_id);
    encode_pairs(&import.patterns, out);
    out.list(import.ended.iter(), |name, out| out.str(name));
    out.bool(import.copies_acls);
    out.bool(import.copies_groups);
    out.uvarint(import.bytes_per_second);
    out.opt_str(import.access.as_ref().map(|access| &*access.0));
}

pub(super) fn encode_acls(acls: &CopiedAcls, out: &mut Writer) {
    out.str(&acls.cluster_id);
    out.list(acls.copied.iter(), acl::encode);
    out.list(acls.left_alone.iter(), acl::encode);
}

pub(super) fn decode_acls(from: &mut Reader<'_>) -> Decoded<CopiedAcls> {
    Ok(CopiedAcls {
        cluster_id: from.string()?,
        copied: from.list(acl::decode)?,
        left_alone: from.list(acl::decode)?,
    })
}

pub(super) fn decode(from: &mut Reader<'_>) -> Decoded<Option<Box<ImportRecord>>> {
    if !from.bool()? {
        return Ok(None);
    }
    Ok(Some(Box::new(ImportRecord {
        servers: from.string()?,
        cluster_id: from.string()?,
        patterns: decode_pairs(from)?,
        ended: from.list(Reader::string)?,
        copies_acls: from.bool()?,
        copies_groups: from.bool()?,
        bytes_per_second: from.uvarint()?,
        access: from
            .opt_str()?
            .filter(|text| !text.as_bytes().starts_with(&[SourceAccess::ERASED]))
            .map(|text| SourceAccess(text.to_owned())),
    })))
}

pub(super) fn encode_topic(id: TopicId, import: Option<&TopicImport>, out: &mut Writer) {
    out.uuid(id.0);
    encode_copy(import, out);
}

/// Encodes the fields after the topic id.
pub(super) fn encode_copy(import: Option<&TopicImport>, out: &mut Writer) {
    out.bool(import.is_some());
    let Some(copy) = import else { return };
    out.str(&copy.cluster_id);
    out.uuid(copy.source_id.0);
    out.varint(copy.since_ms);
    out.list(copy.starts.iter(), |offset, out| out.varint(*offset));
    encode_pairs(&copy.settings, out);
    out.list(copy.stops.iter(), |(index, reason), out| {
        out.varint((*index).into());
        out.str(reason);
    });
    out.bool(copy.is_cancelled);
    if copy.has_new_fields() {
        out.bool(copy.is_exact);
        encode_numbers(&copy.skipped, out);
    }
    if copy.version() >= 2 {
        encode_numbers(&copy.doubted, out);
    }
}

/// Decodes the fields after the topic id.
pub(super) fn decode_topic(
    version: u64,
    from: &mut Reader<'_>,
) -> Decoded<Option<Box<TopicImport>>> {
    if !from.bool()? {
        return Ok(None);
    }
    Ok(Some(Box::new(TopicImport {
        cluster_id: from.string()?,
        source_id: TopicId(from.uuid()?),
        since_ms: from.varint()?,
        starts: from.list(Reader::varint)?,
        settings: decode_pairs(from)?,
        stops: from.list(|from| Ok((from.i32()?, from.string()?)))?,
        is_cancelled: from.bool()?,
        is_exact: version > 0 && from.bool()?,
        skipped: decode_numbers(version >= 1, from)?,
        doubted: decode_numbers(version >= 2, from)?,
    })))
}

pub(super) fn encode_promotion(id: TopicId, at_ms: i64, out: &mut Writer) {
    out.uuid(id.0);
    out.varint(at_ms);
}

fn encode_numbers(by_partition: &BTreeMap<i32, i64>, out: &mut Writer) {
    out.list(by_partition.iter(), |(index, number), out| {
        out.varint((*index).into());
        out.varint(*number);
    });
}

fn decode_numbers(are_present: bool, from: &mut Reader<'_>) -> Decoded<BTreeMap<i32, i64>> {
    match are_present {
        true => from.list(|from| Ok((from.i32()?, from.varint()?))),
        false => Ok(BTreeMap::new()),
    }
}

fn encode_pairs(pairs: &BTreeMap<String, String>, out: &mut Writer) {
    out.list(pairs.iter(), |(name, value), out| {
        out.str(name);
        out.str(value);
    });
}

fn decode_pairs(from: &mut Reader<'_>) -> Decoded<BTreeMap<String, String>> {
    from.list(|from| Ok((from.string()?, from.string()?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Record, decode_records, encode_records};

    #[test]
    fn the_level_2_sample_keeps_its_bytes() {
        let sample = [
            &b"\xf3\x07\x00\x15\x01\x03k:1\x01c\x01\x01t\x01x\x01\x01e\x01\x00\x09\x01\x01s"[..],
            b"\xf4\x07\x00\x30",
            &[1; 16],
            b"\x01\x01c",
            &[2; 16],
            b"\x0a\x01\x0e\x01\x01t\x01x\x01\x06\x01r\x01",
        ]
        .concat();
        let pairs = BTreeMap::from([("t".into(), "x".into())]);
        let id = |byte| TopicId(uuid::Uuid::from_bytes([byte; 16]));
        let import = ImportRecord {
            servers: "k:1".into(),
            cluster_id: "c".into(),
            patterns: pairs.clone(),
            ended: ["e".into()].into(),
            copies_acls: true,
            copies_groups: false,
            bytes_per_second: 9,
            access: Some(SourceAccess("s".into())),
        };
        let topic = TopicImport {
            cluster_id: "c".into(),
            source_id: id(2),
            since_ms: 5,
            starts: vec![7],
            settings: pairs,
            stops: [(3, "r".into())].into(),
            is_cancelled: true,
            ..TopicImport::default()
        };
        let records = [
            Record::Import(Some(import.into())),
            Record::TopicImport(id(1), Some(topic.into())),
        ];
        assert_eq!(encode_records(&records), sample);
        assert_eq!(decode_records(&sample).unwrap(), records);
    }

    #[test]
    fn the_samples_of_a_doubted_copy_keep_their_bytes() {
        let copy = [&[1][..], &[0; 24], &[1, 4, 10]].concat();
        let kept = [2, 4, 0, 0, 2, 1, 8, 1, 1, 2, 1, b'p', 2];
        let sample = [
            &b"\xf4\x07\x02\x2c"[..],
            &[1; 16],
            &copy,
            b"\xee\x07\x02\x4b",
            &[1; 16],
            b"\x01t",
            &[0; 16],
            &kept,
            &copy,
        ]
        .concat();
        let records = decode_records(&sample).unwrap();
        let [Record::TopicImport(_, Some(topic)), Record::KeptTopic(kept)] = &records[..] else {
            panic!("{records:?}");
        };
        assert_eq!(topic.doubted, [(2, 5)].into());
        assert_eq!(kept.import.as_ref(), Some(topic));
        assert_eq!(encode_records(&records), sample);
    }

    #[test]
    fn the_level_3_sample_keeps_its_bytes() {
        let sample = [
            &b"\xfb\x07\x00\x10\x01c\x01\x02\x03\x01t\x03U:a\x01*\x03\x03\x00"[..],
            b"\xf4\x07\x01\x2b",
            &[1; 16],
            b"\x01\x00",
            &[0; 16],
            b"\x00\x00\x00\x00\x00\x01\x01\x04\x0a",
            b"\xfa\x07\x00\x11",
            &[1; 16],
            b"\x0e",
        ]
        .concat();
        let records = decode_records(&sample).unwrap();
        let [
            Record::CopiedAcls(known),
            Record::TopicImport(_, Some(topic)),
            Record::TopicPromoted(_, 7),
        ] = &records[..]
        else {
            panic!("{records:?}");
        };
        assert_eq!(
            Vec::from_iter(known.copied.iter().map(|acl| &*acl.entry.principal)),
            ["U:a"]
        );
        assert_eq!((topic.is_exact, &topic.skipped), (true, &[(2, 5)].into()));
        assert_eq!(encode_records(&records), sample);
    }
}
