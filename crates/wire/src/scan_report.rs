//! The tagged field in which a broker reports its scan of a partition. `docs/formats/broker-requests.md` has the format.

use bytes::{Buf, BufMut, Bytes};

/// The tag of a partition's scan end in a Fetch request, and of its [`ScanReport`] in the response.
pub const SCAN_TAG: i32 = 21_344;

/// What a broker did for a partition in one fetch. A broker that ignores the selector sends none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScanReport {
    /// The size of the batches that it tested.
    pub scanned_bytes: u64,
    /// Whether the topic's `strandline.index` has a field that serves the selector.
    pub has_index: bool,
    /// Whether the broker lacks the selector's registry, and so passes on all records with a schema.
    pub has_other_registry: bool,
}

impl ScanReport {
    /// Returns the response's field.
    pub fn encode(self) -> Bytes {
        let mut field = Vec::new();
        field.put_u64(self.scanned_bytes);
        field.put_u8(self.has_index.into());
        field.put_u8(self.has_other_registry.into());
        field.into()
    }

    /// Returns `None` if the field is malformed.
    pub fn decode(mut field: &[u8]) -> Option<Self> {
        Some(Self {
            scanned_bytes: field.try_get_u64().ok()?,
            has_index: field.try_get_u8().ok()? != 0,
            has_other_registry: field.try_get_u8().ok()? != 0,
        })
    }
}
