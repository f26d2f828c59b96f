//! The tagged fields with which a fetch asks a broker to filter. `docs/formats/broker-requests.md` has the format.

use bytes::{Buf, Bytes};
use strandline_types::Offset;
pub use strandline_wire::{SCAN_TAG, ScanReport};

/// The tag of the request's selector.
pub const SELECTOR_TAG: i32 = 21_343;

/// The offset at which the broker may stop its scan of a partition. It is exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanEnd(pub Offset);

impl ScanEnd {
    /// Returns the request's field.
    pub fn encode(self) -> Bytes {
        Bytes::copy_from_slice(&self.0.to_be_bytes())
    }

    /// Returns `None` if the field is malformed.
    pub fn decode(mut field: &[u8]) -> Option<Self> {
        field.try_get_i64().ok().map(Self)
    }
}
