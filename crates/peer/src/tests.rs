//! Tests the peer client and server together over real sockets.

mod hostile;
mod transfer;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_env::{Shutdown, Tasks};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc};

use crate::{ClusterSecret, NodeIdentity, PeerClient, PeerError, PeerOptions, PeerServer};
use crate::{PeerService, Reachability};

/// A timeout that no test reaches.
const LONG: Duration = Duration::from_secs(30);

fn node(node_id: i32) -> NodeIdentity {
    NodeIdentity {
        node_id,
        directory_id: format!("directory-{node_id}"),
        cluster_id: Some("cluster".to_owned()),
    }
}

fn options(node_id: i32, secret: Option<&str>) -> PeerOptions {
    PeerOptions {
        identity: Arc::new(move || node(node_id)),
        secret: secret.map(ClusterSecret::new),
        max_message_bytes: 32 << 20,
        ..PeerOptions::default()
    }
}

/// A service that chooses its behaviour by the first byte of the request.
struct Service {
    /// Requests that begin with `w` wait for a permit.
    gate: Arc<Semaphore>,
    refuses: Mutex<Option<String>>,
    /// Receives events such as `admit 1`, `disconnected 1` and `waiting`.
    events: mpsc::Sender<String>,
}

impl Service {
    fn emit(&self, event: String) {
        self.events.try_send(event).unwrap();
    }
}

impl PeerService for Service {
    fn admit(&self, peer: &NodeIdentity) -> Result<(), String> {
        self.emit(format!("admit {}", peer.node_id));
        self.refuses.lock().clone().map_or(Ok(()), Err)
    }

    fn call(&self, peer: NodeIdentity, request: Bytes) -> BoxFuture<'static, Bytes> {
        match request.first() {
            Some(b'w') => self.emit("waiting".to_owned()),
            Some(b'p') => panic!("panic requested by the test"),
            _ => {}
        }
        let gate = Arc::clone(&self.gate);
        async move {
            match request.first() {
                Some(b'w') => drop(gate.acquire().await),
                Some(b'i') => return peer.to_string().into(),
                _ => {}
            }
            request
        }
        .boxed()
    }

    fn disconnected(&self, peer: &NodeIdentity, has_duplicate_id: bool) {
        let rest = if has_duplicate_id {
            ", duplicate id still connected"
        } else {
            ""
        };
        self.emit(format!("disconnected {}{rest}", peer.node_id));
    }
}

/// A running server.
struct Server {
    address: SocketAddr,
    service: Arc<Service>,
    events: mpsc::Receiver<String>,
    tasks: Tasks,
    shutdown: Shutdown,
}

impl Server {
    async fn start(options: PeerOptions) -> Self {
        Self::start_at("127.0.0.1:0".parse().unwrap(), options).await
    }

    async fn start_at(address: SocketAddr, options: PeerOptions) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, events) = mpsc::channel(10_000);
        let service = Arc::new(Service {
            gate: Arc::new(Semaphore::new(0)),
            refuses: Mutex::default(),
            events: sender,
        });
        let tasks = Tasks::new();
        let shutdown = Shutdown::new();
        let served = Arc::clone(&service) as Arc<dyn PeerService>;
        PeerServer::start(
            listener.into(),
            options,
            served,
            tasks.clone(),
            shutdown.clone(),
        );
        Self {
            address,
            service,
            events,
            tasks,
            shutdown,
        }
    }

    fn client(&self, options: PeerOptions) -> PeerClient {
        PeerClient::new(self.address.to_string(), options)
    }

    async fn event(&mut self) -> String {
        self.events.recv().await.unwrap()
    }

    /// Stops the server, and waits until all of its tasks have ended.
    async fn stop(self) {
        self.shutdown.cancel();
        self.tasks.wait().await;
    }
}

async fn call(client: &PeerClient, request: &'static str) -> Result<Bytes, PeerError> {
    client.call(request.into(), LONG).await
}

#[tokio::test]
async fn call_succeeds_and_nodes_exchange_identities() {
    let mut server = Server::start(options(1, Some("secret"))).await;
    let client = server.client(options(2, Some("secret")));
    assert_eq!(client.peer(), None);
    client.disconnected().await;
    let identity = call(&client, "i").await.unwrap();
    assert_eq!(identity, node(2).to_string());
    assert_eq!(call(&client, "").await.unwrap(), "");
    assert_eq!(client.peer(), Some(node(1)));
    assert_eq!(server.event().await, "admit 2");
    drop(client);
    assert_eq!(server.event().await, "disconnected 2");
    server.stop().await;
}

#[tokio::test]
async fn a_thousand_concurrent_calls_share_one_connection() {
    let mut server = Server::start(options(1, None)).await;
    let limited = PeerOptions {
        max_requests_in_flight: 10,
        ..options(2, None)
    };
    let client = server.client(limited);
    let calls = (0..1000).map(|n| {
        let client = client.clone();
        let request = Bytes::from(format!("number {n}"));
        tokio::spawn(async move { (client.call(request.clone(), LONG).await.unwrap(), request) })
    });
    for call in futures::future::join_all(calls).await {
        let (response, request) = call.unwrap();
        assert_eq!(response, request);
    }
    assert_eq!(server.event().await, "admit 2");
    assert!(server.events.is_empty(), "there was a second connection");
}

#[tokio::test]
async fn a_call_is_lost_when_the_server_dies() {
    let mut server = Server::start(options(1, None)).await;
    let client = server.client(options(2, None));
    let waiting = tokio::spawn({
        let client = client.clone();
        async move { call(&client, "wait").await }
    });
    assert_eq!(server.event().await, "admit 2");
    assert_eq!(server.event().await, "waiting");
    assert_eq!(client.probe(LONG).await, Reachability::Listening);
    let address = server.address;
    server.stop().await;
    let error = waiting.await.unwrap().unwrap_err();
    let closed = "the other node closed the connection";
    assert_eq!(error, PeerError::Lost(closed.to_owned()));
    assert!(error.may_have_happened());
    client.disconnected().await;

    let refused = call(&client, "a").await.unwrap_err();
    assert_eq!(refused, PeerError::ConnectionRefused);
    assert!(!refused.may_have_happened());
    assert_eq!(client.probe(LONG).await, Reachability::Refused);
    assert_eq!(client.peer(), Some(node(1)), "the last identity is kept");

    // Another node takes over the address.
    let _server = Server::start_at(address, options(3, None)).await;
    assert_eq!(call(&client, "a").await.unwrap(), "a");
    assert_eq!(client.peer(), Some(node(3)));
}

#[tokio::test]
async fn a_panicking_service_fails_its_request_only() {
    let server = Server::start(options(1, None)).await;
    let client = server.client(options(2, None));
    let error = call(&client, "panic").await.unwrap_err();
    let expected = "the other node failed: its service panicked";
    assert_eq!(error, PeerError::Lost(expected.to_owned()));
    assert_eq!(call(&client, "a").await.unwrap(), "a");
    let panicked = server.tasks.panicked().now_or_never();
    assert_eq!(
        panicked, None,
        "the panic must not reach the owner of the tasks"
    );
}

#[tokio::test]
async fn a_dropped_or_late_call_leaves_the_connection_usable() {
    let mut server = Server::start(options(1, None)).await;
    let client = server.client(options(2, None));
    call(&client, "a").await.unwrap();
    let late = client.call("w1".into(), Duration::from_millis(1)).await;
    assert!(matches!(late, Err(PeerError::Lost(_))), "{late:?}");
    let dropped = tokio::spawn({
        let client = client.clone();
        async move { call(&client, "w2").await }
    });
    for expected in ["admit 2", "waiting", "waiting"] {
        assert_eq!(server.event().await, expected);
    }
    dropped.abort();
    server.service.gate.add_permits(1);
    assert_eq!(call(&client, "w3").await.unwrap(), "w3");
    assert_eq!(server.event().await, "waiting");
    assert!(server.events.is_empty(), "there was a second connection");
}

#[tokio::test]
async fn a_node_is_disconnected_when_its_last_connection_ends() {
    let mut server = Server::start(options(1, None)).await;
    let [first, second] = [(); 2].map(|()| server.client(options(2, None)));
    call(&first, "a").await.unwrap();
    call(&second, "a").await.unwrap();
    drop(first);
    let other = server.client(options(3, None));
    call(&other, "a").await.unwrap();
    drop(second);
    for expected in ["admit 2", "admit 2", "admit 3", "disconnected 2"] {
        assert_eq!(server.event().await, expected);
    }
}

#[tokio::test]
async fn directory_id_distinguishes_nodes_with_the_same_node_id() {
    let mut server = Server::start(options(1, None)).await;
    let copied = NodeIdentity {
        directory_id: "another".to_owned(),
        ..node(2)
    };
    let other = PeerOptions {
        identity: Arc::new(move || copied.clone()),
        ..options(2, None)
    };
    let first = server.client(options(2, None));
    let second = server.client(other);
    call(&first, "a").await.unwrap();
    call(&second, "a").await.unwrap();
    drop(second);
    for expected in [
        "admit 2",
        "admit 2",
        "disconnected 2, duplicate id still connected",
    ] {
        assert_eq!(server.event().await, expected);
    }
    drop(first);
    assert_eq!(server.event().await, "disconnected 2");
}

#[tokio::test]
async fn each_handshake_sends_the_current_identity() {
    let server = Server::start(options(1, None)).await;
    let identity = Arc::new(Mutex::new(node(2)));
    identity.lock().cluster_id = None;
    let current = Arc::clone(&identity);
    let own = PeerOptions {
        identity: Arc::new(move || current.lock().clone()),
        ..options(2, None)
    };
    let before = node(2)
        .to_string()
        .replace("cluster cluster", "cluster none yet");
    assert_eq!(
        call(&server.client(own.clone()), "i").await.unwrap(),
        before
    );
    identity.lock().cluster_id = node(2).cluster_id;
    assert_eq!(
        call(&server.client(own), "i").await.unwrap(),
        node(2).to_string()
    );
}

#[tokio::test]
async fn rejected_node_receives_the_reason() {
    let mut server = Server::start(options(1, None)).await;
    *server.service.refuses.lock() = Some("another cluster".to_owned());
    let client = server.client(options(2, None));
    let rejected = PeerError::Rejected("another cluster".to_owned());
    assert_eq!(call(&client, "a").await, Err(rejected));
    *server.service.refuses.lock() = None;
    assert_eq!(call(&client, "a").await.unwrap(), "a");
    drop(client);
    for expected in ["admit 2", "admit 2", "disconnected 2"] {
        assert_eq!(server.event().await, expected);
    }
}

#[tokio::test]
async fn timeout_before_sending_returns_timeout_error() {
    // This listener never responds.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let client = PeerClient::new(address, options(2, None));
    let error = client.call("a".into(), Duration::from_millis(10)).await;
    assert_eq!(error, Err(PeerError::Timeout));
}

//
#[tokio::test]
async fn a_connection_to_the_wrong_node_is_closed_before_any_request() {
    let mut server = Server::start(options(2, None)).await;
    let address = server.address.to_string();
    let client = |id| PeerClient::for_node(address.clone(), Some(id), options(1, None));
    let wrong = client(3);
    for _ in 0..2 {
        let error = wrong.call("hello".into(), LONG).await.unwrap_err();
        assert!(error.to_string().contains("node 2 instead of node 3"));
        assert!(!error.may_have_happened());
        assert_eq!(server.events.recv().await.unwrap(), "admit 1");
        assert_eq!(server.events.recv().await.unwrap(), "disconnected 1");
    }
    assert_eq!(client(2).call("hello".into(), LONG).await.unwrap(), "hello");
}
