//! Fuzzes the peer server's handshake and framing.
//!
//! The first byte selects whether a valid handshake comes first, and whether the client finally
//! closes the connection or stays silent. The second byte sets how many bytes arrive at a time.
//!
//! The server must not panic or allocate much more than the input size. The connection must end,
//! and the server's output must be well-formed.
#![no_main]

#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;

use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use libfuzzer_sys::fuzz_target;
use strandline_peer::{NodeIdentity, PeerOptions, PeerService, testing};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

const MAGIC: &[u8] = b"SLNDPEER";
/// Size of a response that needs more than one chunk.
const LARGE_BYTES: usize = 300 << 10;
/// Allowance for buffers whose size does not depend on the input.
const FIXED_OVERHEAD_BYTES: usize = 2 * LARGE_BYTES;

fuzz_target!(|data: &[u8]| {
    let [mode, piece, bytes @ ..] = data else {
        return;
    };
    let mut sent = Vec::new();
    if mode & 1 == 1 {
        sent.extend(handshake());
    }
    sent.extend(bytes);
    let falls_silent = mode & 2 == 2;
    // The paused clock advances when all tasks are idle, so timeouts take no real time.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    let piece = 1 + usize::from(*piece);
    let exchange = exchange(&sent, piece, falls_silent);
    let (received, allocated) = counted::count(|| runtime.block_on(exchange));
    assert!(
        allocated.largest <= FIXED_OVERHEAD_BYTES + 4 * (data.len() + received.len()),
        "{allocated:?}"
    );
    check(&received);
});

/// Returns the handshake bytes of a client without a secret.
fn handshake() -> Vec<u8> {
    let hello = [&[1, 0, 1, 0, 1, 0][..], &[7; 32]].concat();
    let introduction = [
        &[2, 0, 0, 0, 9][..],
        &[0, 1, b'd', 0, 1, b'c'],
        &[0xff; 8],
        &[0; 32],
    ]
    .concat();
    let framed = |message: Vec<u8>| [vec![0, message.len() as u8], message].concat();
    [MAGIC.to_vec(), framed(hello), framed(introduction)].concat()
}

/// Sends the bytes to a server and returns all of the server's output.
async fn exchange(sent: &[u8], piece: usize, falls_silent: bool) -> Vec<u8> {
    let (client, server) = tokio::io::duplex(piece);
    let (mut from_server, mut to_server) = tokio::io::split(client);
    let send = async {
        // The server may close the connection before it has read everything.
        let is_sent = to_server.write_all(sent).await.is_ok();
        if is_sent && !falls_silent {
            let _ = to_server.shutdown().await;
        }
    };
    let receive = async {
        let mut received = Vec::new();
        let _ = from_server.read_to_end(&mut received).await;
        received
    };
    let options = PeerOptions {
        max_message_bytes: 1 << 30,
        max_requests_in_flight: 8,
        ..PeerOptions::default()
    };
    let serve = testing::serve(server, options, Arc::new(Service));
    futures::future::join3(send, receive, serve).await.1
}

struct Service;

impl PeerService for Service {
    fn admit(&self, peer: &NodeIdentity) -> Result<(), String> {
        if peer.node_id < 0 {
            return Err(format!("{peer} has a negative id"));
        }
        Ok(())
    }

    fn call(&self, _peer: NodeIdentity, request: Bytes) -> BoxFuture<'static, Bytes> {
        match request.first() {
            Some(b'w') => futures::future::pending().boxed(),
            Some(b'l') => async { vec![0; LARGE_BYTES].into() }.boxed(),
            _ => async { request }.boxed(),
        }
    }

    fn disconnected(&self, _peer: &NodeIdentity, _has_other_connection: bool) {}
}

/// Checks the server's output against `docs/formats/peer-protocol.md`. The last message may be
/// incomplete.
fn check(mut bytes: &[u8]) {
    if bytes.is_empty() {
        return;
    }
    assert!(bytes.starts_with(MAGIC) || MAGIC.starts_with(bytes));
    bytes = bytes.get(MAGIC.len()..).unwrap_or_default();
    for expected in [1, 2] {
        let Some(length) = bytes.try_get_u16().ok().map(usize::from) else {
            return;
        };
        let Some((message, rest)) = bytes.split_at_checked(length) else {
            return;
        };
        bytes = rest;
        if message[0] == 3 {
            assert!(bytes.is_empty(), "unexpected bytes after a rejection");
            return;
        }
        assert_eq!(message[0], expected);
    }
    while let Ok(length) = bytes.try_get_u32() {
        let length = length as usize;
        assert!((9..=9 + (256 << 10)).contains(&length), "{length}");
        if let Some(kind) = bytes.get(8) {
            assert!(matches!(kind & 0x7f, 2..=4), "{kind}");
        }
        bytes = bytes.get(length..).unwrap_or_default();
    }
}
