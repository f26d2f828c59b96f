//! The tagged fields with which a fetch asks a broker to filter. `docs/formats/broker-requests.md` has the format.

use bytes::{Buf, BufMut, Bytes};
use strandline_types::Offset;

/// The tag of the request's selector.
pub const SELECTOR_TAG: i32 = 21_343;
/// The tag of a partition's [`ScanEnd`] in the request, and of its [`ScanReport`] in the response.
pub const SCAN_TAG: i32 = 21_344;

/// The offset at which the broker may stop its scan of a partition. It is exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanEnd(pub Offset);

/// What a broker did for a partition in one fetch. A broker that ignores the selector sends none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScanReport {
    /// The size of the batches that it tested.
    pub scanned_bytes: u64,
    /// Whether the topic's `strandline.index` has a field that serves the selector.
    pub has_index: bool,
}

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

impl ScanReport {
    /// Returns the response's field.
    pub fn encode(self) -> Bytes {
        let mut field = Vec::new();
        field.put_u64(self.scanned_bytes);
        field.put_u8(self.has_index.into());
        field.into()
    }

    /// Returns `None` if the field is malformed.
    pub fn decode(mut field: &[u8]) -> Option<Self> {
        Some(Self {
            scanned_bytes: field.try_get_u64().ok()?,
            has_index: field.try_get_u8().ok()? != 0,
        })
    }
}
