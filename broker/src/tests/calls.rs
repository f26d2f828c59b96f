//! Sends requests to a broker's handlers, without sockets.

use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use strandline_net::{ClientConnection, Outcome, Part, Service};
use strandline_types::Principal;
use strandline_wire::{Decodable, HeaderVersion, Request, parse_header};

use crate::broker::Broker;

/// Handles one request as if it came from a new connection, and decodes the response.
pub(super) async fn call<Q: Request, A: Decodable + HeaderVersion>(
    broker: &Arc<Broker>,
    has_sendfile: bool,
    version: i16,
    request: &Q,
) -> A {
    let mut frame = BytesMut::new();
    frame.put_i16(Q::KEY);
    frame.put_i16(version);
    frame.put_i32(7);
    frame.put_i16(-1);
    if Q::header_version(version) >= 2 {
        frame.put_u8(0);
    }
    request.encode(&mut frame, version).unwrap();
    let (header, body) = parse_header(frame.freeze()).unwrap();
    let client = ClientConnection {
        peer: SocketAddr::from(([127, 0, 0, 1], 1)),
        proxy: None,
        listener: "PLAINTEXT".into(),
        principal: Principal::anonymous(),
        has_sendfile,
    };
    let mut session = <Broker as Service>::Session::default();
    let slot = broker.start(&client, &mut session, header, body).await;
    let outcome = slot.unwrap().outcome().await;
    let mut response = bytes_of(outcome).slice(8..);
    if A::header_version(version) >= 1 {
        assert_eq!(response.split_to(1)[..], [0]);
    }
    A::decode(&mut response, version).unwrap()
}

fn bytes_of(outcome: Outcome) -> Bytes {
    let Outcome::Response(parts, _) = outcome else {
        panic!("no response: {outcome:?}");
    };
    let mut bytes = BytesMut::new();
    for part in parts {
        match part {
            Part::Bytes(piece) => bytes.extend_from_slice(&piece),
            Part::Batch(batch) => bytes.extend_from_slice(&batch.to_bytes()),
            Part::File(range) => {
                let mut read = vec![0; range.len];
                range.file.read_exact_at(&mut read, range.position).unwrap();
                bytes.extend(read);
            }
        }
    }
    bytes.freeze()
}
