//! Checks the keys, timestamps and offsets of a producer's records (P-28…P-30, P-34, P-35).

use strandline_types::{NO_TIMESTAMP, TimestampType};

use super::reject::{RejectKind, RejectedBatch};
use crate::batch::BatchHeader;
use crate::validate::options::ValidateOptions;
use crate::walk::RecordHead;

/// Maximum number of record errors in a response. Without a limit, a small compressed batch with
/// many invalid records could cause a huge response.
const MAX_RECORD_ERRORS: usize = 1000;

/// Collects the results of checking a batch's records: their errors, their range of timestamps, and
/// whether their offsets are consecutive.
pub(super) struct Findings {
    allowed: Option<AllowedTimes>,
    compacted: bool,
    min_timestamp: i64,
    max_timestamp: i64,
    is_consecutive: bool,
    invalid_count: u64,
    has_invalid_timestamp: bool,
    errors: Vec<(i32, String)>,
    /// The header's record count, used in the error message.
    record_count: i32,
}

/// The inclusive range of valid timestamps, in ms (P-30).
#[derive(Clone, Copy)]
struct AllowedTimes {
    earliest: i64,
    latest: i64,
}

impl AllowedTimes {
    /// Returns the range around `now_ms`, or `None` if the broker sets the timestamps.
    fn of(options: &ValidateOptions, now_ms: i64) -> Option<Self> {
        match options.timestamp_type {
            TimestampType::LogAppendTime => None,
            TimestampType::CreateTime => Some(Self {
                earliest: now_ms.saturating_sub(options.before_max_ms),
                latest: now_ms.saturating_add(options.after_max_ms),
            }),
        }
    }

    #[inline]
    fn contains(self, timestamp: i64) -> bool {
        timestamp == NO_TIMESTAMP || (self.earliest..=self.latest).contains(&timestamp)
    }

    fn message(self, timestamp: i64) -> String {
        let Self { earliest, latest } = self;
        format!("timestamp {timestamp} is out of range; it must be within [{earliest}, {latest}]")
    }
}

/// Checks only the header's maximum timestamp (P-30). A record that is too old is detected only if
/// the newest record is also too old.
pub(super) fn check_header_time(
    header: &BatchHeader,
    options: &ValidateOptions,
    now_ms: i64,
) -> Result<(), RejectedBatch> {
    match AllowedTimes::of(options, now_ms) {
        Some(allowed) if !allowed.contains(header.max_timestamp) => Err(RejectedBatch::new(
            RejectKind::InvalidTimestamp,
            allowed.message(header.max_timestamp),
        )),
        _ => Ok(()),
    }
}

impl Findings {
    pub(super) fn new(header: &BatchHeader, options: &ValidateOptions, now_ms: i64) -> Self {
        Self {
            allowed: AllowedTimes::of(options, now_ms),
            compacted: options.compacted,
            min_timestamp: i64::MAX,
            max_timestamp: NO_TIMESTAMP,
            is_consecutive: true,
            invalid_count: 0,
            has_invalid_timestamp: false,
            errors: Vec::new(),
            record_count: header.record_count,
        }
    }

    #[inline]
    pub(super) fn check_record(&mut self, head: &RecordHead) {
        self.min_timestamp = self.min_timestamp.min(head.timestamp);
        self.max_timestamp = self.max_timestamp.max(head.timestamp);
        self.is_consecutive &= head.offset_delta == head.index;
        if self.compacted && head.key_size.is_none() {
            self.add_missing_key_error(head.index); // P-29
        } else if let Some(allowed) = self.allowed
            && !allowed.contains(head.timestamp)
        {
            self.add_timestamp_error(allowed, head); // P-30
        }
    }

    #[cold]
    fn add_missing_key_error(&mut self, index: i32) {
        self.add_error(index, || {
            "a record of a compacted topic needs a key".to_owned()
        });
    }

    #[cold]
    fn add_timestamp_error(&mut self, allowed: AllowedTimes, head: &RecordHead) {
        self.has_invalid_timestamp = true;
        self.add_error(head.index, || allowed.message(head.timestamp));
    }

    fn add_error(&mut self, index: i32, message: impl FnOnce() -> String) {
        self.invalid_count += 1;
        if self.errors.len() < MAX_RECORD_ERRORS {
            self.errors.push((index, message()));
        }
    }

    pub(super) fn min_timestamp(&self) -> i64 {
        self.min_timestamp
    }

    /// Rejects the batch if any record is invalid. A timestamp error takes precedence over other
    /// errors (P-34).
    pub(super) fn reject_if_invalid(&mut self) -> Result<(), RejectedBatch> {
        if self.invalid_count == 0 {
            return Ok(());
        }
        let kind = if self.has_invalid_timestamp {
            RejectKind::InvalidTimestamp
        } else {
            RejectKind::InvalidRecord
        };
        let message = format!(
            "{} of {} records are invalid",
            self.invalid_count, self.record_count
        );
        Err(RejectedBatch {
            kind,
            message,
            records: std::mem::take(&mut self.errors),
        })
    }

    /// The greatest timestamp of the records in ms, -1 if none has one.
    pub(super) fn max_timestamp(&self) -> i64 {
        self.max_timestamp
    }

    /// Returns true if the offset deltas are 0, 1, 2, … (P-28).
    pub(super) fn offsets_are_consecutive(&self) -> bool {
        self.is_consecutive
    }
}
