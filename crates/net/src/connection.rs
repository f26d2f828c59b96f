//! Serves one client connection: reads requests and writes the responses in request order.
//!
//! Rules: W-1, W-5, W-6, W-7, W-8, W-9, W-10, Q-20. A produce request is validated and appended when it
//! is read, so several can be in flight. Any other request starts when all earlier responses are
//! ready. Unlike Kafka, the broker does not wait until those responses are sent. One task does both
//! the reading and the writing. Between two requests, the connection may move to other threads.

mod close_reason;
mod reader;
mod responses;

use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::future::poll_fn;
use strandline_env::Clock;
use tokio::io::Interest;
use tokio::sync::mpsc;

use crate::client_timeouts::{ClientTimeouts, IdleTimer, InFlight};
use crate::login::LoggedIn;
use crate::network::Network;
use crate::placement::Place;
use crate::readiness::watch_here;
use crate::service::{ClientConnection, ConnectionTask, Service};
use crate::transport::Transport;
use close_reason::{CloseReason, log_end};
use reader::{Input, MAX_PRODUCES, RequestReader};
use responses::write_responses;

/// Everything that a connection takes along when it moves to other threads.
struct Connection<S: Service> {
    transport: Transport,
    client: ClientConnection,
    input: Input<S>,
    /// On another thread, the connection outlives its task for a moment.
    _serving: tokio::sync::watch::Receiver<()>,
}

/// Serves a connection until either side ends it.
pub(crate) async fn serve<S: Service>(
    transport: Transport,
    client: ClientConnection,
    logged_in: Option<LoggedIn>,
    task: ConnectionTask,
    network: &Arc<Network>,
    service: &Arc<S>,
) {
    let mut connection = Box::new(Connection {
        input: Input::new(logged_in, |greeting| service.open(&client, greeting, task)),
        transport,
        client,
        _serving: network.serving.subscribe(),
    });
    loop {
        match connection.serve_here(network, service).await {
            CloseReason::Moves => {}
            end => return log_end(end, &connection.client, network),
        }
        // The box keeps this state out of every connection's task.
        let away = Box::pin(connection.serve_away(network, service));
        connection = match away.await {
            Some((connection, CloseReason::Moves)) => connection,
            Some((ended, end)) => return log_end(end, &ended.client, network),
            None => return,
        };
        watch_here(&mut connection.transport.socket);
    }
}

impl<S: Service> Connection<S> {
    /// Serves requests in the caller's task, until the connection ends or moves.
    async fn serve_here(&mut self, network: &Network, service: &Arc<S>) -> CloseReason {
        let transport = &self.transport;
        let in_flight = InFlight::default();
        let (slots, responses) = mpsc::channel(MAX_PRODUCES);
        let idle = network.config.connections_max_idle();
        let timeouts = ClientTimeouts::new(&network.clock, idle, &network.memory, &in_flight);
        let read = RequestReader {
            transport,
            client: &self.client,
            network,
            service,
            slots,
            in_flight: &in_flight,
            input: &mut self.input,
            idle_timer: IdleTimer::default(),
            last_read_bytes: 0,
            produces_in_a_row: 0,
        };
        // Pin both halves here. If `run_both` owned them, its state would have room for two copies.
        let read = pin!(read.run(&timeouts));
        let write = pin!(write_responses(
            transport, responses, network, &in_flight, &timeouts
        ));
        let reset = async {
            let _ = Box::pin(transport.socket.ready(Interest::ERROR)).await;
        };
        run_both(read, write, reset, idle, &network.clock).await
    }

    /// Serves requests on the member threads or on the event loop. Returns `None` after a panic, which
    /// closes the connection.
    async fn serve_away(
        mut self: Box<Self>,
        network: &Arc<Network>,
        service: &Arc<S>,
    ) -> Option<(Box<Self>, CloseReason)> {
        let place = self.input.placement.place();
        let own_network = Arc::clone(network);
        let service = Arc::clone(service);
        let served = async move {
            watch_here(&mut self.transport.socket);
            let end = self.serve_here(&own_network, &service).await;
            (self, end)
        };
        match place == Place::EventLoop {
            true => network.event_loop.run("serve small requests", served).await,
            false => {
                network
                    .member_threads
                    .run("serve a group member", served)
                    .await
            }
        }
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
    let mut read = pin!(read);
    let mut write = pin!(write);
    let mut reset = pin!(reset);
    let mut read_end = None;
    let mut drained: Option<Pin<Box<dyn Future<Output = ()> + Send>>> = None;
    poll_fn(|cx| {
        if read_end.is_none()
            && let Poll::Ready(end) = read.as_mut().poll(cx)
        {
            if matches!(end, CloseReason::Io(_)) {
                return Poll::Ready(end);
            }
            let limit = match end {
                CloseReason::Wire(_) | CloseReason::ProxyHeader | CloseReason::SessionEnded => {
                    Some(DRAIN)
                }
                CloseReason::Moves => None,
                _ => idle.map(|idle| idle.max(DRAIN)),
            };
            drained = limit.map(|limit| Box::pin(clock.sleep(limit)) as _);
            read_end = Some(end);
        }
        let is_drained = drained
            .as_mut()
            .is_some_and(|sleep| sleep.as_mut().poll(cx).is_ready());
        if is_drained || read_end.is_some() && reset.as_mut().poll(cx).is_ready() {
            // Responses are lost, so the connection must not continue.
            let end = read_end
                .take()
                .filter(|end| !matches!(end, CloseReason::Moves));
            return Poll::Ready(end.unwrap_or(CloseReason::ClosedByClient));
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

#[cfg(test)]
mod tests {
    use std::future::pending;

    use strandline_wire::parse_header;

    use super::*;

    fn bad_frame() -> CloseReason {
        CloseReason::Wire(parse_header(bytes::Bytes::new()).unwrap_err())
    }

    // W-5, W-7
    #[tokio::test(start_paused = true)]
    async fn responses_drain_for_a_limited_time_after_an_unparsable_request() {
        let minute = Duration::from_secs(60);
        let clock = Clock::system();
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
        let clock = Clock::system();
        let read = async { CloseReason::ClosedByClient };
        let end = run_both(read, pending(), async {}, None, &clock);
        assert!(clock.timeout(DRAIN, end).await.is_ok());
        let end = run_both(
            async { CloseReason::Moves },
            pending(),
            async {},
            None,
            &clock,
        );
        assert!(matches!(end.await, CloseReason::ClosedByClient));
    }

    // W-10
    #[tokio::test(start_paused = true)]
    async fn half_closed_connection_ends_after_the_idle_timeout() {
        let idle = Duration::from_secs(600);
        let clock = Clock::system();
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
