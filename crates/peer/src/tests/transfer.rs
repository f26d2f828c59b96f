//! Tests large peer messages and the message size limit.

use std::pin::pin;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;

const MIB: usize = 1 << 20;

/// Forwards one connection to `to`. Each byte sent to the server consumes a permit.
async fn relay(to: SocketAddr, permits: Arc<Semaphore>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (client, _) = listener.accept().await.unwrap();
        let server = TcpStream::connect(to).await.unwrap();
        let (mut from_client, mut to_client) = client.into_split();
        let (mut from_server, mut to_server) = server.into_split();
        let back = tokio::io::copy(&mut from_server, &mut to_client);
        let forward = async {
            let mut buffer = vec![0; 64 << 10];
            loop {
                let read = from_client.read(&mut buffer).await.unwrap();
                if read == 0 {
                    return;
                }
                let permits = permits.acquire_many(read as u32).await.unwrap();
                permits.forget();
                to_server.write_all(&buffer[..read]).await.unwrap();
            }
        };
        futures::future::join(back, forward).await
    });
    address
}

fn large_options(node_id: i32) -> PeerOptions {
    PeerOptions {
        max_message_bytes: 64 * MIB,
        ..options(node_id, None)
    }
}

#[tokio::test]
async fn large_call_does_not_block_a_small_call() {
    // This blocks the runtime, so an open connection would miss its pings.
    let request: Bytes = (0..60 * MIB).map(|n| (n / 1000) as u8).collect();
    let server = Server::start(large_options(1)).await;
    // The relay forwards only half of the large request. That half exceeds the socket buffers, so
    // the small request is sent before the relay stalls.
    let permits = Arc::new(Semaphore::new(30 * MIB));
    let address = relay(server.address, Arc::clone(&permits)).await;
    let client = PeerClient::new(address.to_string(), large_options(2));
    call(&client, "a").await.unwrap();

    let mut large = pin!(client.call(request.clone(), LONG));
    assert!(futures::poll!(large.as_mut()).is_pending());
    assert_eq!(call(&client, "small").await.unwrap(), "small");
    permits.add_permits(60 * MIB);
    assert!(large.await.unwrap() == request, "the response differs");
}

#[tokio::test]
async fn the_smaller_limit_of_the_two_nodes_applies() {
    let small = PeerOptions {
        max_message_bytes: 10,
        ..options(1, None)
    };
    let server = Server::start(small).await;
    let client = server.client(options(2, None));
    let error = call(&client, "elevenbytes").await.unwrap_err();
    let expected = PeerError::TooLarge {
        bytes: 11,
        limit: 10,
    };
    assert_eq!(error, expected);
    assert_eq!(call(&client, "ten bytes!").await.unwrap(), "ten bytes!");
    let error = call(&client, "identity").await.unwrap_err();
    assert!(matches!(error, PeerError::Lost(_)), "{error:?}");
}
