//! Takes the batches from a fetch response, and converts the formats from before Kafka 0.11.
//!
//! An old message becomes one batch, and so does a compressed set of them. Two readers of the same
//! log therefore get the same batches, wherever their responses end.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use bytes::{Buf, Bytes};
use strandline_types::{Offset, TimestampType};

use crate::batch::{Attributes, BATCH_HEAD_BYTES, Batch, BatchHeader, LOG_OVERHEAD_BYTES};
use crate::builder::BatchBuilder;
use crate::codec::Compression;
use crate::compression::{decompress, with_right_lz4_checksum};
use crate::error::BatchError;

/// All formats have their version at this position.
const MAGIC_AT: usize = 16;
const NO_TIMESTAMP: i64 = -1;

/// Removes the first batch from `bytes`, and verifies its checksum. Returns `None` if the size limit
/// of the fetch has cut it.
pub fn take_fetched(
    bytes: &mut Bytes,
    max_decompressed_bytes: usize,
) -> Result<Option<Batch>, BatchError> {
    if let Some(0 | 1) = bytes.get(MAGIC_AT) {
        let message = Message::take(bytes)?;
        return message
            .map(|message| message.convert(max_decompressed_bytes))
            .transpose();
    }
    if bytes.len() < BATCH_HEAD_BYTES {
        return Ok(None);
    }
    let size = BatchHeader::parse(bytes)?.size_in_bytes();
    if size > bytes.len() {
        return Ok(None);
    }
    let batch = Batch::from_bytes(bytes.split_to(size))?;
    batch.verify_crc().map(|()| Some(batch))
}

/// A message of format 0 or 1.
struct Message {
    offset: Offset,
    magic: i8,
    attributes: Attributes,
    timestamp: i64,
    key: Option<Bytes>,
    value: Option<Bytes>,
}

impl Message {
    fn take(bytes: &mut Bytes) -> Result<Option<Self>, BatchError> {
        let mut head = bytes.as_ref();
        let Ok(offset) = head.try_get_i64() else {
            return Ok(None);
        };
        let Ok(length) = head.try_get_i32() else {
            return Ok(None);
        };
        let size = usize::try_from(length).map_err(|_| BatchError::Length(length))?;
        if size > head.len() {
            return Ok(None);
        }
        let mut body = bytes
            .split_to(LOG_OVERHEAD_BYTES + size)
            .split_off(LOG_OVERHEAD_BYTES);
        let stored = body.try_get_u32().map_err(|_| BatchError::Length(length))?;
        let mut crc = flate2::Crc::new();
        crc.update(&body);
        if crc.sum() != stored {
            return Err(BatchError::OldFormat("its checksum is wrong"));
        }
        let message = Self::parse(offset, body)
            .ok_or(BatchError::OldFormat("its fields do not match its size"))?;
        Ok(Some(message))
    }

    fn parse(offset: Offset, mut body: Bytes) -> Option<Self> {
        let magic = body
            .try_get_i8()
            .ok()
            .filter(|magic| (0..=1).contains(magic))?;
        // Format 0 has no timestamp type.
        let attributes = body.try_get_u8().ok()? & if magic == 0 { 0b111 } else { 0b1111 };
        let timestamp = if magic == 0 {
            NO_TIMESTAMP
        } else {
            body.try_get_i64().ok()?
        };
        let mut field = || match usize::try_from(body.try_get_i32().ok()?) {
            Ok(size) => (size <= body.len()).then(|| Some(body.split_to(size))),
            Err(_) => Some(None),
        };
        let key = field()?;
        let value = field()?;
        body.is_empty().then_some(Self {
            offset,
            magic,
            attributes: Attributes(attributes.into()),
            timestamp,
            key,
            value,
        })
    }

    fn convert(self, max_bytes: usize) -> Result<Batch, BatchError> {
        let codec = self.attributes.compression()?;
        let kind = self.attributes.timestamp_type();
        let timestamp = self.timestamp;
        let messages = match codec {
            Compression::None => vec![self],
            codec => self.unwrap_set(codec, max_bytes)?,
        };
        let base = messages.first().ok_or(BatchError::Empty)?.offset;
        let mut builder = BatchBuilder::new(codec, kind, base);
        for message in &messages {
            if !builder.skip_to(message.offset) {
                return Err(BatchError::OldFormat("its offsets do not ascend"));
            }
            let time = if kind == TimestampType::LogAppendTime {
                timestamp
            } else {
                message.timestamp
            };
            builder.append(time, message.key.as_deref(), message.value.as_deref(), &[])?;
        }
        builder.build()
    }

    /// Returns the messages in a compressed one, which has the offset of the last.
    fn unwrap_set(self, codec: Compression, max_bytes: usize) -> Result<Vec<Self>, BatchError> {
        let mut packed = self.value.unwrap_or_default();
        if (self.magic, codec) == (0, Compression::Lz4) {
            packed = with_right_lz4_checksum(&packed).into();
        }
        let mut rest = Bytes::from(decompress(codec, &packed, max_bytes)?);
        let mut all = Vec::new();
        while !rest.is_empty() {
            let inner = Self::take(&mut rest)?
                .filter(|message| message.attributes.compression() == Ok(Compression::None));
            all.push(inner.ok_or(BatchError::OldFormat(
                "a compressed message is cut off or nested",
            ))?);
        }
        // Format 1 stores the inner offsets relative to a base.
        if let Some(last) = all.last().filter(|_| self.magic == 1) {
            let base = self.offset.saturating_sub(last.offset);
            all.iter_mut()
                .for_each(|message| message.offset = message.offset.saturating_add(base));
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::compression::compress;
    use crate::records;

    fn message(
        offset: Offset,
        [magic, attributes]: [u8; 2],
        timestamp: i64,
        value: &[u8],
    ) -> Vec<u8> {
        let time = &timestamp.to_be_bytes()[..8 * usize::from(magic)];
        let length = (value.len() as i32).to_be_bytes();
        let body = [&[magic, attributes], time, &[0xff; 4], &length, value].concat();
        let mut crc = flate2::Crc::new();
        crc.update(&body);
        let size = (body.len() as i32 + 4).to_be_bytes();
        [
            &offset.to_be_bytes()[..],
            &size,
            &crc.sum().to_be_bytes(),
            &body,
        ]
        .concat()
    }

    fn read(bytes: Vec<u8>) -> Result<Vec<(Offset, i64)>, BatchError> {
        let mut bytes = Bytes::from(bytes);
        let mut all = Vec::new();
        while let Some(batch) = take_fetched(&mut bytes, 1 << 20)? {
            batch.verify_crc()?;
            for record in records(&batch, 1 << 20)? {
                all.push(record.map(|record| (record.offset, record.timestamp))?);
            }
            assert_eq!(all.last().unwrap().0, batch.header().last_offset());
        }
        Ok(all)
    }

    #[test]
    fn old_messages_keep_their_offsets_and_times() {
        let plain = [
            message(3, [0, 0], 0, b"a"),
            message(7, [1, 0], 50, b"b"),
            message(8, [1, 0], 50, b"cut"),
        ]
        .concat();
        assert_eq!(
            read(plain[..plain.len() - 1].to_vec()),
            Ok(vec![(3, -1), (7, 50)])
        );
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
            let set = |magic, offsets: [Offset; 2], flags: u8| {
                let inner = offsets
                    .map(|offset| message(offset, [magic, 0], 10 + offset, b"v"))
                    .concat();
                let mut packed = compress(codec, None, &inner).unwrap();
                if (magic, codec) == (0, Compression::Lz4) {
                    let has_size = packed[4] & 8 != 0;
                    packed[if has_size { 14 } else { 6 }] ^= 1;
                }
                read(message(104, [magic, codec.bits() | flags], 99, &packed))
            };
            assert_eq!(set(0, [101, 104], 0), Ok(vec![(101, -1), (104, -1)]));
            assert_eq!(set(1, [1, 4], 0), Ok(vec![(101, 11), (104, 14)]));
            assert_eq!(set(1, [1, 4], 8), Ok(vec![(101, 99), (104, 99)]));
            assert!(set(1, [4, 4], 0).is_err());
        }
    }

    proptest! {
        #[test]
        fn no_content_causes_a_panic(magic in 0..2_u8, attributes: u8, offset: i64, value: Vec<u8>) {
            let inner = [message(offset, [magic, 0], offset, &value), message(0, [magic, 0], 0, b"")].concat();
            let _ = read(message(offset, [magic, attributes], offset, &value));
            let _ = read(message(!offset, [magic, 1], 0, &compress(Compression::Gzip, None, &inner).unwrap()));
        }
    }
}
