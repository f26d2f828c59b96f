//! Reads a connection's requests and starts them.

use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use strandline_env::Clock;
use strandline_wire::{Api, FrameLimit, HARMLESS_BYTES, frame_length, parse_header, served};
use tokio::sync::mpsc;

use super::close_reason::CloseReason;
use super::responses::{QueuedResponse, Weight};
use crate::client_timeouts::{ClientTimeouts, IdleTimer, InFlight, YieldCounter};
use crate::encrypted::RECORD_BYTES;
use crate::greeting::Greeting;
use crate::login::LoggedIn;
use crate::muting;
use crate::network::Network;
use crate::placement::{Place, Placement};
use crate::proxy_protocol::{CERTAIN_BYTES, starts_header};
use crate::request_memory::{FREE_BYTES, LongPoll, Progress, Share};
use crate::response::Outcome;
use crate::sasl_requests::{Login, Reply};
use crate::service::{ClientConnection, Service, Slot};
use crate::transport::Transport;

/// The broker stops reading a socket while this many responses wait, and a produce request is next.
/// librdkafka sends one per batch, and replication through the bucket delays their responses (Z-7).
pub(super) const MAX_PRODUCES: usize = 2048;
/// The same limit for any other request.
const MAX_OTHERS: usize = 128;
/// A produce request counts as at least this many bytes, for the memory of its pending response.
const MIN_PRODUCE_BYTES: usize = FREE_BYTES / MAX_OTHERS;
/// Maximum factor by which decoding increases the size of a request. It does not apply to produce
/// requests, whose records stay encoded.
const DECODE_GROWTH_FACTOR: usize = 16;
/// Buffer size for the first read of an idle connection, in bytes.
const READ_BYTES: usize = 64 << 10;
/// These replace [`READ_BYTES`] after a read of at most half their size. Such buffers are cheaper to get.
const SMALL_READ_BYTES: [usize; 2] = [512, 8 << 10];

/// What the reader knows about a connection's requests.
pub(super) struct Input<S: Service> {
    buffer: BytesMut,
    /// `None` on a listener without SASL.
    login: Option<Box<Login>>,
    session: S::Session,
    pub(super) placement: Placement,
}

impl<S: Service> Input<S> {
    pub(super) fn new(
        logged_in: Option<LoggedIn>,
        open: impl FnOnce(Greeting) -> S::Session,
    ) -> Self {
        let (login, buffer) = logged_in.unzip();
        let greeting = login.as_ref().map(|login| login.greeting.clone());
        Self {
            buffer: buffer.unwrap_or_default(),
            login,
            session: open(greeting.unwrap_or_default()),
            placement: Placement::default(),
        }
    }
}

/// The read half of a connection.
pub(super) struct RequestReader<'c, S: Service> {
    pub(super) transport: &'c Transport,
    pub(super) client: &'c ClientConnection,
    pub(super) network: &'c Network,
    pub(super) service: &'c Arc<S>,
    pub(super) slots: mpsc::Sender<QueuedResponse>,
    pub(super) in_flight: &'c InFlight,
    pub(super) input: &'c mut Input<S>,
    pub(super) idle_timer: IdleTimer,
    pub(super) last_read_bytes: usize,
    /// The number of produce requests since the last other request.
    pub(super) produces_in_a_row: usize,
}

impl<S: Service> RequestReader<'_, S> {
    pub(super) async fn run(mut self, timeouts: &ClientTimeouts<'_>) -> CloseReason {
        let mut buffer = std::mem::take(&mut self.input.buffer);
        let limit = FrameLimit(self.network.config.socket_request_max_bytes());
        // The largest frame that this client has sent.
        let mut largest = 0;
        // Memory reserved for the incoming request.
        let mut share = None;
        let mut progress = timeouts.progress();
        let mut yields = YieldCounter::default();
        loop {
            // A muted connection must not hold memory that other clients need.
            if share.is_none()
                && let Err(e) = self.wait_while_muted().await
            {
                return CloseReason::Io(e);
            }
            match frame_length(&buffer, limit) {
                Ok(Some(length)) if buffer.len() >= 4 + length => {
                    let api = api_key(&buffer).and_then(served).map(|row| row.api);
                    if self.moves_for(api, length) {
                        return self.leave_with(buffer);
                    }
                    largest = largest.max(length);
                    buffer.advance(4);
                    let frame = buffer.split_to(length).freeze();
                    if buffer.is_empty() {
                        // An idle connection holds no buffer.
                        buffer = BytesMut::new();
                    }
                    if let Err(end) = self.start(frame, share.take(), timeouts).await {
                        return end;
                    }
                    continue;
                }
                // A large limit allows the length that a header's first bytes spell.
                Ok(Some(_)) if buffer.len() >= CERTAIN_BYTES && starts_header(&buffer) => {
                    return CloseReason::ProxyHeader;
                }
                Ok(Some(length)) => {
                    if length > FREE_BYTES && share.is_none() {
                        // Move first, because a move may wait for a client that does not read.
                        if self.moves_for(None, length) {
                            return self.leave_with(buffer);
                        }
                        // The box keeps this state out of every connection's task.
                        share = match Box::pin(self.share_for(&buffer, length, timeouts)).await {
                            Ok(share) => share,
                            Err(end) => return end,
                        };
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
                Err(_) if starts_header(&buffer) => return CloseReason::ProxyHeader,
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

    async fn wait_while_muted(&mut self) -> io::Result<()> {
        while let Some(end) = self.service.muted_until(&self.input.session) {
            // The box keeps this rare state out of every connection's task.
            Box::pin(muting::wait(
                &self.transport.socket,
                end,
                &self.network.clock,
            ))
            .await
            .inspect_err(|_| self.log_close_while_muted())?;
        }
        Ok(())
    }

    #[cold]
    fn log_close_while_muted(&self) {
        tracing::info!(
            user = strandline_security::short_name(self.client.principal.name()),
            client_id = S::client_id(&self.input.session),
            peer = %self.client.peer,
            "a throttled client closed its connection: its unread requests are discarded, even records with acks=0"
        );
    }

    /// Returns `true` if the connection must move to other threads before it reads a request of this length.
    fn moves_for(&mut self, api: Option<Api>, length: usize) -> bool {
        let best = match length > FREE_BYTES {
            true => Place::Workers,
            false => Place::for_request(api).after_response(self.in_flight.take_largest_response()),
        };
        let is_idle = self.in_flight.count() == 0;
        self.input
            .placement
            .moves_for(best, is_idle, &self.network.event_loop)
    }

    /// Keeps the bytes that have arrived for the reader on the other threads.
    fn leave_with(self, buffer: BytesMut) -> CloseReason {
        self.input.buffer = buffer;
        CloseReason::Moves
    }

    /// Makes room in `buffer` and appends input to it without waiting.
    fn try_read(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        if buffer.is_empty() {
            buffer.reserve(self.first_read_bytes());
        } else if buffer.capacity() - buffer.len() < 4096 {
            buffer.reserve(READ_BYTES);
        }
        self.last_read_bytes = self.transport.try_read(buffer)?;
        Ok(self.last_read_bytes)
    }

    /// Returns the room for the first read of a request, which is probably as large as the last read.
    fn first_read_bytes(&self) -> usize {
        // A small read over TLS allocates exactly what it decrypts.
        if self.transport.tls.is_some() && self.last_read_bytes < RECORD_BYTES {
            return 0;
        }
        let is_enough = |bytes: &usize| self.last_read_bytes <= bytes / 2;
        SMALL_READ_BYTES
            .into_iter()
            .find(is_enough)
            .unwrap_or(READ_BYTES)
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
        match self
            .input
            .login
            .as_mut()
            .filter(|login| login.is_renewing())
        {
            None => Ok(readable.await?),
            // The box keeps this rare state out of every connection's task.
            Some(login) => tokio::select! {
                ready = readable => Ok(ready?),
                () = Box::pin(login.time_out(self.in_flight)) => Err(CloseReason::SessionEnded),
            },
        }
    }

    /// Starts a request that was received completely.
    async fn start(
        &mut self,
        frame: Bytes,
        mut share: Option<Share>,
        timeouts: &ClientTimeouts<'_>,
    ) -> Result<(), CloseReason> {
        let length = frame.len();
        self.network.metrics.bytes_in(length + 4);
        let (header, body) = parse_header(frame).map_err(CloseReason::Wire)?;
        let api = header.api.api;
        let weight = weight(api, length);
        if share.is_none() && self.in_flight.would_need_share(weight) {
            Box::pin(self.wait_for_long_polls(timeouts)).await?;
        }
        self.produces_in_a_row = match api {
            Api::Produce => {
                self.network.produces.increment();
                self.produces_in_a_row.saturating_add(1)
            }
            _ => 0,
        };
        // Reserve the queue slot first, so that responses keep the order of the requests.
        if self.must_wait_for_room(Some(api)) {
            Box::pin(self.wait_for_room(Some(api))).await;
        }
        let Ok(permit) = self.slots.reserve().await else {
            return Err(CloseReason::ClosedByClient);
        };
        // Reserve memory before decoding. If the client does not read its responses, the connection
        // then waits here instead of decoding more requests.
        let Some(room) = self.in_flight.begin(weight).await else {
            return Err(CloseReason::ClosedByClient);
        };
        // A small long poll could keep its share for any time, so it gets none. A connection has
        // only one of these beyond its free bytes, because the next request waits above.
        let long_poll = LongPoll::of(api);
        let is_small_long_poll = long_poll.is_some() && length <= FREE_BYTES;
        if share.is_none() && self.in_flight.needs_share() && !is_small_long_poll {
            let bytes = if api == Api::Produce { weight } else { length };
            share = Some(self.network.memory.for_request(Some(api), bytes).await);
        }
        let entries = match length > HARMLESS_BYTES {
            true => self.network.memory.for_entries(&header, &body).await,
            false => None,
        };
        let Input {
            login,
            session,
            placement,
            ..
        } = &mut *self.input;
        let mut reply = None;
        if let Some(login) = login {
            reply = match login.intercepts(&header, self.in_flight) {
                // The box keeps this rare state out of every connection's task.
                true => Some(Box::pin(login.request(&header, body.clone())).await),
                false => login.check_expiry(&header),
            };
        }
        let is_last = reply.as_ref().is_some_and(|reply| reply.is_last);
        let began = self.network.clock.instant();
        let slot = match reply {
            None => self.service.start(self.client, session, header, body).await,
            Some(reply) => Ok(login_slot(reply, self.network.clock.clone())),
        };
        placement.note_start(self.network.clock.since(began));
        if let Some((remaining, share)) = S::take_remaining_bytes(session).zip(share.as_mut()) {
            share.resize(weight.min(MIN_PRODUCE_BYTES + remaining));
        }
        permit.send((
            slot.map_err(CloseReason::Wire)?,
            Weight {
                _room: room,
                share,
                entries,
                long_poll,
            },
        ));
        if is_last {
            return Err(CloseReason::SessionEnded);
        }
        Ok(())
    }

    /// Reserves memory for a large request that starts with `bytes`. Returns `None` until the API
    /// key has arrived.
    async fn share_for(
        &mut self,
        bytes: &[u8],
        length: usize,
        timeouts: &ClientTimeouts<'_>,
    ) -> Result<Option<Share>, CloseReason> {
        let Some(key) = api_key(bytes) else {
            return Ok(None);
        };
        self.wait_for_long_polls(timeouts).await?;
        // A client that does not read its responses must not hold memory while its queue is full.
        let api = served(key).map(|row| row.api);
        if self.must_wait_for_room(api) {
            self.wait_for_room(api).await;
        }
        Ok(Some(self.network.memory.for_request(api, length).await))
    }

    fn must_wait_for_room(&self, api: Option<Api>) -> bool {
        self.slots.capacity() < free_slots_for(api)
    }

    /// Waits until the queue of responses is short enough for a request.
    async fn wait_for_room(&mut self, api: Option<Api>) {
        drop(self.slots.reserve_many(free_slots_for(api)).await);
    }

    /// Waits for all earlier responses, unless only produce requests are in flight. A request must
    /// not hold memory while a fetch delays it, because the client chooses how long that takes.
    async fn wait_for_long_polls(
        &mut self,
        timeouts: &ClientTimeouts<'_>,
    ) -> Result<(), CloseReason> {
        let is_ready = self.in_flight.count() <= self.produces_in_a_row
            || timeouts.earlier_responses(&self.transport.socket).await;
        is_ready.then_some(()).ok_or(CloseReason::ClosedByClient)
    }
}

/// Returns the API key of the request that starts with `bytes`, once the key has arrived.
fn api_key(bytes: &[u8]) -> Option<i16> {
    Some(i16::from_be_bytes(*bytes.get(4..)?.first_chunk()?))
}

fn login_slot(reply: Reply, clock: Clock) -> Slot {
    Slot::pending(async move { Outcome::frame(reply.delayed(clock).await) })
}

/// Estimates the memory of a decoded request, which counts towards its connection's limit.
fn weight(api: Api, length: usize) -> usize {
    match api {
        Api::Produce => length.max(MIN_PRODUCE_BYTES),
        _ => length.saturating_mul(DECODE_GROWTH_FACTOR),
    }
}

fn free_slots_for(api: Option<Api>) -> usize {
    match api {
        Some(Api::Produce) => 1,
        _ => MAX_PRODUCES - MAX_OTHERS + 1,
    }
}
