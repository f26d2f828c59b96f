//! Retry policies for store requests: a timeout per attempt, and exponential back-off with jitter.
//!
//! **Retries**: only transient errors are retried, see [`crate::BucketErrorKind::is_retriable`].
//! **Cancellation**: dropping the future drops the request in flight, but a write may still take
//! effect.

use std::time::Duration;

use strandline_env::BackoffOptions;

use crate::error::BucketErrorKind;

/// Stores throttle in bursts of several seconds, so throttled requests get more attempts.
const EXTRA_THROTTLED_ATTEMPTS: u32 = 3;

/// How one class of request is retried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryPolicy {
    /// Total number of attempts, at least 1. Unless it is 1, a throttled request gets three more.
    pub attempts: u32,
    /// Timeout of one attempt.
    pub request_timeout: Duration,
    /// Mean delay before the first retry. It doubles with each further retry.
    pub first_backoff: Duration,
    /// Maximum mean delay.
    pub max_backoff: Duration,
}

impl RetryPolicy {
    /// Returns `true` if a failed attempt is followed by another. `attempt` counts from 1.
    pub(crate) fn may_retry(&self, kind: BucketErrorKind, attempt: u32) -> bool {
        let extra = match kind {
            BucketErrorKind::Throttled if self.attempts > 1 => EXTRA_THROTTLED_ATTEMPTS,
            _ => 0,
        };
        kind.is_retriable() && attempt < self.attempts.saturating_add(extra)
    }

    /// Returns the policy for a request that sends `bytes`. The timeout applies per 16 MiB.
    pub(crate) fn for_size(self, bytes: u64) -> Self {
        let factor = u32::try_from(bytes.div_ceil(16 << 20)).unwrap_or(u32::MAX);
        Self {
            request_timeout: self.request_timeout.saturating_mul(factor.max(1)),
            ..self
        }
    }

    /// Returns the delay after a failed attempt. `attempt` counts from 1. `jitter` is a random
    /// number from 0 to 1. It scales the delay to 50-150 % of the mean, so that brokers do not
    /// retry at the same time.
    pub(crate) fn backoff(&self, attempt: u32, jitter: f64) -> Duration {
        let options = BackoffOptions {
            base: self.first_backoff,
            max: self.max_backoff,
            jitter: 0.5,
        };
        options.jittered_delay(attempt, jitter)
    }
}

/// The policies of all classes of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryPolicies {
    /// GET and HEAD. These are retried sooner, because a reader is waiting.
    pub read: RetryPolicy,
    /// PUT of data objects. These are large and run in the background.
    pub write: RetryPolicy,
    /// Requests of a multipart upload. These get more attempts, because one failed request can
    /// waste hundreds of uploaded parts.
    pub part: RetryPolicy,
    /// Conditional PUT of small objects.
    pub conditional: RetryPolicy,
    /// LIST.
    pub list: RetryPolicy,
    /// DELETE.
    pub delete: RetryPolicy,
}

impl Default for RetryPolicies {
    fn default() -> Self {
        let base = RetryPolicy {
            attempts: 5,
            request_timeout: Duration::from_secs(10),
            first_backoff: Duration::from_millis(100),
            max_backoff: Duration::from_secs(3),
        };
        Self {
            read: RetryPolicy {
                first_backoff: Duration::from_millis(50),
                ..base
            },
            write: RetryPolicy {
                request_timeout: Duration::from_secs(30),
                ..base
            },
            part: RetryPolicy {
                attempts: 12,
                request_timeout: Duration::from_secs(30),
                ..base
            },
            conditional: base,
            list: RetryPolicy {
                request_timeout: Duration::from_secs(30),
                ..base
            },
            delete: RetryPolicy {
                request_timeout: Duration::from_secs(15),
                ..base
            },
        }
    }
}

impl RetryPolicies {
    /// Returns the default timeouts without retries, for tests.
    pub fn once() -> Self {
        Self::default().change_each(|policy| policy.attempts = 1)
    }

    /// Returns policies with very short delays, for tests.
    pub fn eager() -> Self {
        Self::default().change_each(|policy| {
            policy.first_backoff = Duration::from_micros(100);
            policy.max_backoff = Duration::from_millis(1);
        })
    }

    pub(crate) fn change_each(mut self, change: impl Fn(&mut RetryPolicy)) -> Self {
        let all = [
            &mut self.read,
            &mut self.write,
            &mut self.part,
            &mut self.conditional,
            &mut self.list,
            &mut self.delete,
        ];
        all.into_iter().for_each(change);
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_grows_with_the_size() {
        let seconds = |bytes| {
            RetryPolicies::default()
                .write
                .for_size(bytes)
                .request_timeout
                .as_secs()
        };
        assert_eq!([0, 16 << 20, 128 << 20].map(seconds), [30, 30, 240]);
    }

    #[test]
    fn waits_grow_and_stay_bounded() {
        let policy = RetryPolicies::default().write;
        for attempt in 1..100 {
            assert!(policy.backoff(attempt, 1.0) <= policy.max_backoff.mul_f64(1.5));
            assert!(policy.backoff(attempt, 0.0) >= policy.first_backoff.mul_f64(0.5));
        }
        assert!(policy.backoff(6, 0.0) > policy.backoff(1, 1.0));
    }
}
