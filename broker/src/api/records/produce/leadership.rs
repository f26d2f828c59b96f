//! Confirms with the controller that this broker leads, before a producer gets a sequence error.
//!
//! A deposed leader lacks the batches that its successor has acknowledged. To that broker, the
//! producer's next batch seems to skip sequence numbers. librdkafka treats the error as lost data
//! and stops for good, so a broker that cannot confirm its leadership returns a retriable error.
//!
//! One confirmation covers the whole request. It begins after the request has arrived, so it
//! reveals a leader that has acknowledged an earlier batch. Only a controller that was itself
//! deposed within the last second can miss that leader, because it trusts its lease.
//!
//! The append has already failed, so a crash or a repeated request changes nothing.

use std::time::{Duration, Instant};

use strandline_hosting::Partition;
use strandline_types::LeaderEpoch;

use crate::broker::Broker;

/// Limits the wait for the controller, which delays the later requests on the connection.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// After a failed check, the requests of the connection fail for this long without another one.
/// Otherwise each queued request would wait in turn.
const BACKOFF: Duration = Duration::from_secs(2);

/// The leadership check of one request.
#[derive(Debug)]
pub(super) struct LeadershipCheck<'c> {
    max_wait: Duration,
    has_newest_metadata: bool,
    next_check_at: &'c mut Option<Instant>,
}

impl<'c> LeadershipCheck<'c> {
    /// Creates the check for a request with this timeout. `next_check_at` belongs to the connection.
    pub(super) fn new(timeout_ms: i32, next_check_at: &'c mut Option<Instant>) -> Self {
        // Clients may send no timeout with acks=1, for which it has no meaning.
        let timeout = u64::try_from(timeout_ms).ok().filter(|ms| *ms > 0);
        Self {
            max_wait: timeout.map_or(MAX_WAIT, |ms| Duration::from_millis(ms).min(MAX_WAIT)),
            has_newest_metadata: false,
            next_check_at,
        }
    }

    /// Returns `true` if this broker has current metadata, and still leads the partition in `epoch`.
    pub(super) async fn confirms(
        &mut self,
        broker: &Broker,
        partition: &Partition,
        epoch: LeaderEpoch,
    ) -> bool {
        if !partition.is_replicated() {
            return true;
        }
        let clock = &broker.clock;
        if !self.has_newest_metadata && self.next_check_at.is_none_or(|at| at <= clock.instant()) {
            // Box this rare future, or every produce request would reserve space for it.
            let response = Box::pin(broker.controller.has_newest_metadata());
            let response = clock.timeout(self.max_wait, response).await;
            self.has_newest_metadata = response.unwrap_or(false);
            *self.next_check_at = (!self.has_newest_metadata).then(|| clock.after(BACKOFF));
        }
        self.has_newest_metadata && partition.check_epoch(epoch).is_ok()
    }
}
