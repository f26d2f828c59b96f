//! Tracks the pending calls of a client connection and matches responses to them.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_env::Shutdown;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::assembly::Message;
use crate::connection;
use crate::encryption::PeerStream;
use crate::error::PeerError;
use crate::frame::{Kind, ProtocolError};
use crate::handshake::Agreement;
use crate::identity::NodeIdentity;
use crate::options::PeerOptions;
use crate::outbox::{Outbox, Outgoing};

/// An established connection and its pending calls.
#[derive(Debug)]
pub(super) struct Calls {
    agreement: Agreement,
    outbox: Outbox,
    /// Limits the requests in flight. A cancelled call keeps its permit until the response arrives,
    /// because the request still counts towards the other node's limit.
    in_flight: Arc<Semaphore>,
    waiting: Mutex<Waiting>,
    /// Signals the connection task to close the connection.
    closing: Shutdown,
    /// Signals that the connection has ended.
    ended: Shutdown,
}

#[derive(Debug, Default)]
struct Waiting {
    last_id: u64,
    calls: HashMap<u64, Call>,
    has_ended: bool,
}

#[derive(Debug)]
struct Call {
    response: oneshot::Sender<Result<Bytes, PeerError>>,
    _permit: OwnedSemaphorePermit,
}

/// The pending response to a request.
#[derive(Debug)]
pub(super) struct Response(oneshot::Receiver<Result<Bytes, PeerError>>);

impl Response {
    pub(super) async fn wait(self) -> Result<Bytes, PeerError> {
        let lost = |_| Err(PeerError::Lost("the connection ended".to_owned()));
        self.0.await.unwrap_or_else(lost)
    }
}

impl Calls {
    /// Spawns the task that serves a connection after its handshake.
    pub(super) fn start(
        socket: Box<dyn PeerStream>,
        agreement: Agreement,
        options: PeerOptions,
    ) -> Arc<Self> {
        let calls = Arc::new(Self {
            outbox: Outbox::default(),
            in_flight: Arc::new(Semaphore::new(agreement.max_requests_in_flight)),
            waiting: Mutex::default(),
            closing: Shutdown::new(),
            ended: Shutdown::new(),
            agreement,
        });
        let serving = CallsGuard(Arc::clone(&calls));
        strandline_env::spawn("serve a connection to a peer", async move {
            serving.run(socket, &options).await;
        });
        calls
    }

    /// Waits for an in-flight permit and sends the request. Returns `None` if the connection ends
    /// first.
    pub(super) async fn send(&self, request: Bytes) -> Result<Option<Response>, PeerError> {
        let bytes = request.len();
        let limit = self.agreement.max_message_bytes;
        if bytes > limit {
            return Err(PeerError::TooLarge { bytes, limit });
        }
        let Ok(permit) = Arc::clone(&self.in_flight).acquire_owned().await else {
            return Ok(None);
        };
        let (sender, receiver) = oneshot::channel();
        let id = {
            let mut waiting = self.waiting.lock();
            if waiting.has_ended {
                return Ok(None);
            }
            waiting.last_id += 1;
            let id = waiting.last_id;
            let call = Call {
                response: sender,
                _permit: permit,
            };
            waiting.calls.insert(id, call);
            id
        };
        self.outbox.push(Outgoing {
            id,
            kind: Kind::Request,
            body: request,
            permit: None,
        });
        Ok(Some(Response(receiver)))
    }

    pub(super) fn peer(&self) -> &NodeIdentity {
        &self.agreement.peer
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    pub(super) async fn ended(&self) {
        self.ended.cancelled().await;
    }

    /// Starts closing the connection without waiting for it to end.
    pub(super) fn close(&self) {
        self.closing.cancel();
    }

    fn receive(&self, message: Message) -> Result<(), ProtocolError> {
        let result = match message.kind {
            Kind::Response => Ok(message.body),
            Kind::Failure => {
                let reason = String::from_utf8_lossy(&message.body);
                Err(PeerError::Lost(format!("the other node failed: {reason}")))
            }
            kind @ (Kind::Request | Kind::Ping) => return Err(ProtocolError::Unexpected(kind)),
        };
        let call = self.waiting.lock().calls.remove(&message.id);
        let call = call.ok_or(ProtocolError::Unexpected(message.kind))?;
        // The caller may have stopped waiting.
        let _ = call.response.send(result);
        Ok(())
    }

    /// Fails the pending calls and marks the connection as ended, so that later calls reconnect.
    fn end(&self, reason: &str) {
        let calls = {
            let mut waiting = self.waiting.lock();
            waiting.has_ended = true;
            std::mem::take(&mut waiting.calls)
        };
        self.in_flight.close();
        self.ended.cancel();
        for call in calls.into_values() {
            let _ = call.response.send(Err(PeerError::Lost(reason.to_owned())));
        }
    }
}

/// A guard that fails the pending calls when the connection task ends for any reason.
struct CallsGuard(Arc<Calls>);

impl CallsGuard {
    async fn run(&self, socket: Box<dyn PeerStream>, options: &PeerOptions) {
        let calls = &self.0;
        let limit = calls.agreement.max_message_bytes;
        let receive = |message| calls.receive(message);
        let connection = connection::run(socket, &calls.outbox, limit, options, receive);
        if let Some(end) = calls.closing.run_until(connection).await {
            tracing::info!(peer = %calls.peer(), reason = %end, "connection to a node ended");
            calls.end(&end.to_string());
        }
    }
}

impl Drop for CallsGuard {
    fn drop(&mut self) {
        self.0.end("the connection was closed");
    }
}
