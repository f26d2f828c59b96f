//! Encodes a request, and has a broker execute it.
//!
//! **Retries**: a request is repeated here only if it has not run. Reads use [`Retry`].

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use strandline_env::Clock;
use strandline_types::BrokerId;
use strandline_wire::{Request, StrBytes, decode_response, encode_request};

use crate::backend::{CallFailure, Caller, Node};
use crate::error::{ApiError, ErrorKind, Result, unavailable};

/// The client id of the console's requests, for quotas and metrics.
pub const CLIENT_ID: &str = "strandline-console";
/// How long a change may wait for the controller.
pub(crate) const TIMEOUT_MS: i32 = 10_000;
/// A request waits out a shorter pause of its quota.
pub(crate) const MAX_PAUSE: Duration = Duration::from_secs(1);
/// This outlasts the failover of a broker that has vanished.
const RETRY_TIME: Duration = Duration::from_secs(20);
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) node: Node,
    pub(crate) caller: Caller,
}

impl Client {
    pub(crate) async fn send<R: Request>(
        &self,
        broker: BrokerId,
        version: i16,
        request: &R,
    ) -> Result<R::Response> {
        let frame = encode_request(version, 0, CLIENT_ID, request)
            .map_err(|it| ErrorKind::Invalid.with(it.to_string()))?;
        decode_response::<R>(version, self.execute(broker, frame.slice(4..)).await?)
            .map_err(unavailable)
    }

    fn execute(&self, broker: BrokerId, frame: Bytes) -> BoxFuture<'_, Result<Bytes>> {
        Box::pin(async move {
            let mut paused = Duration::ZERO;
            loop {
                match self
                    .node
                    .backend
                    .execute(broker, &self.caller, frame.clone())
                    .await
                {
                    Err(CallFailure::Throttled(ms))
                        if paused + Duration::from_millis(ms) <= MAX_PAUSE =>
                    {
                        paused += Duration::from_millis(ms + 1);
                        self.node
                            .host
                            .clock
                            .sleep(Duration::from_millis(ms + 1))
                            .await;
                    }
                    result => return Ok(result?),
                }
            }
        })
    }
}

/// The time since the first of consecutive failures.
#[derive(Default)]
pub(crate) struct Retry(Option<Instant>);

impl Retry {
    /// Waits before the next attempt, or returns the error if there should be none.
    pub(crate) async fn after(&mut self, error: ApiError, clock: &Clock) -> Result<()> {
        let since = *self.0.get_or_insert(clock.instant());
        if !error.is_retriable() || clock.since(since) > RETRY_TIME {
            return Err(error);
        }
        clock.sleep(BACKOFF).await;
        Ok(())
    }
}

pub(crate) fn string(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Returns the result of a request with one subject.
pub(crate) fn only<T>(results: Vec<T>) -> Result<T> {
    results
        .into_iter()
        .next()
        .ok_or_else(|| unavailable("the broker's response is incomplete"))
}
