//! Converts the signed numbers of Kafka's settings and requests into durations and sizes.

use std::time::Duration;

/// Returns a duration of `ms` milliseconds, or zero if `ms` is negative.
pub fn millis_or_zero(ms: impl TryInto<u64>) -> Duration {
    Duration::from_millis(ms.try_into().unwrap_or(0))
}

/// Returns `n` as a size or a count, or zero if `n` is negative.
pub fn size_or_zero(n: impl TryInto<usize>) -> usize {
    n.try_into().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_negative_numbers_become_zero() {
        assert_eq!(millis_or_zero(1500), Duration::from_millis(1500));
        assert_eq!(millis_or_zero(-1), Duration::ZERO);
        assert_eq!(size_or_zero(7), 7);
        assert_eq!(size_or_zero(i32::MIN), 0);
    }
}
