//! Estimates what compression would save on a broker that does not use it.

/// One response in this many bytes is a sample.
const INTERVAL_BYTES: usize = 8 << 20;

#[derive(Debug, Default)]
pub(crate) struct Samples {
    until_next_bytes: usize,
    plain_bytes: u64,
    packed_bytes: u64,
}

impl Samples {
    pub(crate) fn is_due(&mut self, bytes: usize) -> bool {
        let left = self.until_next_bytes.checked_sub(bytes);
        self.until_next_bytes = left.unwrap_or(INTERVAL_BYTES);
        left.is_none()
    }

    /// Returns a sample's size before and after compression.
    pub(crate) fn measure(sample: &[u8]) -> (usize, usize) {
        let packed = zstd::bulk::compress(sample, 1).map_or(sample.len(), |packed| packed.len());
        (sample.len(), packed.min(sample.len()))
    }

    pub(crate) fn add(&mut self, plain: usize, packed: usize) {
        self.plain_bytes += plain as u64;
        self.packed_bytes += packed as u64;
    }

    /// A leader does not compress for less than a tenth.
    pub(crate) fn saving(&self) -> f64 {
        let saving = (self.plain_bytes - self.packed_bytes) as f64 / self.plain_bytes.max(1) as f64;
        if saving < 0.1 { 0.0 } else { saving }
    }
}
