//! Tests of the broker client against a scripted peer.

use bytes::Bytes;
use futures::future::join;
use strandline_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use strandline_wire::messages::{AddPartitionsToTxnResponse, TransactionalId};
use strandline_wire::{StrBytes, decode_request, encode_response, parse_header};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

const LONG: Duration = Duration::from_secs(60);

async fn peer() -> (TcpListener, BrokerClient) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let client = BrokerClient::new(
        "127.0.0.1".to_owned(),
        port,
        "test".to_owned(),
        None,
        None,
        strandline_env::Clock::system(),
    );
    (listener, client)
}

async fn accept(listener: &TcpListener) -> TcpStream {
    listener.accept().await.unwrap().0
}

/// Creates a request that is identified by its transactional id.
fn request(id: &str) -> AddPartitionsToTxnRequest {
    let id = TransactionalId(StrBytes::from_string(id.to_owned()));
    let transaction = AddPartitionsToTxnTransaction::default().with_transactional_id(id);
    AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])
}

async fn read_frame(socket: &mut TcpStream) -> Bytes {
    let length = socket.read_i32().await.unwrap();
    let mut frame = vec![0; length as usize];
    socket.read_exact(&mut frame).await.unwrap();
    frame.into()
}

/// Creates a response whose throttle time is the length of the request's transactional id.
fn response(frame: Bytes) -> Bytes {
    let (header, body) = parse_header(frame).unwrap();
    let request: AddPartitionsToTxnRequest = decode_request(&header, body).unwrap();
    let length = request.transactions[0].transactional_id.len() as i32;
    let response = AddPartitionsToTxnResponse::default().with_throttle_time_ms(length);
    encode_response(&header, &response).unwrap()
}

async fn respond_once(socket: &mut TcpStream) {
    let frame = response(read_frame(socket).await);
    socket.write_all(&frame).await.unwrap();
}

async fn send(client: &BrokerClient, id: &str) -> Result<i32, CallError> {
    let response = client.call(5, &request(id), LONG).await;
    response.map(|response| response.throttle_time_ms)
}

// W-5
#[tokio::test]
async fn calls_share_a_connection_and_get_their_own_responses() {
    let (listener, client) = peer().await;
    let serve = async {
        let mut socket = accept(&listener).await;
        // Both requests arrive before the first response is sent.
        let one = read_frame(&mut socket).await;
        let two = read_frame(&mut socket).await;
        socket.write_all(&response(one)).await.unwrap();
        socket.write_all(&response(two)).await.unwrap();
        socket
    };
    let calls = join(send(&client, "1"), send(&client, "22"));
    let (responses, _socket) = join(calls, serve).await;
    assert_eq!(responses, (Ok(1), Ok(2)));
}

#[tokio::test]
async fn call_to_an_unreachable_broker_returns_not_sent() {
    let (listener, client) = peer().await;
    drop(listener);
    assert!(matches!(
        send(&client, "1").await,
        Err(CallError::NotSent(_))
    ));
}

#[tokio::test]
async fn disconnect_after_the_request_returns_maybe_done() {
    let (listener, client) = peer().await;
    let serve = async {
        let mut socket = accept(&listener).await;
        read_frame(&mut socket).await;
        drop(socket);
        // The next call opens another connection.
        respond_once(&mut accept(&listener).await).await;
    };
    let calls = async {
        let lost = send(&client, "1").await;
        assert!(matches!(lost, Err(CallError::MaybeDone(_))), "{lost:?}");
        send(&client, "22").await
    };
    assert_eq!(join(calls, serve).await.0, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn timeout_closes_the_connection() {
    let (listener, client) = peer().await;
    let serve = async {
        let mut silent = accept(&listener).await;
        read_frame(&mut silent).await;
        assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
        respond_once(&mut accept(&listener).await).await;
    };
    let calls = async {
        let late = send(&client, "1").await;
        assert!(matches!(late, Err(CallError::MaybeDone(_))), "{late:?}");
        send(&client, "22").await
    };
    assert_eq!(join(calls, serve).await.0, Ok(2));
}

#[tokio::test]
async fn invalid_response_closes_the_connection() {
    let (listener, client) = peer().await;
    for bytes in [
        &b"HTTP/1.1 400 Bad Request\r\n"[..],
        &[0, 0, 0, 4, 9, 9, 9, 9],
    ] {
        let serve = async {
            let mut socket = accept(&listener).await;
            read_frame(&mut socket).await;
            socket.write_all(bytes).await.unwrap();
            socket
        };
        let (call, _socket) = join(send(&client, "1"), serve).await;
        assert!(matches!(call, Err(CallError::MaybeDone(_))), "{call:?}");
    }
}

//
#[tokio::test]
async fn only_the_intended_broker_gets_a_request() {
    use strandline_wire::ErrorCode;
    use strandline_wire::messages::{ApiVersionsRequest, ApiVersionsResponse};

    let (listener, client) = peer().await;
    let cluster_id = "c".repeat(200);
    let client = client.for_node(&cluster_id, 7);
    let greet = async |code: ErrorCode| {
        let mut socket = accept(&listener).await;
        let (header, body) = parse_header(read_frame(&mut socket).await).unwrap();
        let node: ApiVersionsRequest = decode_request(&header, body).unwrap();
        assert_eq!(node.cluster_id.unwrap().as_str(), cluster_id);
        assert_eq!(node.node_id, 7);
        let response = ApiVersionsResponse::default().with_error_code(code.code());
        let frame = encode_response(&header, &response).unwrap();
        socket.write_all(&frame).await.unwrap();
        socket
    };
    for code in [
        ErrorCode::RebootstrapRequired,
        ErrorCode::UnsupportedVersion,
    ] {
        let (mut wrong, result) = join(greet(code), send(&client, "a")).await;
        assert!(matches!(result, Err(CallError::NotSent(why)) if why.contains("is not broker 7")));
        assert_eq!(wrong.read(&mut [0]).await.unwrap(), 0);
    }

    let intended = async { respond_once(&mut greet(ErrorCode::None).await).await };
    assert_eq!(join(intended, send(&client, "ab")).await.1, Ok(2));
}

#[tokio::test]
async fn only_a_response_in_another_protocol_proves_a_mismatch() {
    for (reply, expected) in [
        (&b"\x15\x03\x03\x00\x02\x02\x28"[..], Some("needs TLS")),
        (b"HTTP/1.1 400 Bad Request", Some("serves HTTP")),
        // A broker at its limit of connections only closes them.
        (b"", None),
    ] {
        let (listener, client) = peer().await;
        let serve = async {
            loop {
                let mut socket = accept(&listener).await;
                let mut request = [0; 256];
                if socket.read(&mut request).await.unwrap() > 0 && request[0] == 0x16 {
                    socket.write_all(reply).await.unwrap();
                }
            }
        };
        let found = tokio::select! {
            found = client.find_mismatch() => found,
            () = serve => None,
        };
        assert_eq!(found.is_some(), expected.is_some(), "{found:?}");
        let found = found.unwrap_or_default();
        assert!(found.contains(expected.unwrap_or_default()), "{found}");
    }
}
