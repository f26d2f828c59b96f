//! Decides when sealed segments are due for their upload, and which of them share an object. Rules: S-1, S-8.
//!
//! Requests cost the same for any size. Small segments therefore wait for further records, as long as
//! one active segment with their records would. An upload then joins them. If only `segment.ms` asks for
//! an earlier upload, that needs a grant; see `budget.rs`.

use strandline_types::Offset;

use crate::tiering::budget::OBJECT_BYTES;
use crate::tiering::state::{Settings, Untiered};
use crate::tiering::step::Upload;

/// 32 MiB-hours. At list prices, three disks have then cost about as much as an upload's requests.
pub(super) const ROLL_BYTE_MS: u64 = (32 << 20) * 3_600_000;
/// An upload keeps a file open for each of its segments.
const MAX_JOINED: usize = 64;
/// An upload starts a little after its delay has ended.
const SCAN_SLACK_MS: i64 = 60_000;
/// An upload delay up to this is shorter than the time between two grants.
const PROMPT_DELAY_MS: i64 = 15_000;

/// A local segment with records that an upload may take.
#[derive(Debug, Clone, Copy, Default)]
pub struct Segment {
    /// Offset after the segment.
    pub next_offset: Offset,
    /// Size of its batches.
    pub bytes: u64,
    /// Whether it is not the active segment.
    pub is_sealed: bool,
    /// Whether a record has a timestamp. Otherwise the next two fields are times of appends.
    pub has_timestamps: bool,
    /// The smallest known timestamp of its records.
    pub oldest_timestamp: i64,
    /// The timestamp from which retention measures its age.
    pub largest_timestamp: i64,
}

/// The segments of one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Joined {
    /// Offset after the last segment. It can be above the upload's limit.
    pub end: Offset,
    /// The most time that a joined object may cover, if a merge is to add another span to it. The
    /// bound on erasure allows one upload delay.
    pub max_mergeable_span_ms: i64,
}

/// Returns `true` if the first un-tiered segment is sealed, and waits for nothing.
pub fn is_segment_due(
    settings: &Settings,
    untiered: &Untiered,
    is_disk_full: bool,
    now_ms: i64,
) -> bool {
    // Uploads are the only way to free a full disk.
    untiered.is_sealed
        && (is_disk_full
            || is_past_copy_lag(settings, untiered, now_ms)
                && (!has_time(settings, untiered, now_ms)
                    || gains_by_upload(settings, untiered, now_ms)
                        && !is_rolled_by_age(settings, untiered, now_ms)))
}

/// Returns `true` if `segment.ms` asks for an upload.
pub(super) fn is_asked_by_age(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    (untiered.is_sealed || untiered.is_roll_deferred)
        && gains_by_upload(settings, untiered, now_ms)
        && is_rolled_by_age(settings, untiered, now_ms)
        && is_past_copy_lag(settings, untiered, now_ms)
        && !(1..=PROMPT_DELAY_MS).contains(&settings.max_delay_ms)
}

/// Compaction sees only uploaded records, and an object expires only as a whole. Without an upload
/// delay, nothing else ends a quiet partition's wait.
fn gains_by_upload(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    settings.is_compacted
        || untiered.span_ms > settings.span_ms
        || settings.max_delay_ms <= 0
        || is_past_retention(settings, untiered, now_ms)
}

/// Returns `true` if the records are old enough for `segment.ms` to have rolled their segment.
fn is_rolled_by_age(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    untiered.first_append_ms.is_some_and(|since_ms| {
        untiered.span_ms.max(now_ms.saturating_sub(since_ms)) > settings.segment_ms
    })
}

/// Returns `false` if `remote.copy.lag.ms` and `remote.copy.lag.bytes` delay the first segment
/// (KIP-1241). Either limit ends the delay.
pub(super) fn is_past_copy_lag(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    // A delay never outlasts the local retention.
    let is_reached = |lag: i64, local_retention: i64, actual: i64| {
        let limit = [lag, local_retention]
            .into_iter()
            .filter(|limit| *limit >= 0)
            .min()?;
        Some(limit == 0 || actual >= limit)
    };
    let age_ms = now_ms.saturating_sub(untiered.largest_timestamp);
    let bytes = i64::try_from(untiered.newer_bytes).unwrap_or(i64::MAX);
    let by_age = is_reached(
        settings.remote_copy_lag_ms,
        settings.local_retention_ms,
        age_ms,
    );
    let by_size = is_reached(
        settings.remote_copy_lag_bytes,
        settings.local_retention_bytes,
        bytes,
    );
    by_age.max(by_size) != Some(false)
}

/// Returns `true` if the next object has room for more records, and neither a disk nor the retention needs it yet.
fn has_time(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    let Some(first_append_ms) = untiered.first_append_ms else {
        return false;
    };
    let waited_ms = now_ms.saturating_sub(first_append_ms).max(0);
    let bytes = untiered.first_bytes.saturating_add(untiered.newer_bytes);
    let has_room = bytes < OBJECT_BYTES
        && bytes <= settings.segment_bytes
        && untiered.segments <= MAX_JOINED
        && untiered.span_ms <= settings.longest_span_ms();
    let is_costly =
        settings.is_cheap && bytes.saturating_mul(waited_ms.unsigned_abs()) >= ROLL_BYTE_MS;
    // An active segment also stays until the next check of the retention.
    let must_leave_disk = waited_ms >= settings.retention_check_interval_ms
        && is_past_retention(settings, untiered, now_ms);
    has_room && !is_costly && !must_leave_disk
}

/// Returns `true` if only the missing upload keeps the first segment on the disk.
fn is_past_retention(settings: &Settings, untiered: &Untiered, now_ms: i64) -> bool {
    let first_append_ms = untiered.first_append_ms.unwrap_or(now_ms);
    let waited_ms = now_ms.saturating_sub(first_append_ms).max(0);
    let bytes = untiered.first_bytes.saturating_add(untiered.newer_bytes);
    // Old timestamps count only from the next check of the retention.
    let age_ms = match waited_ms >= settings.retention_check_interval_ms {
        true => waited_ms.max(now_ms.saturating_sub(untiered.largest_timestamp)),
        false => waited_ms,
    };
    let is_past = |retention_ms: i64| (0..=age_ms).contains(&retention_ms);
    settings.is_deleting && is_past(settings.retention_ms)
        || is_past(settings.local_retention_ms) && bytes >= settings.min_expired_bytes
        || u64::try_from(settings.local_retention_bytes)
            .is_ok_and(|limit| untiered.newer_bytes >= limit)
}

/// Chooses the segments of an upload's object. `segments` starts with the one that has its first offset.
pub fn join(
    settings: &Settings,
    upload: &Upload,
    segments: &[Segment],
    now_ms: i64,
) -> Option<Joined> {
    let (first, later) = segments.split_first()?;
    let mut all = *first;
    let mut newer_bytes: u64 = later.iter().map(|segment| segment.bytes).sum();
    for next in later.iter().take(MAX_JOINED - 1) {
        newer_bytes -= next.bytes;
        let untiered = Untiered {
            largest_timestamp: next.largest_timestamp,
            newer_bytes,
            ..Untiered::default()
        };
        let is_due = upload.is_late
            || next.is_sealed
                && next.next_offset <= upload.limit
                && is_past_copy_lag(settings, &untiered, now_ms);
        let longer = Segment {
            bytes: all.bytes + next.bytes,
            oldest_timestamp: all.oldest_timestamp.min(next.oldest_timestamp),
            largest_timestamp: all.largest_timestamp.max(next.largest_timestamp),
            ..*next
        };
        // Retention measures the age of records without timestamps from their upload.
        let fits = all.has_timestamps == next.has_timestamps
            && all.bytes < OBJECT_BYTES
            && longer.bytes <= settings.segment_bytes
            && longer.span_ms() <= settings.longest_span_ms();
        if !is_due || !fits || all.next_offset >= upload.limit {
            break;
        }
        all = longer;
    }
    Some(Joined {
        end: all.next_offset,
        max_mergeable_span_ms: settings.max_delay_ms.saturating_add(SCAN_SLACK_MS),
    })
}

impl Segment {
    fn span_ms(&self) -> i64 {
        self.largest_timestamp.saturating_sub(self.oldest_timestamp)
    }
}

#[cfg(test)]
mod tests;
