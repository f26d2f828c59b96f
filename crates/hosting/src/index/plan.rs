//! Decides when the recent hashes become a run, and which history gets the next one. Rules: SE-21, SE-22, SE-24.

use std::ops::Range;

use strandline_tiering::Manifest;
use strandline_types::Offset;

/// A run is written for about this many bytes of batches.
pub(super) const RUN_BYTES: u64 = 64 << 20;
/// Below this, neither the retention nor a lack of memory justifies a run's requests.
pub(super) const MIN_RUN_BYTES: u64 = 1 << 20;
/// The longest time for which tiered records wait for a run.
const MAX_WAIT_MS: i64 = 86_400_000;

/// A segment, or a sealed list of segments.
#[derive(Debug, Clone)]
struct Extent {
    offsets: Range<Offset>,
    bytes: u64,
    /// The oldest timestamp, or the arrival if that is earlier.
    oldest_ms: i64,
}

/// Estimates the size and the age of tiered records, without a request.
#[derive(Debug)]
pub(super) struct Extents(Vec<Extent>);

/// The tiered records after the newest run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Waiting {
    pub(super) bytes: u64,
    pub(super) age_ms: i64,
    /// The time since this leader's last run, if it has written one.
    pub(super) since_run_ms: Option<i64>,
    /// Whether the recent hashes have reached a limit of a run, or their share of the memory.
    pub(super) is_full: bool,
}

/// The memory of the recent hashes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Memory {
    pub(super) limit_bytes: u64,
    pub(super) used_bytes: u64,
    /// The partitions that share it.
    pub(super) partitions: usize,
}

impl Waiting {
    pub(super) fn is_due(self) -> bool {
        // A producer of old timestamps would otherwise cause a run with each upload.
        let is_old =
            self.age_ms >= MAX_WAIT_MS && self.since_run_ms.is_none_or(|ms| ms >= MAX_WAIT_MS);
        is_old || self.bytes >= RUN_BYTES || self.is_full && self.bytes >= MIN_RUN_BYTES
    }
}

impl Memory {
    /// Returns how much more a partition may take that has `own_bytes`. Any partition may use one half
    /// of the memory. The other half is divided equally, so that a busy partition cannot take it all.
    pub(super) fn room_bytes(self, own_bytes: u64) -> u64 {
        let half_bytes = self.limit_bytes / 2;
        let share_bytes = half_bytes / self.partitions.max(1) as u64;
        let common_bytes = half_bytes.saturating_sub(self.used_bytes);
        common_bytes.max(share_bytes.saturating_sub(own_bytes))
    }
}

impl Extents {
    /// Takes the parts of the manifest that overlap `offsets`, and cuts them to these.
    pub(super) fn of(manifest: &Manifest, offsets: &Range<Offset>) -> Self {
        let lists = manifest.sealed.iter().map(|list| Extent {
            offsets: list.base_offset..list.last_offset + 1,
            bytes: list.log_bytes,
            oldest_ms: list.min_timestamp,
        });
        let segments = manifest.inline.iter().map(|segment| Extent {
            offsets: segment.base_offset..segment.last_offset + 1,
            bytes: segment.log_bytes,
            oldest_ms: match segment.min_timestamp {
                ..0 => segment.created_ms,
                timestamp_ms => timestamp_ms.min(segment.created_ms),
            },
        });
        let all = lists.chain(segments);
        Self(all.filter_map(|extent| extent.within(offsets)).collect())
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|extent| extent.bytes).sum()
    }

    pub(super) fn oldest_ms(&self) -> Option<i64> {
        self.0.iter().map(|extent| extent.oldest_ms).min()
    }

    /// Returns where the newest [`RUN_BYTES`] start, or `None` if one run should have all the records.
    /// It prefers the start of a segment, because a download from there wastes nothing.
    pub(super) fn start_of_newest_run(&self) -> Option<Offset> {
        let slack_bytes = RUN_BYTES / 2;
        if self.bytes() <= RUN_BYTES + slack_bytes {
            return None;
        }
        let mut wanted_bytes = RUN_BYTES;
        for Extent { offsets, bytes, .. } in self.0.iter().rev() {
            if *bytes > wanted_bytes + slack_bytes {
                let share = wanted_bytes as f64 / *bytes as f64;
                let count = ((offsets.end - offsets.start) as f64 * share) as i64;
                return Some(offsets.end - count.max(1));
            } else if *bytes >= wanted_bytes {
                return Some(offsets.start);
            }
            wanted_bytes -= bytes;
        }
        None
    }
}

impl Extent {
    fn within(self, range: &Range<Offset>) -> Option<Self> {
        let offsets = range.start.max(self.offsets.start)..range.end.min(self.offsets.end);
        if offsets.is_empty() {
            return None;
        }
        let share =
            (offsets.end - offsets.start) as f64 / (self.offsets.end - self.offsets.start) as f64;
        Some(Self {
            offsets,
            bytes: (self.bytes as f64 * share) as u64,
            oldest_ms: self.oldest_ms,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Each segment has 1000 offsets.
    fn segments(sizes_mib: &[u64]) -> Extents {
        let extents = (0..).zip(sizes_mib).map(|(number, mib)| Extent {
            offsets: number * 1000..(number + 1) * 1000,
            bytes: mib * MIB,
            oldest_ms: 0,
        });
        Extents(extents.collect())
    }

    // SE-21
    #[test]
    fn a_quiet_partition_waits_for_64_mib_or_a_day() {
        let quiet = Waiting {
            bytes: 63 * MIB,
            age_ms: MAX_WAIT_MS - 1,
            since_run_ms: None,
            is_full: false,
        };
        assert!(!quiet.is_due());
        assert!(
            Waiting {
                bytes: 64 * MIB,
                ..quiet
            }
            .is_due()
        );
        let old = Waiting {
            age_ms: MAX_WAIT_MS,
            bytes: 1,
            ..quiet
        };
        assert!(old.is_due());
        assert!(
            !Waiting {
                since_run_ms: Some(1000),
                ..old
            }
            .is_due()
        );
        assert!(
            Waiting {
                since_run_ms: Some(MAX_WAIT_MS),
                ..old
            }
            .is_due()
        );
        assert!(
            Waiting {
                is_full: true,
                ..quiet
            }
            .is_due()
        );
        assert!(
            !Waiting {
                is_full: true,
                bytes: 1000,
                ..quiet
            }
            .is_due()
        );
    }

    // SE-22
    #[test]
    fn history_is_taken_from_its_end_in_whole_segments_unless_they_are_large() {
        assert_eq!(segments(&[30, 30, 30]).start_of_newest_run(), None);
        assert_eq!(segments(&[30; 10]).start_of_newest_run(), Some(7000));
        assert_eq!(segments(&[1024, 32]).start_of_newest_run(), Some(969));
    }

    // SE-24
    #[test]
    fn a_busy_partition_leaves_the_others_their_share_of_the_memory() {
        let mut memory = Memory {
            limit_bytes: 800,
            used_bytes: 0,
            partitions: 4,
        };
        for expected_bytes in [400, 100, 100, 100] {
            assert_eq!(memory.room_bytes(0), expected_bytes);
            memory.used_bytes += expected_bytes;
            assert_eq!(memory.room_bytes(expected_bytes), 0);
        }
        assert!(memory.used_bytes <= memory.limit_bytes);
    }
}
