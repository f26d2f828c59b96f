//! The field of a manifest that says how far compaction has come. Rules: K-3.

use bytes::{BufMut, BytesMut};
use strandline_types::Offset;

use super::Manifest;
use crate::wire::{DecodeError, Reader};

pub(crate) const CLEANING_TAG: u16 = 4;
/// An older broker would serve local records whose tombstones the chain has dropped.
const OLDEST_READER: u16 = 3;

/// The progress of compaction in a chain. The default describes a chain that was never compacted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Cleaning {
    /// Below this offset, the chain may lack records that a local log has.
    pub(crate) cleaned_end: Offset,
    /// The end of the last complete round. Later segments are dirty.
    pub(crate) round_end: Offset,
    /// That round left the records from here on alone, because a transaction was open at its end.
    pub(crate) decided_end: Offset,
    /// When all tombstones and markers that it kept have expired.
    pub(crate) horizon_ms: Option<i64>,
}

impl Manifest {
    /// Returns the offset below which readers must get the chain's records instead of local copies.
    pub fn cleaned_end(&self) -> Offset {
        self.cleaning().cleaned_end
    }

    pub(crate) fn cleaning(&self) -> Cleaning {
        // The manifest's decoder has rejected a damaged field.
        self.parse_cleaning().unwrap_or_default()
    }

    pub(super) fn parse_cleaning(&self) -> Result<Cleaning, DecodeError> {
        let Some(field) = self.tagged.get(CLEANING_TAG) else {
            return Ok(Cleaning::default());
        };
        let mut r = Reader::new(field);
        let what = "the state of compaction";
        Ok(Cleaning {
            cleaned_end: r.i64(what)?,
            round_end: r.i64(what)?,
            decided_end: r.i64(what)?,
            horizon_ms: Some(r.i64(what)?).filter(|ms| *ms >= 0),
        })
    }

    pub(crate) fn set_cleaning(&mut self, cleaning: Cleaning) {
        if cleaning == self.cleaning() {
            return;
        }
        let mut field = BytesMut::new();
        field.put_i64(cleaning.cleaned_end);
        field.put_i64(cleaning.round_end);
        field.put_i64(cleaning.decided_end);
        field.put_i64(cleaning.horizon_ms.unwrap_or(-1));
        self.tagged.set(CLEANING_TAG, field.freeze());
        self.oldest_reader = self.oldest_reader.max(OLDEST_READER);
    }
}
