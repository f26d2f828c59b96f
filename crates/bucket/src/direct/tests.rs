//! Tests of direct reads against a scripted store.

use futures::{StreamExt, TryStreamExt};
use object_store::aws::AmazonS3Builder;
use object_store::path::Path;
use object_store::{BackoffConfig, GetOptions, GetRange, ObjectStore, RetryConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::*;

const SIZE: usize = 600_000;

fn content() -> Vec<u8> {
    (0..SIZE).map(|n| (n * 31 % 251) as u8).collect()
}

/// How the store handles one request.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Act {
    /// Sends the whole response.
    Good,
    /// Sends the whole response, then closes the connection without notice.
    GoodThenClosed,
    /// Sends half of the body, then closes the connection.
    Half,
    /// Sends a chunked body without a length.
    Chunked,
    Missing,
    /// Closes the connection without responding.
    Closed,
}

struct Store {
    client: Arc<dyn ObjectStore>,
    /// Yields the number of accepted connections when the script has finished.
    connections: JoinHandle<usize>,
}

/// Starts a store that handles requests one at a time, following `acts`.
async fn store(acts: &'static [Act]) -> Store {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let connections = tokio::spawn(async move {
        let (mut acts, mut connections) = (acts.iter(), 0);
        let mut current: Option<TcpStream> = None;
        while acts.len() > 0 {
            let mut socket = match current.take() {
                Some(socket) => socket,
                None => {
                    connections += 1;
                    listener.accept().await.unwrap().0
                }
            };
            let Some(request) = request(&mut socket).await else {
                continue;
            };
            assert!(request.starts_with("GET /bucket/key HTTP/1.1"), "{request}");
            assert_eq!(request.matches("\r\nhost: ").count(), 1, "{request}");
            assert!(
                request.contains("\r\nrange: bytes=0-599999\r\n"),
                "{request}"
            );
            let act = *acts.next().unwrap();
            if respond(&mut socket, act).await {
                current = Some(socket);
            }
        }
        connections
    });
    let client = AmazonS3Builder::new()
        .with_bucket_name("bucket")
        .with_endpoint(format!("http://{address}"))
        .with_access_key_id("id")
        .with_secret_access_key("secret")
        .with_allow_http(true)
        .with_retry(RetryConfig {
            backoff: BackoffConfig::default(),
            max_retries: 0,
            retry_timeout: std::time::Duration::from_secs(5),
        })
        .with_http_connector(DirectConnector {
            pool: BufferPool::new(Clock::system()),
            clock: Clock::system(),
        })
        .build()
        .unwrap();
    Store {
        client: Arc::new(client),
        connections,
    }
}

/// Reads the next request head. Returns `None` at EOF.
async fn request(socket: &mut TcpStream) -> Option<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(socket.read_u8().await.ok()?);
    }
    Some(String::from_utf8(head).unwrap().to_lowercase().replacen(
        "get /bucket/key http/1.1",
        "GET /bucket/key HTTP/1.1",
        1,
    ))
}

/// Sends the response. Returns `true` if the connection stays open.
async fn respond(socket: &mut TcpStream, act: Act) -> bool {
    let head = |status: &str, more: &str| {
        format!(
            "HTTP/1.1 {status}\r\nlast-modified: Mon, 30 Nov 2026 00:00:00 GMT\r\netag: \"1\"\r\n\
             content-range: bytes 0-599999/600000\r\n{more}\r\n"
        )
    };
    let whole = head("206 Partial Content", "content-length: 600000\r\n");
    let content = content();
    let (head, body, stays) = match act {
        Act::Good => (whole, &content[..], true),
        Act::GoodThenClosed => (whole, &content[..], false),
        Act::Half => (whole, &content[..SIZE / 2], false),
        Act::Closed => return false,
        Act::Missing => {
            let head = "HTTP/1.1 404 Not Found\r\ncontent-length: 2\r\n\r\n";
            (head.to_owned(), &b"no"[..], true)
        }
        Act::Chunked => {
            let chunked = head("206 Partial Content", "transfer-encoding: chunked\r\n");
            let size = format!("{SIZE:x}\r\n");
            socket
                .write_all((chunked + &size).as_bytes())
                .await
                .unwrap();
            // The client may have disconnected already.
            let _ = socket.write_all(&content).await;
            let _ = socket.write_all(b"\r\n0\r\n\r\n").await;
            return false;
        }
    };
    socket.write_all(head.as_bytes()).await.unwrap();
    // Send the body in two parts. The first arrives together with the head.
    let (first, second) = body.split_at(body.len() / 3);
    socket.write_all(first).await.unwrap();
    tokio::task::yield_now().await;
    socket.write_all(second).await.unwrap();
    stays
}

async fn read(store: &Store) -> object_store::Result<Vec<u8>> {
    let options = GetOptions {
        range: Some(GetRange::Bounded(0..SIZE as u64)),
        ..GetOptions::default()
    };
    let got = store.client.get_opts(&Path::from("key"), options).await?;
    assert_eq!(got.meta.size, SIZE as u64);
    let mut body = got.into_stream();
    let mut all = Vec::new();
    while let Some(part) = body.try_next().await? {
        all.extend_from_slice(&part);
    }
    assert!(body.next().await.is_none());
    Ok(all)
}

#[tokio::test]
async fn connections_are_reused_and_replaced_when_closed() {
    use Act::{Closed, Good, GoodThenClosed};
    let store = store(&[Good, Good, GoodThenClosed, Good, Closed, Good]).await;
    for _ in 0..3 {
        assert_eq!(read(&store).await.unwrap(), content());
    }
    // The store disconnects after the third response and on the fifth request. The client
    // reconnects both times.
    assert_eq!(read(&store).await.unwrap(), content());
    assert_eq!(read(&store).await.unwrap(), content());
    assert_eq!(store.connections.await.unwrap(), 3);
}

#[tokio::test]
async fn response_without_a_length_falls_back_to_the_library() {
    let store = store(&[Act::Chunked, Act::Chunked]).await;
    let error = read(&store).await.unwrap_err();
    assert!(error.to_string().contains("Content-Length"), "{error}");
    assert_eq!(store.connections.await.unwrap(), 2);
}

#[tokio::test]
async fn store_errors_reach_the_caller() {
    let store = store(&[Act::Missing, Act::Good]).await;
    let error = read(&store).await.unwrap_err();
    assert!(
        matches!(error, object_store::Error::NotFound { .. }),
        "{error}"
    );
    assert_eq!(read(&store).await.unwrap(), content());
    assert_eq!(store.connections.await.unwrap(), 1);
}

#[tokio::test]
async fn truncated_body_is_an_error() {
    let store = store(&[Act::Half]).await;
    assert!(read(&store).await.is_err());
}
