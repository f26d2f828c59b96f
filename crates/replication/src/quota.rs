//! Limits the bytes per second that replicas copy while they catch up. Rules: R-19.

/// A rate limiter for replication. A rate change takes effect immediately.
#[derive(Debug, Default)]
pub struct CopyQuota {
    /// The amount copied in excess of the rate. A negative value is credit earned while idle. The
    /// unit is 1/1000 byte, so that the allowance for one ms is never rounded down to zero.
    ahead: i64,
    updated_ms: i64,
}

/// Maximum idle time that earns credit, in ms. The credit lets a caller that wakes up late still
/// reach the configured rate.
const CREDIT_MS: i64 = 100;

impl CopyQuota {
    /// Returns `true` if more bytes may be copied now. `rate` is in bytes per second.
    pub fn has_room(&mut self, rate: i64, now_ms: i64) -> bool {
        let elapsed_ms = (now_ms - self.updated_ms).max(0);
        self.updated_ms += elapsed_ms;
        let ahead = self.ahead.saturating_sub(elapsed_ms.saturating_mul(rate));
        self.ahead = ahead.max(-rate.saturating_mul(CREDIT_MS));
        self.ahead <= 0
    }

    /// Counts bytes that were copied.
    pub fn spend(&mut self, bytes: usize) {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        self.ahead = self.ahead.saturating_add(bytes.saturating_mul(1000));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throughput_matches_the_rate_and_rate_changes_apply_immediately() {
        let (mut quota, mut copied) = (CopyQuota::default(), 0);
        for now_ms in (0..10_000).step_by(30) {
            while quota.has_room(50_000, now_ms) {
                quota.spend(1000);
                copied += 1000;
            }
        }
        assert_eq!(copied, 500_000);
        quota.spend(1 << 30);
        assert!(!quota.has_room(50_000, 20_000));
        assert!(quota.has_room(i64::MAX, 20_001));
    }
}
