//! Decides whether `remote.copy.lag.ms` and `remote.copy.lag.bytes` delay the upload of a sealed
//! segment (KIP-1241).

use strandline_types::Offset;

use crate::partition::Partition;

/// One of the two checks, in ms or in bytes.
#[derive(Debug, Clone, Copy)]
struct Lag {
    /// The setting. -1 stands for the local retention.
    configured: i64,
    /// -1 means no limit.
    local_retention: i64,
    actual: i64,
}

impl Lag {
    /// Returns `None` if the check does not apply. A delay never outlasts the local retention.
    fn is_reached(self) -> Option<bool> {
        let limits = [self.configured, self.local_retention].into_iter();
        let limit = limits.filter(|limit| *limit >= 0).min()?;
        Some(limit == 0 || self.actual >= limit)
    }
}

/// An upload waits if a check applies and none is reached.
fn must_wait(lags: [Lag; 2]) -> bool {
    lags.into_iter().filter_map(Lag::is_reached).max() == Some(false)
}

impl Partition {
    /// Returns `true` if the segment that holds `from` is sealed and may be uploaded now.
    pub(super) fn is_sealed_and_due(&self, from: Offset, now_ms: i64) -> bool {
        self.log.active_base_offset() > from && !self.is_delayed(from, now_ms)
    }

    fn is_delayed(&self, from: Offset, now_ms: i64) -> bool {
        let config = self.config();
        // Uploads are the only way to free a full disk.
        if config.remote_copy_lag_ms == 0 || self.log.is_disk_full() {
            return false;
        }
        let waiting = self.log.suffix_from(from);
        let age = Lag {
            configured: config.remote_copy_lag_ms,
            local_retention: config.local_retention_ms,
            actual: now_ms.saturating_sub(waiting.first_largest_timestamp),
        };
        let newer_bytes = Lag {
            configured: config.remote_copy_lag_bytes,
            local_retention: config.local_retention_bytes,
            actual: i64::try_from(waiting.bytes - waiting.first_bytes).unwrap_or(i64::MAX),
        };
        must_wait([age, newer_bytes])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_check_ends_the_delay() {
        let waits = |lags: [(i64, i64, i64); 2]| {
            must_wait(lags.map(|(configured, local_retention, actual)| Lag {
                configured,
                local_retention,
                actual,
            }))
        };
        let unlimited = (-1, -1, 0);
        assert!(waits([(10, -1, 9), unlimited]) && !waits([(10, -1, 10), unlimited]));
        assert!(waits([(-1, 10, 9), (5, -1, 4)]) && !waits([(-1, 10, 9), (5, -1, 5)]));
        assert!(!waits([(10, 3, 3), unlimited]) && !waits([(10, -1, 0), (0, -1, 0)]));
        assert!(!waits([unlimited, unlimited]));
    }
}
