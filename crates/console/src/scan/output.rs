//! Runs a scan in a task, and streams its lines to the client.
//!
//! A scan that fails without a last line aborts the response, so that no download looks complete.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use crate::console::{Console, Proof};
use crate::error::{ApiError, ErrorKind, Result, json_line, unavailable};
use crate::model::messages::{End, EndReason, Event, Progress};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
const LOGIN_INTERVAL: Duration = Duration::from_secs(2);
/// A scan ends if its client reads nothing for this long.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// A cancelled scan needs a moment to free its slot.
const SLOT_WAIT: Duration = Duration::from_millis(250);

pub(crate) struct Output {
    pub(crate) console: Arc<Console>,
    pub(crate) progress: Mutex<Progress>,
    /// `None` marks the regular end.
    lines: mpsc::Sender<Option<String>>,
    _slot: OwnedSemaphorePermit,
}

/// The other end of an [`Output`].
pub(crate) struct Stream {
    output: Arc<Output>,
    lines: mpsc::Receiver<Option<String>>,
}

impl Output {
    /// Takes one of the broker's slots for scans.
    pub(crate) async fn open(console: &Arc<Console>) -> Result<(Arc<Self>, Stream)> {
        let slot = Arc::clone(&console.scans).acquire_owned();
        let Ok(Ok(_slot)) = console.node.host.clock.timeout(SLOT_WAIT, slot).await else {
            return Err(ErrorKind::Busy.with(format!("this broker already runs {} scans, live tails and exports: stop one, or use another broker", console.max_scans)));
        };
        let (sender, lines) = mpsc::channel(1);
        let output = Arc::new(Self {
            console: Arc::clone(console),
            progress: Mutex::default(),
            lines: sender,
            _slot,
        });
        Ok((Arc::clone(&output), Stream { output, lines }))
    }

    pub(crate) async fn write(&self, lines: String) -> Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        self.send(Some(lines)).await
    }

    pub(crate) async fn event(&self, event: Event) -> Result<()> {
        self.write(json_line(&event)).await
    }

    /// Writes the last lines of a search or a tail.
    pub(crate) async fn end(&self, result: Result<()>, cursor: Option<String>) -> Result<()> {
        let reason = match &result {
            Ok(()) if cursor.is_none() => EndReason::Complete,
            Ok(()) => EndReason::Limit,
            Err(it) if it.error == ErrorKind::OverLimit => EndReason::Stopped,
            Err(_) => EndReason::Failed,
        };
        self.progress.lock().waiting = None;
        let end = Event::End(End {
            reason,
            detail: result.err().map(|it| it.message),
            cursor,
        });
        self.write(self.progress_line() + &json_line(&end)).await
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

    async fn send(&self, item: Option<String>) -> Result<()> {
        let sent = self
            .console
            .node
            .host
            .clock
            .timeout(SEND_TIMEOUT, self.lines.send(item))
            .await;
        sent.ok()
            .and_then(|it| it.ok())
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
        strandline_env::spawn("scan a topic", async move {
            let result = tokio::select! {
                result = scan => result,
                error = output.until_signed_out(&proof) => Err(error),
                () = output.lines.closed() => return,
                () = output.console.shutdown.cancelled() => return,
            };
            match result {
                Ok(()) => drop(output.send(None).await),
                Err(error) => {
                    tracing::info!(reason = error.message, "aborted a scan of the console")
                }
            }
        });
        let body = futures::stream::poll_fn(move |cx| {
            lines.poll_recv(cx).map(|item| match item {
                Some(lines) => lines.map(Ok),
                None => Some(Err(io::Error::other("the scan was aborted"))),
            })
        });
        // nginx would otherwise hold the lines back.
        let headers = [
            (header::CONTENT_TYPE.as_str(), "application/x-ndjson"),
            ("x-accel-buffering", "no"),
        ];
        (headers, Body::from_stream(body)).into_response()
    }
}
