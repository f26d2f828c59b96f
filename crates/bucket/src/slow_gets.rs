//! Repeats a GET that is much slower than usual. Rules: S-45.
//!
//! A late response races with a second request. A body that stalls or crawls continues with a
//! request for its remaining bytes. A budget limits both, so an overloaded store gets little extra load.
//!
//! **Consistency**: a body continues only with the same version of the object.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, Either, select};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, stream};
use object_store::{GetRange, GetResult, GetResultPayload, ObjectMeta, Result};
use parking_lot::Mutex;
use strandline_env::Clock;

use crate::metrics::{BucketMetrics, Op};
use crate::transport::failure;

/// A request is late after this multiple of the usual latency, and `MIN_WAIT`.
const LATENCY_FACTOR: u32 = 5;
const MIN_WAIT: Duration = Duration::from_secs(1);
/// A body crawls below the usual speed divided by this.
const SPEED_DIVISOR: f64 = 20.0;
/// Higher speeds count as this many bytes per second, because a cloud promises no more per connection.
const FULL_SPEED: f64 = 20e6;
/// A shorter body says little about the speed.
const MEASURED_BYTES: u64 = 256 << 10;
/// This many requests earn one repeat.
const REQUESTS_PER_REPEAT: u32 = 10;
const SAVED_REPEATS: u32 = 16;

/// Sends a GET for a range of one object.
pub(crate) type SendGet =
    Box<dyn Fn(Option<GetRange>) -> BoxFuture<'static, Result<GetResult>> + Send + Sync>;

/// The usual behaviour of a store.
#[derive(Debug, Default)]
struct Baseline {
    latency: Option<Duration>,
    /// Bytes per second of one body.
    speed: Option<f64>,
    /// The number of requests that would pay for the past repeats.
    debt: u32,
}

impl Baseline {
    fn wait(&self) -> Duration {
        MIN_WAIT.max(self.latency.unwrap_or_default() * LATENCY_FACTOR)
    }

    /// Records that `bytes` took `time`. Returns `true` if that is much too slow.
    fn note_speed(&mut self, bytes: u64, time: Duration) -> bool {
        let speed = (bytes as f64 / time.as_secs_f64()).min(FULL_SPEED);
        let usual = self.speed.unwrap_or(speed);
        self.speed = Some((usual * 7.0 + speed) / 8.0);
        speed <= usual / SPEED_DIVISOR
    }

    fn take_repeat(&mut self) -> bool {
        let is_allowed = self.debt <= (SAVED_REPEATS - 1) * REQUESTS_PER_REPEAT;
        self.debt += if is_allowed { REQUESTS_PER_REPEAT } else { 0 };
        is_allowed
    }
}

/// Measures all GETs of a bucket.
#[derive(Debug)]
pub(crate) struct SlowGets {
    usual: Mutex<Baseline>,
    /// A second read of a local file would be no faster.
    may_repeat: bool,
    clock: Clock,
    metrics: BucketMetrics,
}

impl SlowGets {
    pub(crate) fn new(may_repeat: bool, clock: Clock, metrics: BucketMetrics) -> Arc<Self> {
        Arc::new(Self {
            usual: Mutex::default(),
            may_repeat,
            clock,
            metrics,
        })
    }

    pub(crate) fn latency(&self) -> Duration {
        self.usual.lock().latency.unwrap_or_default()
    }

    /// Returns the head of the first response, with a body that watches its own speed.
    pub(crate) async fn begin(
        self: &Arc<Self>,
        key: String,
        range: Option<GetRange>,
        send: SendGet,
    ) -> Result<GetResult> {
        if !self.may_repeat {
            return self.timed(range, &send).await;
        }
        let mut result = self.race(&key, range, &send).await?;
        if let GetResultPayload::Stream(stream) = result.payload {
            let gets = Arc::clone(self);
            let meta = result.meta.clone();
            let left = result.range.clone();
            let body = Box::new(Body {
                gets,
                key,
                send,
                meta,
                stream,
                left,
                waited: Duration::ZERO,
                received: 0,
            });
            let next = |mut body: Box<Body>| async move {
                Ok(body.next().await?.map(|bytes| (bytes, body)))
            };
            result.payload = GetResultPayload::Stream(stream::try_unfold(body, next).boxed());
        }
        Ok(result)
    }

    async fn race(&self, key: &str, range: Option<GetRange>, send: &SendGet) -> Result<GetResult> {
        let mut first = pin!(self.timed(range.clone(), send));
        let wait = self.usual.lock().wait();
        if let Ok(result) = self.clock.timeout(wait, &mut first).await {
            return result;
        }
        if !self.take_repeat(key, wait) {
            return first.await;
        }
        match select(first, pin!(self.timed(range, send))).await {
            Either::Left((result, _)) | Either::Right((result, _)) => result,
        }
    }

    async fn timed(&self, range: Option<GetRange>, send: &SendGet) -> Result<GetResult> {
        let began = self.clock.instant();
        let is_measured = range.is_some();
        let result = send(range).await?;
        let took = self.clock.since(began);
        let mut usual = self.usual.lock();
        usual.debt = usual.debt.saturating_sub(1);
        if is_measured {
            usual.latency = Some(usual.latency.map_or(took, |mean| (mean * 3 + took) / 4));
        }
        Ok(result)
    }

    fn take_repeat(&self, key: &str, waited: Duration) -> bool {
        let is_allowed = self.usual.lock().take_repeat();
        if is_allowed {
            self.metrics.observe(Op::Get, key, "repeated", 0, waited);
        }
        is_allowed
    }
}

/// The body of a response.
struct Body {
    gets: Arc<SlowGets>,
    key: String,
    send: SendGet,
    meta: ObjectMeta,
    stream: BoxStream<'static, Result<Bytes>>,
    left: std::ops::Range<u64>,
    /// The time spent waiting for the store since the last measurement. The reader's pauses do not count.
    waited: Duration,
    received: u64,
}

impl Body {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        let next = match self.stream.next().now_or_never() {
            Some(next) => next.transpose()?,
            None => self.wait().await?,
        };
        match &next {
            Some(bytes) => {
                self.left.start += bytes.len() as u64;
                self.received += bytes.len() as u64;
            }
            None if self.received >= MEASURED_BYTES => _ = self.measure(),
            None => {}
        }
        Ok(next)
    }

    async fn wait(&mut self) -> Result<Option<Bytes>> {
        loop {
            let period = self.gets.usual.lock().wait();
            if self.waited >= period
                && self.measure()
                && !self.left.is_empty()
                && self.gets.take_repeat(&self.key, period)
            {
                Box::pin(self.resume()).await?;
            }
            let clock = &self.gets.clock;
            let began = self.gets.clock.instant();
            let next = clock
                .timeout(period.saturating_sub(self.waited), self.stream.next())
                .await;
            self.waited += clock.since(began);
            if let Ok(next) = next {
                return next.transpose();
            }
        }
    }

    /// Ends a measurement. Returns `true` if the body was much too slow.
    fn measure(&mut self) -> bool {
        let bytes = std::mem::take(&mut self.received);
        let time = std::mem::take(&mut self.waited);
        self.gets.usual.lock().note_speed(bytes, time)
    }

    async fn resume(&mut self) -> Result<()> {
        self.stream = stream::empty().boxed();
        let range = Some(GetRange::Bounded(self.left.clone()));
        let rest = self.gets.race(&self.key, range, &self.send).await?;
        if rest.meta != self.meta || rest.range != self.left {
            return Err(failure("the object has changed during the read"));
        }
        self.stream = rest.into_stream();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
