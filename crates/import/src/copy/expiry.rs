//! Decides whether the copy's own retention would remove what the source has deleted. It does no I/O.
//! Rules: I-11.
//!
//! Nothing shows the age of deleted records. So a copy that reads old records asks ahead of time which
//! offsets are about to expire.

use std::ops::Range;

use strandline_types::Offset;

/// A record counts as expired in this last fraction of its retention.
const MARGIN_DIVISOR: i64 = 10;
const MIN_INTERVAL_MS: i64 = 1000;

/// The copy's retention, and the source's `retention.bytes`. `None` means no limit.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Limits {
    pub(super) ms: Option<i64>,
    pub(super) bytes: Option<i64>,
    pub(super) source_bytes: Option<i64>,
}

/// What one partition knows.
#[derive(Debug, Default)]
pub(super) struct Expiry {
    /// The highest timestamp that it has seen.
    pub(super) newest_ms: i64,
    /// The records below this offset count as expired.
    expired_end: Offset,
    asked_ms: i64,
    /// The bytes and the offsets that it has copied.
    copied: (u64, u64),
}

impl Limits {
    /// Returns the time before which records count as expired.
    pub(super) fn expired_before(self, now_ms: i64) -> Option<i64> {
        self.ms
            .map(|retention_ms| now_ms.saturating_sub(retention_ms - retention_ms / MARGIN_DIVISOR))
            .filter(|time| *time > 0)
    }
}

impl Expiry {
    pub(super) fn note_copied(&mut self, bytes: usize, offsets: i64, newest_ms: i64) {
        self.copied = (
            self.copied.0 + bytes as u64,
            self.copied.1 + offsets.unsigned_abs(),
        );
        self.newest_ms = self.newest_ms.max(newest_ms);
    }

    /// Returns `true` if a copy that lags should ask now.
    pub(super) fn take_turn(&mut self, limits: Limits, now_ms: i64) -> bool {
        let is_due = limits.ms.is_some_and(|retention_ms| {
            let interval_ms = (retention_ms / MARGIN_DIVISOR / 2).max(MIN_INTERVAL_MS);
            self.newest_ms < now_ms.saturating_sub(retention_ms / 2)
                && now_ms.abs_diff(self.asked_ms) >= interval_ms.unsigned_abs()
        });
        if is_due {
            self.asked_ms = now_ms;
        }
        is_due
    }

    /// `first_young` is the source's first offset from [`Limits::expired_before`] on, or -1. The start of
    /// `source` was read after it, and the end before.
    pub(super) fn note_answer(&mut self, first_young: Offset, source: Range<Offset>) {
        let end = if first_young < 0 {
            source.end
        } else {
            first_young
        };
        // Without an old record, the answer says nothing about earlier ones.
        if end > source.start {
            self.expired_end = self.expired_end.max(end);
        }
    }

    /// Returns `true` if it knows the age and the size of some of the copy's last records.
    pub(super) fn has_sample(&self) -> bool {
        self.copied.0 > 0
    }

    /// Returns `true` if the copy would not have kept the records before `source`, its own included.
    /// Without a sample, it must have none.
    pub(super) fn explains(&self, limits: Limits, source: &Range<Offset>, now_ms: i64) -> bool {
        let (bytes, offsets) = self.copied;
        let left = (source.end - source.start) as f64 * bytes as f64 / offsets as f64;
        // The size of records varies, so half of the limit is enough.
        let is_full = |own| {
            limits.source_bytes >= Some(own) && (!self.has_sample() || left * 2.0 >= own as f64)
        };
        let is_old = |before_ms| {
            source.start <= self.expired_end
                && (!self.has_sample() || (1..before_ms).contains(&self.newest_ms))
        };
        limits.expired_before(now_ms).is_some_and(is_old) || limits.bytes.is_some_and(is_full)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // I-11
    #[test]
    fn only_known_old_records_may_be_skipped() {
        let limits = Limits {
            ms: Some(1000),
            ..Limits::default()
        };
        let mut expiry = Expiry::default();
        assert_eq!(limits.expired_before(5000), Some(4100));
        expiry.note_answer(50, 50..90);
        assert!(!expiry.explains(limits, &(50..90), 5000));
        expiry.note_answer(50, 10..90);
        assert!(
            expiry.explains(limits, &(50..90), 5000) && !expiry.explains(limits, &(51..90), 5000)
        );
        assert!(!expiry.explains(Limits::default(), &(50..90), 5000));
        expiry.note_answer(-1, 50..90);
        assert!(expiry.explains(limits, &(90..95), 5000));
        expiry.note_copied(100, 10, 4099);
        assert!(
            expiry.explains(limits, &(90..95), 5000) && !expiry.explains(limits, &(90..95), 4999)
        );
    }

    // I-11
    #[test]
    fn a_size_limit_explains_a_deletion_only_if_the_source_is_still_full() {
        let limits = |bytes| Limits {
            ms: None,
            bytes: Some(bytes),
            source_bytes: Some(1000),
        };
        let mut expiry = Expiry::default();
        expiry.note_copied(100, 10, 1);
        assert!(expiry.explains(limits(1000), &(50..150), 5000));
        assert!(
            !expiry.explains(limits(1000), &(140..150), 5000)
                && !expiry.explains(limits(1001), &(50..150), 5000)
        );
    }
}
