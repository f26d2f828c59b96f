//! Generates record values for the benchmarks.

/// Size of the pool that values are taken from.
const POOL_BYTES: usize = 1 << 20;

/// A source of random, incompressible values.
#[derive(Debug)]
pub struct Values {
    size: usize,
    pool: Vec<u8>,
    next: usize,
}

impl Values {
    /// Creates a source of values of `size` bytes.
    pub fn new(size: usize) -> Self {
        let mut state = 0x9E37_79B9_7F4A_7C15_u64;
        let pool = (0..(POOL_BYTES + size).div_ceil(8)).flat_map(|_| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state.to_le_bytes()
        });
        Self {
            size,
            pool: pool.collect(),
            next: 0,
        }
    }

    /// Returns the next value.
    pub fn next_value(&mut self) -> &[u8] {
        let at = self.next;
        self.next = (at + self.size) % POOL_BYTES;
        self.pool.get(at..at + self.size).unwrap_or_default()
    }
}
