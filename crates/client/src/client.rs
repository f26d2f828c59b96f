//! What every client provides, and the backoff between its retries.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use strandline_env::Clock;
use strandline_wire::{Request, StrBytes};

use crate::error::{Error, Result};

const BACKOFF_STEP: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_millis(500);

/// Sends requests to the brokers of one cluster.
pub trait Client: Sync {
    /// How long consecutive failures are retried.
    const RETRY_TIME: Duration;

    /// Returns the clock for timeouts and pauses.
    fn clock(&self) -> &Clock;

    /// Sends a request once.
    fn call<'a, R: Message>(
        &'a self,
        to: To<'a>,
        request: &'a R,
        terms: Terms,
    ) -> BoxFuture<'a, Result<R::Response>>;

    /// Returns the leader of each partition, or -1. The topic must exist, and has a partition.
    fn leaders<'a>(&'a self, topic: &'a str) -> BoxFuture<'a, Result<Arc<[i32]>>>;

    /// Prepares for a retry. `retries` counts from 1.
    fn before_retry(&self, _retries: u32, _error: &Error) {}

    /// Sends a request once, on the default terms.
    fn send<'a, R: Message>(
        &'a self,
        to: To<'a>,
        request: &'a R,
    ) -> BoxFuture<'a, Result<R::Response>> {
        self.call(to, request, Terms::default())
    }
}

/// A request that any thread can send.
pub trait Message: Request<Response: Send> + Sync {}

impl<R: Request<Response: Send> + Sync> Message for R {}

/// The receiver of a request.
#[derive(Debug, Clone, Copy)]
pub enum To<'a> {
    /// A broker that responds.
    Any,
    /// The broker with this id, usually a leader.
    Broker(i32),
    /// The controller, or a broker that forwards to it.
    Controller,
    /// The coordinator of this group.
    Coordinator(&'a str),
}

/// How a request differs from the defaults.
#[derive(Debug, Clone, Copy, Default)]
pub struct Terms {
    /// How long a live broker may take.
    pub timeout: Option<Duration>,
    /// Whether the request has its topics' ids, and can use the versions that need them.
    pub has_topic_ids: bool,
}

/// Counts consecutive failures.
#[derive(Debug, Default)]
pub struct Retry {
    since: Option<Instant>,
    retries: u32,
}

impl Retry {
    /// Waits before the next attempt, or returns the error if there should be none.
    pub async fn after<C: Client>(&mut self, error: Error, client: &C) -> Result<()> {
        let pause = self.next_pause(client.clock().instant(), C::RETRY_TIME);
        let Some(pause) = pause.filter(|_| error.is_retriable()) else {
            return Err(error);
        };
        client.before_retry(self.retries, &error);
        client.clock().sleep(pause).await;
        Ok(())
    }

    /// Counts a failure. Returns `None` if the first one is more than `limit` ago.
    pub fn next_pause(&mut self, now: Instant, limit: Duration) -> Option<Duration> {
        self.retries += 1;
        let failing = now.duration_since(*self.since.get_or_insert(now));
        (failing <= limit).then(|| MAX_BACKOFF.min(BACKOFF_STEP * self.retries))
    }
}

/// Copies a string for a request.
pub fn string(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
