//! Divides the size limit of a response among its partitions, in request order. This module does no
//! I/O. Rules: F-4, F-62, F-64.

use strandline_tiering::ExpectedRead;
use strandline_types::size_or_zero;

/// The room that is left in a response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    left_bytes: usize,
    /// No earlier partition has records, so the next one returns at least one batch (F-4).
    is_first: bool,
}

/// How much one partition may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Allowance {
    pub(super) max_bytes: usize,
    /// The read returns its first batch even if that exceeds `max_bytes`.
    pub(super) min_one: bool,
}

impl Budget {
    pub(super) fn new(max_bytes: usize) -> Self {
        Self {
            left_bytes: max_bytes,
            is_first: true,
        }
    }

    /// Returns the budget for reading some partitions again, or `None` if they cannot get records.
    /// The response has `used_bytes`, of which `earlier_bytes` precede all of these partitions.
    pub(super) fn unused(
        max_bytes: usize,
        used_bytes: usize,
        earlier_bytes: usize,
    ) -> Option<Self> {
        let budget = Self {
            left_bytes: max_bytes.saturating_sub(used_bytes),
            // F-4: "first" refers to request order, not to the order of the reads.
            is_first: earlier_bytes == 0,
        };
        (budget.left_bytes > 0 || budget.is_first).then_some(budget)
    }

    /// Returns how much the next partition may read.
    pub(super) fn allowance(&self, partition_max_bytes: i32) -> Allowance {
        Allowance {
            max_bytes: size_or_zero(partition_max_bytes).min(self.left_bytes),
            min_one: self.is_first,
        }
    }

    pub(super) fn spend(&mut self, bytes: usize) {
        self.left_bytes = self.left_bytes.saturating_sub(bytes);
        self.is_first &= bytes == 0;
    }

    /// Spends the expected size of a read that runs later, and limits the read to it. Returns `None` if
    /// there is no room for its first batch.
    pub(super) fn reserve(
        &mut self,
        partition_max_bytes: i32,
        expected: impl FnOnce() -> ExpectedRead,
    ) -> Option<Allowance> {
        let Allowance { max_bytes, min_one } = self.allowance(partition_max_bytes);
        if max_bytes == 0 && !min_one {
            return None;
        }
        let expected = expected();
        if expected.first_batch_bytes > max_bytes && !min_one {
            return None;
        }
        let max_bytes = max_bytes.min(expected.bytes);
        self.spend(max_bytes.max(expected.first_batch_bytes).max(1));
        Some(Allowance { max_bytes, min_one })
    }

    /// Spends `bytes` if they fit, and returns whether they do. The first records always fit.
    pub(super) fn try_spend(&mut self, bytes: usize) -> bool {
        let has_room = self.is_first || bytes <= self.left_bytes;
        if has_room {
            self.spend(bytes);
        }
        has_room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allowance(max_bytes: usize, min_one: bool) -> Allowance {
        Allowance { max_bytes, min_one }
    }

    fn large() -> ExpectedRead {
        ExpectedRead::of(1000)
    }

    // F-62
    #[test]
    fn reservations_count_sizes_instead_of_limits() {
        let mut budget = Budget::new(100);
        let reserved = std::iter::from_fn(|| budget.reserve(100, || ExpectedRead::of(10)));
        assert_eq!(reserved.count(), 10);
    }

    // F-4, F-64
    #[test]
    fn a_batch_that_is_known_not_to_fit_is_read_only_first() {
        let with_batch = |bytes| ExpectedRead {
            bytes,
            first_batch_bytes: bytes,
        };
        let mut budget = Budget::new(100);
        assert_eq!(
            budget.reserve(60, || with_batch(70)),
            Some(allowance(60, true))
        );
        assert_eq!(budget.reserve(60, || with_batch(31)), None);
        assert_eq!(
            budget.reserve(60, || with_batch(30)),
            Some(allowance(30, false))
        );
    }

    // F-4
    #[test]
    fn only_the_first_partition_with_records_may_exceed_the_limits() {
        let mut budget = Budget::new(100);
        budget.spend(0);
        assert_eq!(budget.allowance(60), allowance(60, true));
        assert_eq!(budget.allowance(-1), allowance(0, true));
        budget.spend(70);
        assert_eq!(budget.allowance(60), allowance(30, false));
    }

    // F-62
    #[test]
    fn reservations_share_the_limit_in_order() {
        let mut budget = Budget::new(100);
        assert_eq!(budget.reserve(60, large), Some(allowance(60, true)));
        assert_eq!(budget.reserve(60, large), Some(allowance(40, false)));
        assert_eq!(budget.reserve(60, large), None);
    }

    // F-4
    #[test]
    fn a_limit_of_zero_allows_one_reservation() {
        let mut budget = Budget::new(0);
        assert_eq!(budget.reserve(60, large), Some(allowance(0, true)));
        assert_eq!(budget.reserve(60, large), None);
    }

    // F-4, F-62
    #[test]
    fn a_full_response_has_room_only_before_its_first_records() {
        let next =
            |used, earlier| Budget::unused(100, used, earlier).map(|budget| budget.allowance(60));
        assert_eq!(next(70, 10), Some(allowance(30, false)));
        assert_eq!(next(100, 10), None);
        assert_eq!(next(150, 0), Some(allowance(0, true)));
    }

    // F-4
    #[test]
    fn records_over_the_limit_fit_only_if_they_are_first() {
        let fitting = |sizes: [usize; 4]| {
            let mut budget = Budget::new(100);
            sizes.map(|bytes| budget.try_spend(bytes))
        };
        assert_eq!(fitting([0, 150, 1, 0]), [true, true, false, true]);
        assert_eq!(fitting([70, 31, 30, 1]), [true, false, true, false]);
    }
}
