//! Confirms with the controller that this broker leads, before a producer gets a sequence error.
//!
//! A deposed leader lacks the batches that its successor has acknowledged. To that broker, the
//! producer's next batch seems to skip sequence numbers. librdkafka treats the error as lost data
//! and stops for good, so a broker that cannot confirm its leadership returns a retriable error.
//!
//! One confirmation covers the whole request. It begins after the request has arrived, so it
//! reveals every leader that has acknowledged an earlier batch. The append has already failed, so
//! a crash or a repeated request changes nothing.

use std::time::Duration;

use strandline_hosting::Partition;
use strandline_types::LeaderEpoch;

use crate::broker::Broker;

/// Limits the wait for the controller, which delays the later requests on the connection.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// The leadership check of one request. It contacts the controller at most once.
#[derive(Debug)]
pub(super) struct LeadershipCheck {
    max_wait: Duration,
    has_newest_metadata: Option<bool>,
}

impl LeadershipCheck {
    /// Creates the check for a request with this timeout.
    pub(super) fn new(timeout_ms: i32) -> Self {
        // Clients may send no timeout with acks=1, for which it has no meaning.
        let timeout = u64::try_from(timeout_ms).ok().filter(|ms| *ms > 0);
        Self {
            max_wait: timeout.map_or(MAX_WAIT, |ms| Duration::from_millis(ms).min(MAX_WAIT)),
            has_newest_metadata: None,
        }
    }

    /// Returns `true` if this broker is certain to lead the partition in `epoch`.
    pub(super) async fn confirms(
        &mut self,
        broker: &Broker,
        partition: &Partition,
        epoch: LeaderEpoch,
    ) -> bool {
        if !partition.is_replicated() {
            return true;
        }
        if self.has_newest_metadata.is_none() {
            // Box this rare future, or every produce request would reserve space for it.
            let response = Box::pin(broker.controller.has_newest_metadata());
            let response = broker.clock.timeout(self.max_wait, response).await;
            self.has_newest_metadata = Some(response.unwrap_or(false));
        }
        self.has_newest_metadata == Some(true) && partition.check_epoch(epoch).is_ok()
    }
}
