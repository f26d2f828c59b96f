//! Serves one client connection: reads requests and writes the responses in request order.
//!
//! Rules: W-1, W-5, W-6, W-7, W-8, W-9, W-10, Q-20. A produce request is validated and appended when it
//! is read, so several can be in flight. Any other request starts when all earlier responses are
//! ready. Unlike Kafka, the broker does not wait until those responses are sent. One task does both
//! the reading and the writing.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures::future::poll_fn;
use strandline_env::Clock;
use strandline_wire::{Api, FrameLimit, WireError, frame_length, parse_header, served};
use tokio::io::Interest;
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use crate::client_timeouts::{ClientTimeouts, IdleTimer, InFlight, YieldCounter};
use crate::login::LoggedIn;
use crate::muting;
use crate::network::Network;
use crate::request_memory::{FREE_BYTES, Progress, Share};
use crate::response::Outcome;
use crate::sasl_requests::{Login, Reply};
use crate::service::{ClientConnection, Service, Slot};
use crate::transport::Transport;
use crate::writer::PartQueue;

/// Maximum number of in-flight requests per connection. At this limit the broker stops reading the
/// socket. Java producers send up to 5, and librdkafka with acks=0 has no limit.
const MAX_IN_FLIGHT: usize = 128;
/// Maximum factor by which decoding increases the size of a request. It does not apply to produce
/// requests, whose records stay encoded.
const DECODE_GROWTH_FACTOR: usize = 16;
/// Buffer size for the first read of an idle connection, in bytes.
const READ_BYTES: usize = 64 << 10;
/// Replaces [`READ_BYTES`] after a read of at most half this size. Such a buffer is cheaper to get.
const SMALL_READ_BYTES: usize = 512;
/// Responses that are ready are written together up to this size.
const COALESCE_BYTES: usize = 256 << 10;

/// Why a connection ended.
#[derive(Debug)]
enum CloseReason {
    /// The client closed it.
    ClosedByClient,
    /// Nothing went in or out for `connections.max.idle.ms` (W-10).
    Idle,
    /// The client stalled while holding memory that other requests waited for.
    Stalled,
    /// The request was malformed or unsupported (W-1, W-7).
    Wire(WireError),
    /// A handler returned [`Outcome::Close`], for example after a failed request with acks=0.
    ClosedByHandler(&'static str),
    /// The SASL session expired, or a re-authentication failed.
    SessionEnded,
    /// The socket failed.
    Io(io::Error),
}

impl From<io::Error> for CloseReason {
    fn from(e: io::Error) -> Self {
        match e.kind() {
            io::ErrorKind::TimedOut => Self::Idle,
            io::ErrorKind::OutOfMemory => Self::Stalled,
            _ => Self::Io(e),
        }
    }
}

/// Serves a connection until either side ends it.
pub(crate) async fn serve<S: Service>(
    transport: Transport,
    client: ClientConnection,
    logged_in: Option<LoggedIn>,
    network: &Network,
    service: &Arc<S>,
) {
    let in_flight = InFlight::default();
    let (slots, responses) = mpsc::channel(MAX_IN_FLIGHT);
    let idle = network.config.connections_max_idle();
    let timeouts = ClientTimeouts::new(&network.clock, idle, &network.memory, &in_flight);
    let (login, buffer) = logged_in.unzip();
    let read = RequestReader {
        transport: &transport,
        client: &client,
        network,
        service,
        slots,
        in_flight: &in_flight,
        login,
        idle_timer: IdleTimer::default(),
        last_read_bytes: 0,
    };
    let read = read.run(buffer.unwrap_or_default(), &timeouts);
    let write = write_responses(&transport, responses, network, &in_flight, &timeouts);
    let reset = async {
        let _ = Box::pin(transport.socket.ready(Interest::ERROR)).await;
    };
    let end = run_both(read, write, reset, idle, &network.clock).await;
    match end {
        CloseReason::ClosedByClient | CloseReason::Idle | CloseReason::SessionEnded => {
            tracing::debug!(peer = %client.peer, ?end, "closed")
        }
        CloseReason::Stalled => network.note_stalled(client.peer),
        CloseReason::Io(e) => tracing::debug!(peer = %client.peer, error = %e, "connection failed"),
        CloseReason::Wire(e) => match other_protocol(&e) {
            Some(protocol) => network.note_other_protocol(client.peer, protocol),
            None => tracing::info!(peer = %client.peer, error = %e, "connection closed"),
        },
        CloseReason::ClosedByHandler(why) => {
            tracing::info!(peer = %client.peer, why, "connection closed")
        }
    }
}

/// Guesses the protocol of a client whose first bytes are not a valid request length.
fn other_protocol(error: &WireError) -> Option<&'static str> {
    let WireError::FrameLength { length, .. } = error else {
        return None;
    };
    match &length.to_be_bytes() {
        // A handshake of SSL 3.0 or any TLS.
        [0x16, 0x03, 0..=4, _] => Some("TLS"),
        b"GET " | b"HEAD" | b"POST" | b"PUT " | b"DELE" | b"OPTI" | b"PATC" | b"CONN" | b"PRI " => {
            Some("HTTP")
        }
        _ => None,
    }
}

/// How long the broker keeps sending earlier responses after an unparsable request. A limit is
/// needed because the client may be gone, and its fetch could wait for days.
const DRAIN: Duration = Duration::from_secs(30);

/// Polls the read half and the write half in one task.
///
/// Reading stops when the client closes its side or sends an unsupported request. Responses to
/// earlier requests are still sent, so that a producer learns that its batches were appended. The
/// usual timeouts apply if the client does not read these responses.
///
/// After the client closes its side, the broker keeps sending for at most `idle` or [`DRAIN`],
/// whichever is longer. A limit is needed because the client may be gone, and its fetch could wait
/// for weeks (W-10). It stops at once when `reset` shows that the client is gone.
async fn run_both(
    read: impl Future<Output = CloseReason>,
    write: impl Future<Output = Result<(), CloseReason>>,
    reset: impl Future<Output = ()>,
    idle: Option<Duration>,
    clock: &Clock,
) -> CloseReason {
    let mut read = std::pin::pin!(read);
    let mut write = std::pin::pin!(write);
    let mut reset = std::pin::pin!(reset);
    let mut read_end = None;
    let mut drained: Option<Pin<Box<dyn Future<Output = ()> + Send>>> = None;
    poll_fn(|cx| {
        if read_end.is_none()
            && let Poll::Ready(end) = read.as_mut().poll(cx)
        {
            if matches!(end, CloseReason::Io(_)) {
                return Poll::Ready(end);
            }
            let limit = if matches!(end, CloseReason::Wire(_) | CloseReason::SessionEnded) {
                Some(DRAIN)
            } else {
                idle.map(|idle| idle.max(DRAIN))
            };
            drained = limit.map(|limit| Box::pin(clock.sleep(limit)) as _);
            read_end = Some(end);
        }
        let is_drained = drained
            .as_mut()
            .is_some_and(|sleep| sleep.as_mut().poll(cx).is_ready());
        if is_drained || read_end.is_some() && reset.as_mut().poll(cx).is_ready() {
            return Poll::Ready(read_end.take().unwrap_or(CloseReason::ClosedByClient));
        }
        // The reader does not wake the writer (see `next_response`).
        match write.as_mut().poll(cx) {
            Poll::Ready(Err(end)) => Poll::Ready(end),
            Poll::Ready(Ok(())) => {
                Poll::Ready(read_end.take().unwrap_or(CloseReason::ClosedByClient))
            }
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}

/// The read half of a connection.
struct RequestReader<'c, S> {
    transport: &'c Transport,
    client: &'c ClientConnection,
    network: &'c Network,
    service: &'c Arc<S>,
    slots: mpsc::Sender<QueuedResponse>,
    in_flight: &'c InFlight,
    /// `None` on a listener without SASL.
    login: Option<Box<Login>>,
    idle_timer: IdleTimer,
    last_read_bytes: usize,
}

impl<S: Service> RequestReader<'_, S> {
    async fn run(mut self, mut buffer: BytesMut, timeouts: &ClientTimeouts<'_>) -> CloseReason {
        let limit = FrameLimit(self.network.config.socket_request_max_bytes());
        // The largest frame that this client has sent.
        let mut largest = 0;
        // Memory reserved for the incoming request.
        let mut share = None;
        let mut progress = timeouts.progress();
        let mut yields = YieldCounter::default();
        let mut session = S::Session::default();
        loop {
            // A muted connection must not hold memory that other clients need.
            if let Some(end) = self
                .service
                .muted_until(&session)
                .filter(|_| share.is_none())
            {
                // The box keeps this rare state out of every connection's task.
                let wait = muting::wait(&self.transport.socket, end, &self.network.clock);
                match Box::pin(wait).await {
                    Ok(()) => continue,
                    Err(e) => return CloseReason::Io(e),
                }
            }
            match frame_length(&buffer, limit) {
                Ok(Some(length)) if buffer.len() >= 4 + length => {
                    largest = largest.max(length);
                    buffer.advance(4);
                    let frame = buffer.split_to(length).freeze();
                    if buffer.is_empty() {
                        // An idle connection holds no buffer.
                        buffer = BytesMut::new();
                    }
                    if let Err(end) = self.start(&mut session, frame, share.take()).await {
                        return end;
                    }
                    continue;
                }
                Ok(Some(length)) => {
                    if length > FREE_BYTES && share.is_none() {
                        share = self.share_for(&buffer, length).await;
                        progress = timeouts.progress();
                    }
                    // Do not trust the announced length. The buffer grows with the bytes received.
                    // Only a client that has already sent large frames gets room for a whole frame.
                    let missing = 4 + length - buffer.len();
                    let trusted = READ_BYTES.max(buffer.len()).max(2 * largest);
                    if length <= FREE_BYTES || share.is_some() {
                        buffer.reserve(missing.min(trusted) + self.transport.extra_room());
                    }
                }
                Ok(None) => {}
                Err(e) => return CloseReason::Wire(e),
            }
            if let Err(end) = self.readable(timeouts, &progress, share.is_some()).await {
                return end;
            }
            match self.try_read(&mut buffer) {
                Ok(0) => return CloseReason::ClosedByClient,
                Ok(n) => {
                    progress.record(n);
                    yields.record(n).await;
                }
                // No further request has arrived, so free the buffer before what may be a long
                // wait. The socket may stay marked readable after a frame.
                Err(e) if e.kind() == io::ErrorKind::WouldBlock && buffer.is_empty() => {
                    buffer = BytesMut::new();
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {}
                Err(e) => return CloseReason::Io(e),
            }
        }
    }

    /// Makes room in `buffer` and appends input to it without waiting.
    fn try_read(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        if buffer.is_empty() && self.last_read_bytes <= SMALL_READ_BYTES / 2 {
            buffer.reserve(SMALL_READ_BYTES + self.transport.extra_room());
        } else if buffer.capacity() - buffer.len() < 4096 {
            buffer.reserve(READ_BYTES);
        }
        self.last_read_bytes = self.transport.try_read(buffer)?;
        Ok(self.last_read_bytes)
    }

    /// Waits for the client's next bytes.
    async fn readable(
        &mut self,
        timeouts: &ClientTimeouts<'_>,
        progress: &Progress,
        has_share: bool,
    ) -> Result<(), CloseReason> {
        if self.transport.has_input() {
            return Ok(());
        }
        let socket = &self.transport.socket;
        let readable = timeouts.readable(socket, &mut self.idle_timer, progress, has_share);
        match self.login.as_mut().filter(|login| login.is_renewing()) {
            None => Ok(readable.await?),
            // The box keeps this rare state out of every connection's task.
            Some(login) => tokio::select! {
                ready = readable => Ok(ready?),
                () = Box::pin(login.time_out(self.in_flight)) => Err(CloseReason::SessionEnded),
            },
        }
    }

    /// Reserves memory for a large request that starts with `bytes`. Returns `None` until the API
    /// key has arrived.
    async fn share_for(&self, bytes: &[u8], length: usize) -> Option<Share> {
        let key = bytes.get(4..)?.first_chunk::<2>()?;
        let api = served(i16::from_be_bytes(*key)).map(|row| row.api);
        Some(self.network.memory.for_request(api, length).await)
    }

    /// Starts a request that was received completely.
    async fn start(
        &mut self,
        session: &mut S::Session,
        frame: Bytes,
        mut share: Option<Share>,
    ) -> Result<(), CloseReason> {
        let length = frame.len();
        self.network.metrics.bytes_in(length + 4);
        let (header, body) = parse_header(frame).map_err(CloseReason::Wire)?;
        let api = header.api.api;
        // Reserve the queue slot first, so that responses keep the order of the requests.
        let Ok(permit) = self.slots.reserve().await else {
            return Err(CloseReason::ClosedByClient);
        };
        // Reserve memory before decoding. If the client does not read its responses, the connection
        // then waits here instead of decoding more requests.
        let Some(room) = self.in_flight.begin(weight(api, length)).await else {
            return Err(CloseReason::ClosedByClient);
        };
        if share.is_none() && self.in_flight.needs_share() {
            share = Some(self.network.memory.for_request(Some(api), length).await);
        }
        let reply = self
            .login
            .as_mut()
            .and_then(|login| login.intercept(&header, &body, self.in_flight));
        let is_last = reply.as_ref().is_some_and(|reply| reply.is_last);
        let slot = match reply {
            None => self.service.start(self.client, session, header, body).await,
            Some(reply) => Ok(login_slot(reply, self.network.clock.clone())),
        };
        permit.send((
            slot.map_err(CloseReason::Wire)?,
            Weight {
                _room: room,
                _share: share,
            },
        ));
        if is_last {
            return Err(CloseReason::SessionEnded);
        }
        Ok(())
    }
}

fn login_slot(reply: Reply, clock: Clock) -> Slot {
    Slot::pending(async move { Outcome::frame(reply.delayed(clock).await) })
}

/// The memory that a request holds until its response is ready.
#[derive(Debug)]
struct Weight {
    _room: OwnedSemaphorePermit,
    _share: Option<Share>,
}

type QueuedResponse = (Slot, Weight);

/// Estimates the memory of a decoded request, which counts towards its connection's limit.
fn weight(api: Api, length: usize) -> usize {
    let factor = if api == Api::Produce {
        1
    } else {
        DECODE_GROWTH_FACTOR
    };
    length.saturating_mul(factor)
}

async fn write_responses(
    transport: &Transport,
    mut responses: mpsc::Receiver<QueuedResponse>,
    network: &Network,
    in_flight: &InFlight,
    timeouts: &ClientTimeouts<'_>,
) -> Result<(), CloseReason> {
    let mut queue = PartQueue::default();
    let mut held: Option<QueuedResponse> = None;
    loop {
        let (slot, mut weight) = match held.take() {
            Some(slot) => slot,
            None => match next_response(&mut responses).await {
                Some(slot) => slot,
                None => return Ok(()),
            },
        };
        let mut outcome = slot.outcome().await;
        let mut completed = 0;
        loop {
            completed += 1;
            match outcome {
                Outcome::Response(parts, shares) => queue.push(parts, shares, &network.memory),
                Outcome::NoResponse => {}
                Outcome::Close(why) => {
                    queue.flush(transport, timeouts).await?;
                    return Err(CloseReason::ClosedByHandler(why));
                }
            }
            if queue.len() >= COALESCE_BYTES {
                break;
            }
            match next_ready(&mut responses).await {
                NextSlot::Ready(next, next_weight) => {
                    outcome = next;
                    drop(std::mem::replace(&mut weight, next_weight));
                }
                NextSlot::Pending(slot) => {
                    held = Some(slot);
                    break;
                }
                NextSlot::None => break,
            }
        }
        drop(weight);
        // The idle timeout fires only if the client reads nothing, not if it reads slowly.
        queue.flush(transport, timeouts).await?;
        in_flight.complete(completed);
    }
}

/// Waits for the next slot. Returns `None` once the reader has ended.
///
/// This registers no waker, because [`run_both`] polls the writer after each poll of the reader. If
/// a task wakes itself, tokio wakes a second thread, and that costs more than a small request.
async fn next_response(responses: &mut mpsc::Receiver<QueuedResponse>) -> Option<QueuedResponse> {
    poll_fn(|_| match responses.try_recv() {
        Ok(response) => Poll::Ready(Some(response)),
        Err(TryRecvError::Empty) => Poll::Pending,
        Err(TryRecvError::Disconnected) => Poll::Ready(None),
    })
    .await
}

enum NextSlot {
    Ready(Outcome, Weight),
    Pending(QueuedResponse),
    None,
}

/// Takes the next slot and checks, without waiting, whether its response is ready.
async fn next_ready(responses: &mut mpsc::Receiver<QueuedResponse>) -> NextSlot {
    match responses.try_recv() {
        Err(_) => NextSlot::None,
        Ok((Slot::Ready(outcome), weight)) => NextSlot::Ready(outcome, weight),
        Ok((Slot::Pending(mut future), weight)) => {
            let polled = poll_fn(|cx| Poll::Ready(future.as_mut().poll(cx))).await;
            match polled {
                Poll::Ready(outcome) => NextSlot::Ready(outcome, weight),
                Poll::Pending => NextSlot::Pending((Slot::Pending(future), weight)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    fn bad_frame() -> CloseReason {
        CloseReason::Wire(parse_header(bytes::Bytes::new()).unwrap_err())
    }

    #[test]
    fn tls_and_http_clients_are_detected() {
        let detect = |bytes: &[u8]| {
            let error = frame_length(bytes, FrameLimit(104_857_600)).unwrap_err();
            other_protocol(&error)
        };
        assert_eq!(detect(&[0x16, 3, 1, 2, 0, 1]), Some("TLS"));
        assert_eq!(detect(b"GET /metrics HTTP/1.1"), Some("HTTP"));
        assert_eq!(detect(b"EHLO example.org"), None);
    }

    // W-5, W-7
    #[tokio::test(start_paused = true)]
    async fn responses_drain_for_a_limited_time_after_an_unparsable_request() {
        let (minute, clock) = (Duration::from_secs(60), Clock::system());
        let began = clock.instant();
        let late = async {
            clock.sleep(DRAIN / 2).await;
            Ok(())
        };
        let end = run_both(async { bad_frame() }, late, pending(), None, &clock).await;
        assert!(matches!(end, CloseReason::Wire(_)));
        assert_eq!(clock.since(began), DRAIN / 2);

        let never = pending::<Result<(), CloseReason>>();
        let end = run_both(async { bad_frame() }, never, pending(), None, &clock);
        let end = clock.timeout(minute, end).await;
        assert!(matches!(end, Ok(CloseReason::Wire(_))));
        // A client that has only closed its sending side may still be waiting for responses.
        let never = pending::<Result<(), CloseReason>>;
        let closed = run_both(
            async { CloseReason::ClosedByClient },
            never(),
            pending(),
            None,
            &clock,
        );
        assert!(clock.timeout(minute, closed).await.is_err());
    }

    // W-9
    #[tokio::test(start_paused = true)]
    async fn a_reset_drops_the_requests_of_a_closed_connection() {
        let (clock, read) = (Clock::system(), async { CloseReason::ClosedByClient });
        let end = run_both(read, pending(), async {}, None, &clock);
        assert!(clock.timeout(DRAIN, end).await.is_ok());
    }

    // W-10
    #[tokio::test(start_paused = true)]
    async fn half_closed_connection_ends_after_the_idle_timeout() {
        let (idle, clock) = (Duration::from_secs(600), Clock::system());
        let began = clock.instant();
        let never = pending::<Result<(), CloseReason>>();
        let end = run_both(
            async { CloseReason::ClosedByClient },
            never,
            pending(),
            Some(idle),
            &clock,
        );
        let end = clock.timeout(2 * idle, end).await;
        assert!(matches!(end, Ok(CloseReason::ClosedByClient)));
        assert_eq!(clock.since(began), idle);
    }
}
