//! Tests of TLS listeners, from the handshake to the service and back.

use std::io::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use strandline_config::LiveConfig;
use strandline_config::testing::broker_config;
use strandline_env::{Clock, Pool, PoolOptions, Shutdown, Tasks};
use strandline_security::{NodeUsers, SaslMetrics, TlsContexts};
use strandline_telemetry::MetricsRegistry;
use strandline_wire::{RequestHeader, WireError};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::{
    ClientConnection, FileRange, Network, NetworkMetrics, OpenListeners, Outcome, Part, Security,
    Service, Slot,
};

/// Responds with the principal, the request's body from memory, and the same body from a file.
struct Echo {
    /// Bytes that the file lacks at its end.
    missing: usize,
}

impl Service for Echo {
    type Session = ();

    async fn start(
        self: &Arc<Self>,
        client: &ClientConnection,
        _session: &mut (),
        _: RequestHeader,
        body: Bytes,
    ) -> Result<Slot, WireError> {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"skipped").unwrap();
        file.write_all(&body[..body.len() - self.missing]).unwrap();
        // Evict the file from the page cache, so that the I/O pool has to read its start.
        file.sync_all().unwrap();
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
        let range = FileRange {
            file: Arc::new(file),
            position: 7,
            len: body.len(),
        };
        let principal = Part::Bytes(client.principal.to_string().into());
        let parts = vec![principal, Part::Bytes(body), Part::File(range)];
        Ok(Slot::Ready(Outcome::Response(parts, Vec::new())))
    }
}

/// Opens a listener and connects to it as `User:broker`.
async fn connect(service: Echo) -> (impl AsyncRead + AsyncWrite + Unpin, Arc<Network>) {
    let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata");
    let flags = vec![
        "listeners=SSL://127.0.0.1:0".to_owned(),
        "ssl.client.auth=required".to_owned(),
        "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/".to_owned(),
        format!("ssl.keystore.location={stores}/broker.pem"),
        format!("ssl.truststore.location={stores}/ca.pem"),
    ];
    let config = LiveConfig::new(broker_config(flags).unwrap());
    let registry = MetricsRegistry::new();
    let clock = Clock::system();
    let tls = Arc::new(TlsContexts::new(&registry, clock.clone()));
    let io = Pool::start(&PoolOptions {
        name: "io",
        threads: 1,
        queue: 1,
        niceness: 0,
    })
    .unwrap();
    let metrics = NetworkMetrics::register(&registry);
    let network = Arc::new(Network::new(
        Arc::new(config),
        clock,
        metrics,
        1024,
        Security {
            tls,
            scram: Arc::new(NodeUsers::default()),
            sasl_metrics: SaslMetrics::register(&registry),
            audit: strandline_security::AuditLog::default(),
        },
        io,
    ));
    let listeners = OpenListeners::new(Arc::clone(&network), Tasks::new(), &Shutdown::new());
    listeners
        .follow_settings(&Arc::new(service), Vec::new())
        .await;
    let socket = TcpStream::connect(listeners.bound()[0]).await.unwrap();
    let context = network.tls.get("SSL").unwrap();
    (
        crate::tls::connect(&context, "localhost", socket)
            .await
            .unwrap(),
        network,
    )
}

/// Returns an ApiVersions frame with a body of this size, and the response of [`Echo`].
fn exchange(size: usize) -> (Vec<u8>, Vec<u8>) {
    let body: Vec<u8> = (0..size).map(|i| (i % 251) as u8).collect();
    let length = u32::try_from(10 + size).unwrap().to_be_bytes();
    let request = [&length[..], &[0, 18, 0, 0, 0, 0, 0, 1, 0, 0], &body].concat();
    (request, [&b"User:broker"[..], &body, &body].concat())
}

#[tokio::test]
async fn pipelined_requests_carry_the_principal_and_get_all_responses_after_a_half_close() {
    let (stream, network) = connect(Echo { missing: 0 }).await;
    let sizes = [0, 1, 16_370, 16_384, 70_000, 9_000_000, 3, 262_144, 500];
    let (requests, responses): (Vec<_>, Vec<_>) = sizes.map(exchange).into_iter().unzip();
    let (mut from, mut to) = tokio::io::split(stream);
    let send = async {
        to.write_all(&requests.concat()).await.unwrap();
        to.shutdown().await.unwrap();
    };
    let mut received = Vec::new();
    let ((), read) = tokio::join!(send, from.read_to_end(&mut received));
    read.unwrap();
    assert!(received == responses.concat(), "the bytes differ");
    assert_eq!(network.memory.used_bytes(), 0);
}

#[tokio::test]
async fn a_file_that_is_shorter_than_its_range_closes_the_connection() {
    let (mut stream, _network) = connect(Echo { missing: 1 }).await;
    let (request, response) = exchange(1000);
    stream.write_all(&request).await.unwrap();
    stream.flush().await.unwrap();
    let mut received = Vec::new();
    stream.read_to_end(&mut received).await.unwrap();
    assert!(received.len() < response.len() && response.starts_with(&received));
}
