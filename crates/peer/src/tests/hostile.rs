//! Tests the peer server against other protocols and misbehaving nodes.

use bytes::BytesMut;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;
use crate::frame::{self, Kind};
use crate::handshake;

/// Waits until the server closes the connection. Returns the bytes received.
async fn closed(mut socket: TcpStream) -> Vec<u8> {
    let mut received = Vec::new();
    // A connection reset also counts as closed.
    let _ = socket.read_to_end(&mut received).await;
    received
}

async fn still_works(server: &Server) {
    let client = server.client(options(2, Some("secret")));
    assert_eq!(call(&client, "a").await.unwrap(), "a");
}

#[tokio::test]
async fn other_protocols_are_disconnected_without_a_response() {
    let server = Server::start(options(1, Some("secret"))).await;
    let api_versions = b"\0\0\0\x28\0\x12\0\x04\0\0\0\x01";
    for sent in [&b"GET / HTTP/1.1\r\n\r\n"[..], api_versions, &[0xff; 5000]] {
        let mut socket = TcpStream::connect(server.address).await.unwrap();
        socket.write_all(sent).await.unwrap();
        assert_eq!(closed(socket).await, b"");
    }
    still_works(&server).await;
}

#[tokio::test]
async fn incomplete_handshake_times_out() {
    let short_timeout = PeerOptions {
        handshake_timeout: Duration::from_millis(20),
        ..options(1, Some("secret"))
    };
    let server = Server::start(short_timeout).await;
    let mut socket = TcpStream::connect(server.address).await.unwrap();
    socket.write_all(b"SLND").await.unwrap();
    assert_eq!(closed(socket).await, b"");
}

#[tokio::test]
async fn connections_beyond_the_limit_of_handshakes_are_closed() {
    let small = PeerOptions {
        max_handshakes: 1,
        ..options(1, Some("secret"))
    };
    let server = Server::start(small).await;
    let first = TcpStream::connect(server.address).await.unwrap();
    let second = TcpStream::connect(server.address).await.unwrap();
    assert_eq!(closed(second).await, b"");
    drop(first);
}

#[tokio::test]
async fn an_authenticated_node_that_breaks_the_protocol_is_disconnected() {
    let small = PeerOptions {
        max_requests_in_flight: 2,
        max_message_bytes: 100,
        ..options(1, Some("secret"))
    };
    let mut server = Server::start(small).await;
    let frames = |all: &[(u64, Kind, &[u8])]| {
        let mut bytes = BytesMut::new();
        for (id, kind, chunk) in all {
            frame::encode(*id, *kind, true, chunk, &mut bytes);
        }
        bytes
    };
    let hostile = [
        BytesMut::from(&[0xff; 4][..]),
        frames(&[(1, Kind::Response, b"")]),
        frames(&[(1, Kind::Request, &[0; 101])]),
        // The third request exceeds the limit of two in flight.
        frames(&[
            (1, Kind::Request, b"w"),
            (2, Kind::Request, b"w"),
            (3, Kind::Request, b"w"),
        ]),
    ];
    for bytes in hostile {
        let mut socket = TcpStream::connect(server.address).await.unwrap();
        let own = options(2, Some("secret"));
        handshake::initiate(&mut socket, &own).await.unwrap();
        socket.write_all(&bytes).await.unwrap();
        assert_eq!(closed(socket).await, b"");
        while server.event().await != "disconnected 2" {}
    }
    still_works(&server).await;
}

#[tokio::test]
async fn idle_node_is_disconnected_unless_it_pings() {
    let short_timeout = PeerOptions {
        silence_timeout: Duration::from_millis(300),
        ..options(1, None)
    };
    let mut server = Server::start(short_timeout).await;
    let pinging = PeerOptions {
        ping_interval: Duration::from_millis(10),
        ..options(3, None)
    };
    let pinging = server.client(pinging);
    call(&pinging, "a").await.unwrap();
    assert_eq!(server.event().await, "admit 3");
    let mut silent = TcpStream::connect(server.address).await.unwrap();
    handshake::initiate(&mut silent, &options(2, None))
        .await
        .unwrap();
    assert_eq!(server.event().await, "admit 2");
    assert_eq!(server.event().await, "disconnected 2");
    assert_eq!(call(&pinging, "a").await.unwrap(), "a");
    assert!(
        server.events.is_empty(),
        "the idle node had to connect again"
    );
}
