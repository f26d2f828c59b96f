//! Starts the downloads of the cold partitions that a response has no room for. Clients move the
//! partitions that got records to the end of their requests, so these come next. Rules: F-62.

use strandline_hosting::Reader;
use strandline_tiering::{BLOCK_BYTES, ColdConnection, ColdFetch, ExpectedRead};
use strandline_types::size_or_zero;

use crate::api::records::fetch::entry::{Entry, State};

/// Small responses follow each other much faster than the store answers, so they need many downloads.
const MIN_AHEAD_BYTES: usize = 16 << 20;

/// The bytes that may still be downloaded for later responses.
#[derive(Debug)]
pub(super) struct Lookahead {
    left_bytes: usize,
}

impl Lookahead {
    /// Allows one response, and two once the connection has consumed as much.
    pub(super) fn new(max_bytes: usize, connection: Option<&ColdConnection>) -> Self {
        let consumed = connection.map_or(0, ColdConnection::consumed_bytes);
        let consumed = usize::try_from(consumed).unwrap_or(usize::MAX);
        let bytes = consumed.clamp(max_bytes, max_bytes.saturating_mul(2));
        Self {
            left_bytes: bytes.max(MIN_AHEAD_BYTES),
        }
    }

    /// Returns how much of the next partition to download, or `None` if enough are downloading.
    pub(super) fn spend(
        &mut self,
        partition_max_bytes: i32,
        expected: impl FnOnce() -> ExpectedRead,
    ) -> Option<usize> {
        if self.left_bytes == 0 {
            return None;
        }
        let expected = expected();
        let bytes = expected.bytes.min(size_or_zero(partition_max_bytes));
        let bytes = bytes.max(expected.first_batch_bytes);
        // A download has whole blocks.
        let cost = bytes.max(BLOCK_BYTES as usize);
        self.left_bytes = self.left_bytes.saturating_sub(cost);
        Some(bytes)
    }
}

/// Starts the downloads in request order, for a response of at most `max_bytes`.
pub(super) fn start_downloads(
    entries: &[Entry<'_>],
    max_bytes: usize,
    connection: Option<&ColdConnection>,
) {
    let cold_partitions = entries.iter().filter(|entry| entry.is_remote()).count();
    let fetch = ColdFetch::new(connection, cold_partitions);
    let mut lookahead = Lookahead::new(max_bytes, connection);
    for entry in entries {
        if let State::RemoteSkipped(offset) = entry.state
            && let Ok(partition) = &entry.request.partition
            && let Some(visible) = entry.result.visible
        {
            let reader = Reader::of(partition);
            let expected = || reader.expect_remote(offset..visible.upper, connection);
            match lookahead.spend(entry.request.fetch.max_bytes, expected) {
                Some(bytes) => reader.start_download(offset, bytes, &fetch),
                None => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn partitions(max_bytes: usize, partition_max_bytes: usize, expected_bytes: usize) -> usize {
        let mut lookahead = Lookahead::new(max_bytes, None);
        let expected = || ExpectedRead::of(expected_bytes);
        std::iter::from_fn(|| lookahead.spend(partition_max_bytes as i32, expected)).count()
    }

    #[test]
    fn the_next_response_is_downloaded_and_many_small_ones() {
        assert_eq!(partitions(50 * MIB, MIB, 4 * MIB), 50);
        assert_eq!(partitions(50 * MIB, 50 * MIB, 2 * MIB), 25);
        assert_eq!(partitions(1024, 1024, 4 * MIB), 64);
    }
}
