//! Limits the average rate of uploads or conversions by delaying the next one.

/// Tracks how many of the written bytes the rate limit has allowed so far.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    allowed_bytes: u64,
    checked_ms: i64,
}

impl Pace {
    /// Returns `true` if another upload may start. `written_bytes` is the total since startup.
    pub(crate) fn allows(&mut self, written_bytes: u64, bytes_per_s: u64, now_ms: i64) -> bool {
        let elapsed_ms = now_ms.abs_diff(std::mem::replace(&mut self.checked_ms, now_ms));
        let earned = bytes_per_s.saturating_mul(elapsed_ms) / 1000;
        // An idle broker saves the allowance of at most one second.
        let most = written_bytes.saturating_add(bytes_per_s);
        self.allowed_bytes = self.allowed_bytes.saturating_add(earned).min(most);
        self.allowed_bytes >= written_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn k11_backlog_is_uploaded_at_the_configured_rate() {
        let (mut pace, mut written) = (Pace::default(), 0);
        for second in 1000..1100 {
            while pace.allows(written, 50, second * 1000) {
                written += 200;
            }
        }
        assert_eq!(written, 100 * 50 + 200);
    }
}
