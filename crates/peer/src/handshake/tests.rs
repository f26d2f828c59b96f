//! Tests both sides of the handshake over an in-memory connection.

use std::sync::Arc;

use tokio::io::DuplexStream;

use super::*;
use crate::identity::ClusterSecret;

fn options(node_id: i32, secret: Option<&str>) -> PeerOptions {
    let identity = NodeIdentity {
        node_id,
        directory_id: "directory".to_owned(),
        cluster_id: None,
    };
    PeerOptions {
        identity: Arc::new(move || identity.clone()),
        secret: secret.map(ClusterSecret::new),
        ..PeerOptions::default()
    }
}

fn admit(_: &NodeIdentity) -> Result<(), String> {
    Ok(())
}

async fn serve(
    mut socket: DuplexStream,
    secret: Option<&str>,
) -> Result<Agreement, HandshakeError> {
    let agreed = accept(&mut socket, &options(1, secret), true, admit).await?;
    Ok(agreed.0)
}

/// Runs a handshake with these secrets. Returns the peer's node id or the error text for each side.
async fn texts(client: Option<&str>, server: Option<&str>) -> [String; 2] {
    let (mut socket, other) = tokio::io::duplex(64);
    let own = options(2, client);
    let (initiated, served) = tokio::join!(initiate(&mut socket, &own), serve(other, server));
    [initiated, served].map(|result| match result {
        Ok(agreement) => agreement.peer.node_id.to_string(),
        Err(error) => error.to_string(),
    })
}

/// Prefixes a message with its length.
fn framed(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u16).to_be_bytes(), message].concat()
}

fn hello(versions: std::ops::RangeInclusive<u16>) -> Vec<u8> {
    let hello = Hello {
        versions,
        has_secret: true,
        nonce: [7; 32],
    };
    [&MAGIC[..], &framed(&hello.encode())].concat()
}

/// Sends bytes to a server that has a secret. Returns its response and its handshake error.
async fn response_to(sent: &[u8]) -> (Vec<u8>, String) {
    let (mut socket, other) = tokio::io::duplex(10_000);
    socket.write_all(sent).await.unwrap();
    socket.shutdown().await.unwrap();
    let end = serve(other, Some("secret")).await.unwrap_err().to_string();
    let mut received = Vec::new();
    socket.read_to_end(&mut received).await.unwrap();
    (received, end)
}

#[tokio::test]
async fn handshake_succeeds_with_equal_secrets_or_no_secrets() {
    assert_eq!(texts(Some("a"), Some("a")).await, ["1", "2"]);
    assert_eq!(texts(None, None).await, ["1", "2"]);
    assert_eq!(texts(Some(""), None).await, ["1", "2"], "an empty secret");
}

#[tokio::test]
async fn both_sides_report_a_secret_mismatch() {
    let different = "the two nodes have different values of strandline.cluster.secret";
    assert_eq!(texts(Some("a"), Some("b")).await, [different; 2]);
    let only_client =
        "the connecting node has strandline.cluster.secret set, but the listening node does not";
    assert_eq!(texts(Some("a"), None).await, [only_client; 2]);
    let only_server =
        "the listening node has strandline.cluster.secret set, but the connecting node does not";
    assert_eq!(texts(None, Some("a")).await, [only_server; 2]);
}

#[tokio::test]
async fn an_unknown_version_is_refused_with_a_reason() {
    let (received, end) = response_to(&hello(2..=3)).await;
    let expected = "the connecting node speaks versions 2 to 3 of the peer protocol, but the listening node speaks 1 to 1";
    assert_eq!(end, expected);
    let refusal = framed(&messages::encode_refusal(expected));
    assert_eq!(received, [&MAGIC[..], &refusal].concat());
    // A newer node that also supports version 1 passes the version check.
    let (_, end) = response_to(&hello(1..=3)).await;
    assert!(!end.contains("version"), "{end}");
}

#[tokio::test]
async fn replayed_handshake_is_rejected() {
    // Record the client's bytes during a successful handshake.
    let (mut client, mut near) = tokio::io::duplex(10_000);
    let (mut far, server) = tokio::io::duplex(10_000);
    let own = options(2, Some("secret"));
    let record = async {
        let mut recorded = Vec::new();
        let (mut from_client, mut to_client) = tokio::io::split(&mut near);
        let (mut from_server, mut to_server) = tokio::io::split(&mut far);
        let forward = async {
            let mut buffer = [0; 100];
            while let Ok(read @ 1..) = from_client.read(&mut buffer).await {
                recorded.extend(&buffer[..read]);
                to_server.write_all(&buffer[..read]).await.unwrap();
            }
        };
        let back = tokio::io::copy(&mut from_server, &mut to_client);
        let _ = tokio::join!(forward, back);
        recorded
    };
    let initiate = async {
        let initiated = initiate(&mut client, &own).await;
        drop(client);
        initiated
    };
    let (initiated, served, recorded) =
        tokio::join!(initiate, serve(server, Some("secret")), record);
    assert_eq!(initiated.unwrap().peer.node_id, 1);
    assert_eq!(served.unwrap().peer.node_id, 2);

    let (received, end) = response_to(&recorded).await;
    assert_eq!(end, DIFFERENT_SECRETS);
    // The server sent only its hello and the refusal.
    let refusal = framed(&messages::encode_refusal(DIFFERENT_SECRETS));
    assert_eq!(received.len(), hello(1..=1).len() + refusal.len());
    assert!(received.ends_with(&refusal));
}

#[tokio::test]
async fn client_rejects_a_reflected_proof() {
    let (mut client, mut server) = tokio::io::duplex(10_000);
    let own = options(2, Some("secret"));
    let mirror = async {
        let mut theirs = vec![0; hello(1..=1).len()];
        server.read_exact(&mut theirs).await.unwrap();
        server.write_all(&theirs).await.unwrap();
        let length = server.read_u16().await.unwrap();
        let mut introduction = vec![0; usize::from(length)];
        server.read_exact(&mut introduction).await.unwrap();
        server.write_all(&framed(&introduction)).await.unwrap();
    };
    let (initiated, ()) = tokio::join!(initiate(&mut client, &own), mirror);
    assert_eq!(initiated.unwrap_err().to_string(), DIFFERENT_SECRETS);
}

#[tokio::test]
async fn without_a_secret_public_addresses_are_refused() {
    for (secret, expected) in [
        (None, Some(NO_SECRET_FOR_PUBLIC_ADDRESS)),
        (Some("a"), None),
    ] {
        let (mut client, mut server) = tokio::io::duplex(64);
        let own = options(2, secret);
        let other = options(1, secret);
        let accept = accept(&mut server, &other, false, admit);
        let (initiated, _) = tokio::join!(initiate(&mut client, &own), accept);
        assert_eq!(initiated.err().map(|e| e.to_string()).as_deref(), expected);
    }
}

#[tokio::test]
async fn client_receives_the_rejection_reason() {
    let (mut client, mut server) = tokio::io::duplex(64);
    let own = options(2, Some("a"));
    let other = options(1, Some("a"));
    let admit = |peer: &NodeIdentity| Err::<(), _>(format!("{} is not welcome", peer.node_id));
    let accept = accept(&mut server, &other, true, admit);
    let (initiated, accepted) = tokio::join!(initiate(&mut client, &own), accept);
    assert_eq!(initiated.unwrap_err().to_string(), "2 is not welcome");
    assert_eq!(accepted.unwrap_err().to_string(), "2 is not welcome");
}

#[tokio::test]
async fn malformed_handshakes_end_with_an_error() {
    let huge = [&MAGIC[..], &[0xff, 0xff]].concat();
    let wrong_order = [&MAGIC[..], &framed(&messages::encode_refusal("no"))].concat();
    let twice = [hello(1..=1), framed(&hello(1..=1)[10..])].concat();
    for sent in [
        &huge,
        &wrong_order,
        &twice,
        &MAGIC[..].to_vec(),
        &Vec::new(),
    ] {
        response_to(sent).await;
    }
}
