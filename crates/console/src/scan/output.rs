//! Runs a scan in a task, and streams its lines to the client.
//!
//! A scan that fails aborts the response, so that no download looks complete. It first writes an `end`
//! line, because an aborted response of HTTP/1.0, which some proxies use, looks like any other.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use crate::backend::Caller;
use crate::console::{Console, Proof};
use crate::error::{ApiError, ErrorKind, Result, json_line, unavailable};
use crate::model::messages::{End, EndReason, Event, Progress};
use crate::slots::{Kind, Slot};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
const LOGIN_INTERVAL: Duration = Duration::from_secs(2);
/// A scan ends if its client reads nothing for this long.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// A cancelled scan needs a moment to free its slot.
const SLOT_WAIT: Duration = Duration::from_millis(25);
const SLOT_ATTEMPTS: u32 = 10;

pub(crate) struct Output {
    pub(crate) console: Arc<Console>,
    pub(crate) progress: Mutex<Progress>,
    lines: mpsc::Sender<String>,
    slot: Slot,
}

/// The other end of an [`Output`].
pub(crate) struct Stream {
    output: Arc<Output>,
    lines: mpsc::Receiver<String>,
}

impl Output {
    /// Takes one of the broker's slots for scans.
    pub(crate) async fn open(
        console: &Arc<Console>,
        caller: &Caller,
        kind: Kind,
    ) -> Result<(Arc<Self>, Stream)> {
        let mut attempts = 1..=SLOT_ATTEMPTS;
        let slot = loop {
            let attempt = attempts.next().ok_or_else(|| ErrorKind::Busy.with(format!("this broker already runs {} scans, live tails and exports: stop one, or use another broker", console.scans.count)))?;
            match console.scans.take(caller, kind, attempt == SLOT_ATTEMPTS) {
                Some(slot) => break slot,
                None => console.node.host.clock.sleep(SLOT_WAIT).await,
            }
        };
        let (sender, lines) = mpsc::channel(1);
        let output = Arc::new(Self {
            console: Arc::clone(console),
            progress: Mutex::default(),
            lines: sender,
            slot,
        });
        Ok((Arc::clone(&output), Stream { output, lines }))
    }

    pub(crate) async fn write(&self, lines: String) -> Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        self.send(lines).await
    }

    pub(crate) async fn event(&self, event: Event) -> Result<()> {
        self.write(json_line(&event)).await
    }

    /// Writes the last lines of a search or a tail.
    pub(crate) async fn end(&self, result: Result<()>, cursor: Option<String>) -> Result<()> {
        self.progress.lock().waiting = None;
        self.write(self.progress_line() + &end_line(result, cursor))
            .await
    }

    /// Runs `work`, and reports the progress until it ends.
    pub(crate) async fn with_progress(&self, work: BoxFuture<'_, Result<()>>) -> Result<()> {
        let report = async {
            loop {
                let next = self.console.node.host.clock.sleep(PROGRESS_INTERVAL);
                self.write(self.progress_line()).await?;
                next.await;
            }
        };
        tokio::select! {
            biased;
            result = report => result,
            result = work => result,
        }
    }

    fn progress_line(&self) -> String {
        json_line(&Event::Progress(self.progress.lock().clone()))
    }

    async fn send(&self, item: String) -> Result<()> {
        let sent = self
            .console
            .node
            .host
            .clock
            .timeout(SEND_TIMEOUT, self.lines.send(item))
            .await;
        sent.ok()
            .and_then(|result| result.ok())
            .ok_or_else(|| unavailable("the client has stopped reading"))
    }

    async fn until_signed_out(&self, proof: &Proof) -> ApiError {
        loop {
            self.console.node.host.clock.sleep(LOGIN_INTERVAL).await;
            if let Err(error) = self.console.principal(proof).await {
                return error;
            }
        }
    }
}

impl Stream {
    pub(crate) fn respond(self, proof: Proof, scan: BoxFuture<'static, Result<()>>) -> Response {
        let Self { output, mut lines } = self;
        let (ended, outcome) = oneshot::channel();
        let is_export = output.slot.kind() == Kind::Export;
        strandline_env::spawn("scan a topic", async move {
            let result = tokio::select! {
                result = scan => result,
                error = output.until_signed_out(&proof) => Err(error),
                () = output.slot.lost() => Err(ErrorKind::OverLimit.with("the broker stopped this scan to make room for another, because you run several")),
                () = output.console.shutdown.cancelled() => Err(unavailable("the broker is stopping")),
                () = output.lines.closed() => return,
            };
            if let Err(error) = &result {
                tracing::info!(reason = error.message, "aborted a scan of the console");
            }
            drop(ended.send(result));
        });
        let last = futures::stream::once(outcome).flat_map(move |result| {
            let mut items = Vec::new();
            if let Err(error) = result.map_err(unavailable).flatten() {
                let must_abort = is_export || error.error != ErrorKind::OverLimit;
                items.push(Ok(end_line(Err(error), None)));
                items.extend(must_abort.then(|| Err(io::Error::other("the scan was aborted"))));
            }
            // The server sends its buffer while it waits, and drops it at an error.
            futures::stream::iter(items).then(async |chunk| {
                tokio::task::yield_now().await;
                chunk
            })
        });
        let body = futures::stream::poll_fn(move |cx| lines.poll_recv(cx))
            .map(Ok)
            .chain(last);
        // nginx would otherwise hold the lines back.
        let headers = [
            (header::CONTENT_TYPE.as_str(), "application/x-ndjson"),
            ("x-accel-buffering", "no"),
        ];
        (headers, Body::from_stream(body)).into_response()
    }
}

fn end_line(result: Result<()>, cursor: Option<String>) -> String {
    let reason = match &result {
        Ok(()) if cursor.is_none() => EndReason::Complete,
        Ok(()) => EndReason::Limit,
        Err(error) if error.error == ErrorKind::OverLimit => EndReason::Stopped,
        Err(_) => EndReason::Failed,
    };
    json_line(&Event::End(End {
        reason,
        detail: result.err().map(|error| error.message),
        cursor,
    }))
}
