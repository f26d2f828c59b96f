//! The field of a manifest that lists the producer objects of the newest segment.

use bytes::{BufMut, BytesMut};
use uuid::Uuid;

use super::{Manifest, PendingDelete};
use crate::wire::{DecodeError, Reader};

pub(crate) const PRODUCERS_TAG: u16 = 5;
const FOLDER: &str = "producers/";

/// A reference to an object with one layer of the producers' state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProducerPart {
    pub(crate) uuid: Uuid,
    pub(crate) bytes: u64,
    pub(crate) crc: u32,
}

impl ProducerPart {
    /// Returns the name relative to the partition's prefix.
    pub(crate) fn relative(&self) -> String {
        format!("{FOLDER}{}", self.uuid)
    }

    pub(crate) fn is_name(relative: &str) -> bool {
        relative
            .strip_prefix(FOLDER)
            .is_some_and(|uuid| uuid.parse::<Uuid>().is_ok())
    }

    pub(crate) fn encode_all(parts: &[Self], out: &mut BytesMut) {
        out.put_u32(parts.len() as u32);
        for part in parts {
            out.put_slice(part.uuid.as_bytes());
            out.put_u64(part.bytes);
            out.put_u32(part.crc);
        }
    }

    pub(crate) fn decode_all(r: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError> {
        let what = "the producer objects";
        r.list(28, what, |r| {
            Ok(Self {
                uuid: r.uuid(what)?,
                bytes: r.u64(what)?,
                crc: r.u32(what)?,
            })
        })
    }
}

impl Manifest {
    /// Returns the parts, oldest first.
    pub(crate) fn producer_parts(&self) -> Vec<ProducerPart> {
        // The manifest's decoder has rejected a damaged field.
        self.parse_producer_parts().unwrap_or_default()
    }

    pub(super) fn parse_producer_parts(&self) -> Result<Vec<ProducerPart>, DecodeError> {
        let field = self.tagged.get(PRODUCERS_TAG);
        field.map_or(Ok(Vec::new()), |bytes| {
            ProducerPart::decode_all(&mut Reader::new(bytes))
        })
    }

    /// Replaces the parts, and schedules the deletion of those that are no longer needed.
    pub(crate) fn set_producer_parts(&mut self, parts: &[ProducerPart], due_ms: i64) {
        let old = self.producer_parts();
        if old == parts {
            return;
        }
        let unused = old.iter().filter(|part| !parts.contains(part));
        self.pending_deletes
            .extend(unused.map(|part| PendingDelete {
                relative: part.relative(),
                due_ms,
            }));
        self.tagged.remove(PRODUCERS_TAG);
        if !parts.is_empty() {
            let mut field = BytesMut::new();
            ProducerPart::encode_all(parts, &mut field);
            self.tagged.set(PRODUCERS_TAG, field.freeze());
        }
    }
}
