//! Estimates what a cold read will return, so that a fetch can divide its size limit before it reads.
//! This module does no I/O. Rules: F-62.

/// The size that a fetch sets aside for one partition. A wrong estimate costs a fetch, but no record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedRead {
    /// The size of the batches, if the client allows any size.
    pub bytes: usize,
    /// The size of the first batch, or 0 if no read has seen its header.
    pub first_batch_bytes: usize,
}

impl ExpectedRead {
    /// The estimate before a partition's manifest is loaded: the default limit of most clients.
    pub const UNKNOWN: Self = Self::of(1 << 20);

    /// Returns the estimate for batches of this total size.
    pub const fn of(bytes: usize) -> Self {
        Self {
            bytes,
            first_batch_bytes: 0,
        }
    }
}

/// What is ahead of a reader, in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Ahead {
    /// At least the size of all batches that the reader may see.
    pub(crate) total: u64,
    /// The rest of the current segment.
    pub(crate) in_segment: u64,
    /// The chunks that were requested for the reader.
    pub(crate) requested: u64,
    /// Those that it can read without waiting.
    pub(crate) arrived: u64,
    pub(crate) first_batch: u64,
}

impl Ahead {
    /// A read waits for at most one request of its own, whatever the client allows. It is larger once
    /// read-ahead runs, and then leaves half of the window in flight.
    pub(crate) fn expected(self, chunk_bytes: u64, request_bytes: u64) -> ExpectedRead {
        let own_download = self.in_segment.clamp(chunk_bytes, request_bytes);
        let bytes = own_download.max(self.requested / 2).max(self.arrived);
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        ExpectedRead {
            bytes: size(bytes.min(self.total).max(self.first_batch)),
            first_batch_bytes: size(self.first_batch),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_is_as_large_as_what_exists_and_can_arrive_soon() {
        let bytes = |ahead: Ahead| ahead.expected(256, 4096).bytes;
        let long = Ahead {
            total: 1_000_000,
            in_segment: 100_000,
            ..Ahead::default()
        };
        assert_eq!(bytes(long), 4096);
        assert_eq!(bytes(Ahead { total: 20, ..long }), 20);
        let in_segment = 700;
        assert_eq!(bytes(Ahead { in_segment, ..long }), 700);
        let requested = 20_000;
        assert_eq!(bytes(Ahead { requested, ..long }), 10_000);
        let arrived = 15_000;
        assert_eq!(bytes(Ahead { arrived, ..long }), 15_000);
        let first_batch = 9000;
        assert_eq!(
            bytes(Ahead {
                first_batch,
                ..long
            }),
            9000
        );
    }
}
