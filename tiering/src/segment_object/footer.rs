//! Encodes and decodes the footer and the fixed-size trailer of a segment object.

use bytes::{BufMut, Bytes, BytesMut};
use strandline_types::{Offset, TopicId};

use crate::wire::{
    DecodeError, FormatVersion, Reader, TaggedFields, VERSION, append_checksum, verify_checksum,
};

pub(super) const ABORTED_BYTES: usize = 32;
pub(super) const INDEX_ENTRY_BYTES: usize = 16;

/// Size of the trailer, which holds the footer length, the version, the oldest reader version and
/// the magic.
pub(crate) const TRAILER_BYTES: usize = 16;
const MAGIC: &[u8; 8] = b"SLSEGOBJ";
const CONTIGUOUS: u16 = 1;
/// Minimum format version that a reader must support to read newly written objects.
const OLDEST_READER: u16 = 2;

/// The kinds of section after the batches. Readers skip unknown kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
pub(crate) enum SectionKind {
    OffsetIndex = 1,
    TimeIndex = 2,
    AbortedTransactions = 3,
    LeaderEpochs = 4,
    ProducerSnapshot = 5,
    BlockChecksums = 6,
}

/// Describes one section. Sections are stored back to back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Section {
    pub(crate) kind: u16,
    pub(crate) length: u64,
    pub(crate) crc: u32,
}

/// The footer of a segment object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Footer {
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
    pub(crate) base_offset: Offset,
    pub(crate) last_offset: Offset,
    pub(crate) min_timestamp: i64,
    pub(crate) max_timestamp: i64,
    /// Whether the offsets from `base_offset` to `last_offset` have no gaps.
    pub(crate) contiguous: bool,
    pub(crate) block_bytes: u32,
    pub(crate) log_bytes: u64,
    pub(crate) log_crc: u32,
    pub(crate) sections: Vec<Section>,
    /// Number of records; `None` if version 1 wrote the object.
    pub(crate) records: Option<u64>,
    pub(crate) tagged: TaggedFields,
}

impl Footer {
    /// Encodes the footer and the trailer.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        out.put_u16(if self.contiguous { CONTIGUOUS } else { 0 });
        out.put_slice(self.topic_id.0.as_bytes());
        out.put_i32(self.partition);
        out.put_i64(self.base_offset);
        out.put_i64(self.last_offset);
        out.put_i64(self.min_timestamp);
        out.put_i64(self.max_timestamp);
        out.put_u32(self.block_bytes);
        out.put_u64(self.log_bytes);
        out.put_u32(self.log_crc);
        out.put_u32(self.sections.len() as u32);
        for section in &self.sections {
            out.put_u16(section.kind);
            out.put_u64(section.length);
            out.put_u32(section.crc);
        }
        out.put_i64(self.records.map_or(-1, |n| i64::try_from(n).unwrap_or(-1)));
        self.tagged.encode(&mut out);
        let mut out = BytesMut::from(append_checksum(out));
        let len = out.len() as u32;
        out.put_u32(len);
        out.put_u16(VERSION);
        out.put_u16(OLDEST_READER);
        out.put_slice(MAGIC);
        out.freeze()
    }

    /// Decodes the footer from `tail`, which is a suffix of the object or the whole object. Returns
    /// the footer and its encoded size including the trailer.
    pub(crate) fn decode(tail: &[u8]) -> Result<(Self, usize), DecodeError> {
        let (front, trailer) = tail
            .split_last_chunk::<TRAILER_BYTES>()
            .ok_or(DecodeError::Short("the trailer"))?;
        let mut reader = Reader::new(trailer);
        let len = reader.u32("the footer's length")? as usize;
        let written_by = reader.u16("the version")?;
        let oldest_reader = reader.u16("the oldest reader")?;
        if reader.take(8, "the magic")? != MAGIC {
            return Err(DecodeError::Invalid(
                "it does not end with the magic of a segment object".into(),
            ));
        }
        let version = FormatVersion {
            written_by,
            // Version 1 has a reserved field here.
            oldest_reader: if written_by == 1 { 1 } else { oldest_reader },
        }
        .check()?;
        let start = front
            .len()
            .checked_sub(len)
            .ok_or(DecodeError::Short("the footer"))?;
        let body = verify_checksum(front.get(start..).unwrap_or_default())?;
        let footer = Self::decode_body(body, version)?;
        Ok((footer, len + TRAILER_BYTES))
    }

    fn decode_body(body: &[u8], version: FormatVersion) -> Result<Self, DecodeError> {
        let mut r = Reader::new(body);
        let flags = r.u16("the flags")?;
        let mut footer = Self {
            topic_id: TopicId(r.uuid("the topic id")?),
            partition: r.i32("the partition")?,
            base_offset: r.i64("the base offset")?,
            last_offset: r.i64("the last offset")?,
            min_timestamp: r.i64("the minimum timestamp")?,
            max_timestamp: r.i64("the maximum timestamp")?,
            contiguous: flags & CONTIGUOUS != 0,
            block_bytes: r.u32("the block size")?,
            log_bytes: r.u64("the batches' length")?,
            log_crc: r.u32("the batches' checksum")?,
            sections: r.list(14, "the sections", |r| {
                Ok(Section {
                    kind: r.u16("a section")?,
                    length: r.u64("a section")?,
                    crc: r.u32("a section")?,
                })
            })?,
            records: None,
            tagged: TaggedFields::default(),
        };
        if version.has_tagged_fields() {
            footer.records = u64::try_from(r.i64("the records")?).ok();
            footer.tagged = TaggedFields::decode(&mut r)?;
        }
        r.end()?;
        if footer.block_bytes == 0 {
            return Err(DecodeError::Invalid("its block size is 0".into()));
        }
        if footer.base_offset < 0 || footer.last_offset < footer.base_offset {
            return Err(DecodeError::Invalid("its offset range is invalid".into()));
        }
        Ok(footer)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proptest::prelude::*;

    pub(crate) fn footer() -> Footer {
        Footer {
            topic_id: TopicId(uuid::Uuid::from_u128(3)),
            partition: 4,
            base_offset: 100,
            last_offset: 199,
            min_timestamp: 5,
            max_timestamp: 9,
            contiguous: true,
            block_bytes: 256,
            log_bytes: 1000,
            log_crc: 77,
            sections: vec![Section {
                kind: 1,
                length: 16,
                crc: 5,
            }],
            records: Some(99),
            tagged: TaggedFields::unknown(),
        }
    }

    #[test]
    fn footer_round_trips() {
        let bytes = footer().encode();
        assert_eq!(Footer::decode(&bytes), Ok((footer(), bytes.len())));
        let mut longer = b"sections before it".to_vec();
        longer.extend_from_slice(&bytes);
        assert_eq!(Footer::decode(&longer), Ok((footer(), bytes.len())));
    }

    proptest! {
        // Corruption must cause an error, never a panic or a different footer.
        #[test]
        fn corruption_is_detected(at in 0_usize..200, bit in 0_u8..8, cut in 0_usize..200) {
            let good = footer().encode();
            let mut bad = good.to_vec();
            let at = at % bad.len();
            bad[at] ^= 1 << bit;
            // Skip the version fields. Only the checksum in the manifest covers them.
            let versions = bad.len() - 12..bad.len() - 8;
            if !versions.contains(&at) {
                prop_assert!(Footer::decode(&bad).is_err());
            }
            let cut = cut % good.len();
            prop_assert!(Footer::decode(&good[..cut]).is_err());
        }

        #[test]
        fn arbitrary_input_does_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let _ = Footer::decode(&bytes);
            // Add a valid trailer with a matching length.
            let mut framed = bytes.clone();
            framed.extend_from_slice(&crc32c::crc32c(&bytes).to_be_bytes());
            let len = framed.len() as u32;
            framed.extend_from_slice(&len.to_be_bytes());
            framed.extend_from_slice(&[0, 2, 0, 2]);
            framed.extend_from_slice(MAGIC);
            let _ = Footer::decode(&framed);
        }
    }
}
