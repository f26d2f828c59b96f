//! The format of a layer of the producers' state. See `docs/formats/segment-object.md`.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use strandline_bucket::Bucket;
use strandline_log::SnapshotProducer;
use strandline_types::{Offset, ProducerId};

use crate::error::{TieringError, retry_corrupt};
use crate::key::PartitionKeys;
use crate::manifest::parts::ProducerPart;
use crate::wire::{DecodeError, Reader};

const MAGIC: &[u8; 8] = b"SLPRODU1";

/// The changes to the state in some parts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Layer {
    /// The layers below, oldest first. Only the layer of a segment object lists them.
    pub(crate) parts: Vec<ProducerPart>,
    /// The producers that have expired.
    pub(crate) removed: Vec<ProducerId>,
    /// The new and the changed producers, in Kafka's format.
    pub(crate) snapshot: Bytes,
}

impl Layer {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::from(&MAGIC[..]);
        ProducerPart::encode_all(&self.parts, &mut out);
        out.put_u32(self.removed.len() as u32);
        self.removed.iter().for_each(|id| out.put_i64(*id));
        out.put_slice(&self.snapshot);
        out.freeze()
    }

    /// A plain snapshot is a layer without parts.
    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, DecodeError> {
        let Some(rest) = bytes.strip_prefix(MAGIC) else {
            return Ok(Self {
                snapshot: bytes.clone(),
                ..Self::default()
            });
        };
        let mut r = Reader::new(rest);
        let what = "the expired producers";
        Ok(Self {
            parts: ProducerPart::decode_all(&mut r)?,
            removed: r.list(8, what, |r| r.i64(what))?,
            snapshot: bytes.slice_ref(r.rest()),
        })
    }

    /// Reads and verifies a part of the segment that ends at `last_offset`.
    pub(crate) async fn read(
        bucket: &Bucket,
        keys: &PartitionKeys,
        part: ProducerPart,
        last_offset: Offset,
    ) -> Result<Self, TieringError> {
        retry_corrupt(|| async {
            let key = keys.absolute(&part.relative());
            let bytes = match bucket.get(&key).await {
                Err(error) if error.is_not_found() => {
                    return Err(TieringError::Missing { key, last_offset });
                }
                response => response?,
            };
            if (bytes.len() as u64, crc32c::crc32c(&bytes)) != (part.bytes, part.crc) {
                return Err(TieringError::corrupt(&key, "it is not what was uploaded"));
            }
            Self::decode(&bytes).map_err(|error| TieringError::undecodable(&key, error))
        })
        .await
    }

    /// Returns the snapshot that the layers describe, oldest first, or `None` if one is corrupt.
    pub(crate) fn flatten(layers: &[Self]) -> Option<Bytes> {
        let mut all = BTreeMap::new();
        for layer in layers {
            for id in &layer.removed {
                all.remove(id);
            }
            all.extend(
                SnapshotProducer::split(&layer.snapshot)?
                    .into_iter()
                    .map(|producer| (producer.id(), producer)),
            );
        }
        Some(SnapshotProducer::join(&Vec::from_iter(all.into_values())))
    }
}
