//! Divides the bytes that a search may scan and return in one fetch. This module does no I/O. Rules: SE-4, F-4.
//!
//! Partitions take turns with reads of equal size. A read whose matches do not fit is wasted, so none starts
//! once half of the response's room is used.

use strandline_records::BATCH_HEAD_BYTES;
use strandline_search::Matches;
use strandline_types::size_or_zero;

/// The stored bytes that one fetch scans, unless a quota allows less.
pub(super) const MAX_SCANNED_BYTES: usize = 256 << 20;
/// The same after decompression and decoding.
const MAX_EXPANDED_BYTES: usize = 1 << 30;
const MIN_READ_BYTES: usize = 64 << 10;
const MAX_READ_BYTES: usize = 1 << 20;

/// What a fetch may still do.
#[derive(Debug)]
pub(super) struct ScanBudget {
    read_bytes: usize,
    max_scanned_bytes: usize,
    /// Includes the expected size of the reads in progress.
    scanned_bytes: usize,
    expanded_bytes: usize,
    response: Room,
}

/// The room for matches in a response, or in one of its partitions.
#[derive(Debug)]
pub(super) struct Room {
    max_bytes: usize,
    used_bytes: usize,
    /// The size of the partition's reads so far.
    read_bytes: usize,
}

impl ScanBudget {
    pub(super) fn new(
        max_scanned_bytes: usize,
        max_response_bytes: usize,
        partitions: usize,
    ) -> Self {
        let share = max_scanned_bytes / partitions.max(1);
        Self {
            read_bytes: share.clamp(MIN_READ_BYTES, MAX_READ_BYTES),
            // Even the smallest quota allows one read.
            max_scanned_bytes: max_scanned_bytes.max(1),
            scanned_bytes: 0,
            expanded_bytes: 0,
            response: Room::new(max_response_bytes, partitions),
        }
    }

    /// Reserves a read for a partition, and returns its size. Returns `None` if the fetch must end.
    pub(super) fn begin_read(&mut self, partition: &mut Room) -> Option<usize> {
        let is_open = self.scanned_bytes < self.max_scanned_bytes
            && self.may_expand()
            && self.response.invites_reads()
            && partition.invites_reads();
        // All records may match, so reads exceed the partition's room only after earlier ones have not filled it.
        let useful_bytes = partition.max_bytes.max(partition.read_bytes);
        let bytes = self.read_bytes.min(useful_bytes.max(MIN_READ_BYTES));
        is_open.then(|| {
            self.scanned_bytes += bytes;
            partition.read_bytes += bytes;
            bytes
        })
    }

    /// Replaces the reservation of a read with its size.
    pub(super) fn end_read(&mut self, reserved_bytes: usize, read_bytes: usize) {
        self.scanned_bytes = self.scanned_bytes + read_bytes - reserved_bytes;
    }

    pub(super) fn count_expanded(&mut self, bytes: usize) {
        self.expanded_bytes = self.expanded_bytes.saturating_add(bytes);
    }

    pub(super) fn may_expand(&self) -> bool {
        self.expanded_bytes < MAX_EXPANDED_BYTES
    }

    /// Returns the size of the matches so far.
    pub(super) fn response_bytes(&self) -> usize {
        self.response.used_bytes
    }

    /// Returns `true` if no further match fits.
    pub(super) fn is_full(&self) -> bool {
        self.response.used_bytes > 0 && self.response.left_bytes() == 0
    }

    /// Returns how many bytes of a partition's matches fit.
    pub(super) fn room_for(&self, partition: &Room) -> usize {
        self.response.left_bytes().min(partition.left_bytes())
    }

    /// Cuts the matches of a read to the room, and spends it. The response's first batch always fits.
    pub(super) fn admit(&mut self, matches: &mut Matches, partition: &mut Room) {
        let found_bytes = matches.size_in_bytes();
        matches.truncate(self.room_for(partition), self.response.used_bytes == 0);
        self.response.used_bytes += matches.size_in_bytes();
        partition.used_bytes += found_bytes;
    }

    /// Allows no further matches.
    pub(super) fn close(&mut self) {
        self.response.max_bytes = 0;
    }
}

impl Room {
    pub(super) fn of_partition(max_bytes: i32) -> Self {
        Self::new(size_or_zero(max_bytes), 1)
    }

    /// Each partition can end with an empty batch.
    fn new(max_bytes: usize, partitions: usize) -> Self {
        Self {
            max_bytes: max_bytes.saturating_sub(partitions * BATCH_HEAD_BYTES),
            used_bytes: 0,
            read_bytes: 0,
        }
    }

    fn left_bytes(&self) -> usize {
        self.max_bytes.saturating_sub(self.used_bytes)
    }

    fn invites_reads(&self) -> bool {
        self.used_bytes <= self.max_bytes / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reads(mut budget: ScanBudget) -> Vec<usize> {
        let mut room = Room::of_partition(i32::MAX);
        std::iter::from_fn(|| budget.begin_read(&mut room)).collect()
    }

    // SE-4
    #[test]
    fn each_partition_gets_a_read_within_the_budget() {
        assert_eq!(reads(ScanBudget::new(4 << 20, 100, 2)), [1 << 20; 4]);
        assert_eq!(reads(ScanBudget::new(4 << 20, 100, 32)), [128 << 10; 32]);
        assert_eq!(reads(ScanBudget::new(0, 0, 32)), [MIN_READ_BYTES]);
    }

    #[test]
    fn reads_outgrow_a_small_room_that_stays_empty() {
        let mut budget = ScanBudget::new(3 << 20, 100, 1);
        let mut room = Room::of_partition(1000);
        let sizes = std::iter::from_fn(|| Some(budget.begin_read(&mut room)? >> 10));
        assert_eq!(Vec::from_iter(sizes), [64, 64, 128, 256, 512, 1024, 1024]);
    }

    // SE-4
    #[test]
    fn decompression_ends_a_fetch_too() {
        let mut budget = ScanBudget::new(MAX_SCANNED_BYTES, 100, 1);
        budget.count_expanded(MAX_EXPANDED_BYTES);
        assert_eq!(reads(budget), [0; 0]);
    }
}
