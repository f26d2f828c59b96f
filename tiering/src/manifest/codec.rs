//! Encodes and decodes a manifest: magic, version, body and checksum.

use bytes::{BufMut, Bytes, BytesMut};
use strandline_types::TopicId;

use super::{Manifest, PendingDelete, SealedPointer, SegmentEntry, Superseded};
use crate::error::TieringError;
use crate::invariants;
use crate::wire::{
    DecodeError, EPOCH_BYTES, Reader, TaggedFields, VERSION, append_checksum, put_epochs,
    put_string,
};

/// Minimum format version that a reader must support to read newly written manifests.
pub(super) const OLDEST_READER: u16 = 2;
const MAGIC: &[u8; 8] = b"SLMANIFS";
const DELETED: u16 = 1;

impl Manifest {
    /// Encodes the manifest.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(256 + self.inline.len() * 120);
        out.put_slice(MAGIC);
        out.put_u16(VERSION.max(self.oldest_reader));
        out.put_u16(self.oldest_reader);
        out.put_u16(if self.deleted { DELETED } else { 0 });
        out.put_u64(self.number);
        out.put_slice(self.writer_id.as_bytes());
        out.put_i32(self.broker_id);
        out.put_i32(self.leader_epoch);
        out.put_i64(self.created_ms);
        put_string(&mut out, &self.cluster_id);
        out.put_slice(self.topic_id.0.as_bytes());
        put_string(&mut out, &self.topic);
        out.put_i32(self.partition);
        out.put_i64(self.log_start_offset);
        out.put_u32(self.epochs.len() as u32);
        put_epochs(&mut out, &self.epochs);
        out.put_u32(self.sealed.len() as u32);
        self.sealed.iter().for_each(|list| list.encode(&mut out));
        out.put_u32(self.inline.len() as u32);
        self.inline.iter().for_each(|entry| entry.encode(&mut out));
        out.put_u32(self.pending_deletes.len() as u32);
        for pending in &self.pending_deletes {
            out.put_i64(pending.due_ms);
            put_string(&mut out, &pending.relative);
        }
        out.put_u32(self.superseded.len() as u32);
        for old in &self.superseded {
            out.put_u64(old.number);
            out.put_i64(old.at_ms);
        }
        self.tagged.encode(&mut out);
        append_checksum(out)
    }

    /// Decodes and validates a manifest. `key` is used in error messages.
    pub(crate) fn decode(key: &str, bytes: &[u8]) -> Result<Self, TieringError> {
        let manifest = Self::parse(bytes).map_err(|error| TieringError::undecodable(key, error))?;
        invariants::check(&manifest)
            .map_err(|violation| TieringError::corrupt(key, violation.to_string()))?;
        Ok(manifest)
    }

    fn parse(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (mut r, version) = Reader::open(bytes, MAGIC, "a manifest")?;
        let flags = r.u16("the flags")?;
        let mut manifest = Self {
            deleted: flags & DELETED != 0,
            number: r.u64("the number")?,
            writer_id: r.uuid("the writer id")?,
            broker_id: r.i32("the broker id")?,
            leader_epoch: r.i32("the leader epoch")?,
            created_ms: r.i64("the creation time")?,
            cluster_id: r.string("the cluster id")?,
            topic_id: TopicId(r.uuid("the topic id")?),
            topic: r.string("the topic")?,
            partition: r.i32("the partition")?,
            log_start_offset: r.i64("the log start offset")?,
            epochs: r.list(EPOCH_BYTES, "the epochs", Reader::epoch)?,
            sealed: r.list(SealedPointer::MIN_BYTES, "the sealed lists", |r| {
                SealedPointer::decode(r, version)
            })?,
            inline: r.list(SegmentEntry::MIN_BYTES, "the segments", |r| {
                SegmentEntry::decode(r, version)
            })?,
            pending_deletes: r.list(10, "the pending deletes", |r| {
                Ok(PendingDelete {
                    due_ms: r.i64("a pending delete")?,
                    relative: r.string("a pending delete")?,
                })
            })?,
            superseded: r.list(16, "the old manifests", |r| {
                Ok(Superseded {
                    number: r.u64("an old manifest")?,
                    at_ms: r.i64("an old manifest")?,
                })
            })?,
            oldest_reader: version.oldest_reader.max(OLDEST_READER),
            tagged: TaggedFields::default(),
        };
        if version.has_tagged_fields() {
            manifest.tagged = TaggedFields::decode(&mut r)?;
        }
        r.end()?;
        manifest.parse_cleaning()?;
        manifest.parse_producer_parts()?;
        Ok(manifest)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::manifest::Encoding;
    use crate::segment_object::EpochStart;
    use proptest::prelude::*;
    use uuid::Uuid;

    pub(crate) fn entry(base: i64, last: i64) -> SegmentEntry {
        SegmentEntry {
            base_offset: base,
            last_offset: last,
            leader_epoch: 2,
            uuid: Uuid::from_u128(base as u128 + 1),
            log_bytes: 1000,
            object_bytes: 1100,
            log_crc: 5,
            footer_crc: 6,
            block_bytes: 4096,
            min_timestamp: base,
            max_timestamp: last,
            record_times: (base % 20 == 0).then_some(strandline_records::RecordTimes {
                min_ms: base - 1,
                max_ms: last,
            }),
            created_ms: 77,
            has_aborted: base % 2 == 0,
            contiguous: true,
            epochs: vec![EpochStart {
                epoch: 2,
                start_offset: base,
            }],
            encoding: Encoding::Batches,
            logical_bytes: 1000,
            records: Some(7),
            location: 0,
            tagged: TaggedFields::default(),
        }
    }

    pub(crate) fn manifest() -> Manifest {
        Manifest {
            number: 7,
            writer_id: Uuid::from_u128(11),
            broker_id: 1,
            leader_epoch: 2,
            created_ms: 99,
            cluster_id: "cluster".into(),
            topic_id: TopicId(Uuid::from_u128(12)),
            topic: "topic".into(),
            partition: 3,
            deleted: false,
            log_start_offset: 5,
            epochs: vec![EpochStart {
                epoch: 2,
                start_offset: 0,
            }],
            sealed: vec![SealedPointer {
                base_offset: 0,
                last_offset: 9,
                min_timestamp: 1,
                max_timestamp: 2,
                count: 3,
                removed: 1,
                log_bytes: 50,
                has_aborted: true,
                object_bytes: 500,
                crc: 8,
                uuid: Uuid::from_u128(13),
                relative: "sealed/x".into(),
                tagged: TaggedFields::default(),
                unwritten: None,
            }],
            inline: vec![entry(10, 19), entry(20, 29)],
            pending_deletes: vec![PendingDelete {
                relative: "old".into(),
                due_ms: 3,
            }],
            superseded: vec![Superseded {
                number: 6,
                at_ms: 4,
            }],
            oldest_reader: OLDEST_READER,
            tagged: TaggedFields::default(),
        }
    }

    #[test]
    fn manifest_round_trips() {
        let bytes = manifest().encode();
        assert_eq!(Manifest::decode("k", &bytes).unwrap(), manifest());
        let mut newer = bytes.to_vec();
        newer[9] = 5;
        newer[11] = 4;
        assert!(matches!(
            Manifest::decode("k", &newer),
            Err(TieringError::Version { version: 5, .. })
        ));
    }

    #[test]
    fn only_a_compacted_chain_needs_a_reader_of_version_3() {
        let mut manifest = manifest();
        assert_eq!(manifest.encode()[8..12], [0, 2, 0, 2]);
        manifest.set_cleaning(crate::manifest::cleaning::Cleaning {
            cleaned_end: 1,
            ..manifest.cleaning()
        });
        assert_eq!(manifest.encode()[8..12], [0, 3, 0, 3]);
    }

    #[test]
    fn fields_of_newer_versions_are_kept() {
        let mut newer = manifest();
        newer.tagged = TaggedFields::unknown();
        newer.sealed[0].tagged = TaggedFields::unknown();
        newer.inline[1].tagged = TaggedFields::unknown();
        let mut bytes = newer.encode().to_vec();
        bytes.truncate(bytes.len() - 4);
        bytes[9] = 3; // written by version 3, readable by version 2
        let read = Manifest::decode("k", &append_checksum(BytesMut::from(&bytes[..]))).unwrap();
        assert_eq!(read, newer);
        assert_eq!(Manifest::decode("k", &read.encode()).unwrap(), newer);
    }

    proptest! {
        #[test]
        fn corruption_is_detected(at in any::<prop::sample::Index>(), bit in 0_u8..8, cut in any::<prop::sample::Index>()) {
            let good = manifest().encode();
            let mut bad = good.to_vec();
            let at = at.index(bad.len());
            bad[at] ^= 1 << bit;
            prop_assert!(Manifest::decode("k", &bad).is_err());
            prop_assert!(Manifest::decode("k", &good[..cut.index(good.len())]).is_err());
        }

        // Uses a valid checksum, so that the input reaches the body parser.
        #[test]
        fn corrupt_body_does_not_panic(
            at in any::<prop::sample::Index>(),
            with in proptest::collection::vec(any::<u8>(), 1..9),
        ) {
            let good = manifest().encode();
            let mut bad = good[..good.len() - 4].to_vec();
            let at = 14 + at.index(bad.len() - 14);
            for (i, byte) in with.iter().enumerate() {
                if let Some(target) = bad.get_mut(at + i) {
                    *target = *byte;
                }
            }
            let sealed = append_checksum(BytesMut::from(&bad[..]));
            let _ = Manifest::decode("k", &sealed);
        }
    }
}
