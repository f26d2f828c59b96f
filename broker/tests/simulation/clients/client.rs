//! One client's connections, and its way to leaders and coordinators. `None` stands for any failure that a
//! retry may overcome.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use strandline_env::{Clock, sockets};
use strandline_wire::messages::metadata_request::MetadataRequestTopic;
use strandline_wire::messages::metadata_response::MetadataResponseTopic;
use strandline_wire::{Decodable, Encodable, HeaderVersion, Request, StrBytes, messages as m};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::cluster::{NODE_IDS, listener_of};
use crate::oracle::topics::Place;
use crate::world::{chance, one_of, pause};

/// The time that a request allows the broker.
pub(crate) const TIMEOUT_MS: i32 = 10_000;
const RESPONSE_TIME: Duration = Duration::from_secs(12);
const CONNECT_TIME: Duration = Duration::from_secs(2);

pub(crate) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// Returns `Some` if the error code is 0.
pub(crate) fn succeeded(code: i16) -> Option<()> {
    (code == 0).then_some(())
}

#[derive(Clone, Copy)]
pub(crate) enum KeyType {
    Group = 0,
    Transaction = 1,
}

#[derive(Default)]
pub(crate) struct Client {
    sockets: BTreeMap<i32, TcpStream>,
    leaders: BTreeMap<Place, i32>,
}

impl Client {
    pub(crate) async fn call<Q>(
        &mut self,
        node: i32,
        version: i16,
        request: &Q,
    ) -> Option<Q::Response>
    where
        Q: Request<Response: Debug>,
    {
        self.pipeline(node, version, &[request]).await?.pop()
    }

    /// Sends all requests before it reads a response.
    pub(crate) async fn pipeline<Q>(
        &mut self,
        node: i32,
        version: i16,
        requests: &[&Q],
    ) -> Option<Vec<Q::Response>>
    where
        Q: Request<Response: Debug>,
    {
        let clock = Clock::system();
        let mut socket = match self.sockets.remove(&node) {
            Some(socket) => socket,
            None => {
                let connecting =
                    clock.timeout(CONNECT_TIME, sockets::connect_to(listener_of(node)));
                connecting.await.ok()?.ok()?.socket
            }
        };
        let responses = clock.timeout(RESPONSE_TIME, exchange(&mut socket, version, requests));
        let responses = responses.await.ok()?.ok()?;
        tracing::debug!(node, ?responses);
        self.sockets.insert(node, socket);
        Some(responses)
    }

    pub(crate) async fn call_any<Q>(&mut self, version: i16, request: &Q) -> Option<Q::Response>
    where
        Q: Request<Response: Debug>,
    {
        self.call(one_of(&NODE_IDS), version, request).await
    }

    /// Waits before a retry, which then looks for the leaders again.
    pub(crate) async fn back_off(&mut self) {
        self.leaders.clear();
        pause(100..500).await;
    }

    pub(crate) async fn topic(&mut self, name: &str) -> Option<MetadataResponseTopic> {
        let topic = MetadataRequestTopic::default().with_name(Some(text(name).into()));
        let request = m::MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        let topic = self.call_any(12, &request).await?.topics.pop()?;
        succeeded(topic.error_code).map(|()| topic)
    }

    pub(crate) async fn leader(&mut self, place: Place) -> Option<i32> {
        // Clients also refresh their metadata without a cause, and may then ask a stale node.
        if !self.leaders.contains_key(&place) || chance(10) {
            let partitions = self.topic(place.topic.name).await?.partitions;
            let found = partitions
                .iter()
                .find(|it| it.partition_index == place.partition)?;
            succeeded(found.error_code)?;
            self.leaders.insert(place, found.leader_id.0);
        }
        self.leaders.get(&place).copied()
    }

    pub(crate) async fn coordinator(&mut self, key: &str, key_type: KeyType) -> Option<i32> {
        let request = m::FindCoordinatorRequest::default()
            .with_key(text(key))
            .with_key_type(key_type as i8);
        let response = self.call_any(3, &request).await?;
        succeeded(response.error_code).map(|()| response.node_id.0)
    }
}

async fn exchange<Q: Request>(
    socket: &mut TcpStream,
    version: i16,
    requests: &[&Q],
) -> io::Result<Vec<Q::Response>> {
    for (at, request) in requests.iter().enumerate() {
        if at > 0 {
            pause(0..30).await;
        }
        socket.write_all(&frame_of(version, *request)).await?;
    }
    let mut responses = Vec::new();
    for _ in requests {
        let mut frame = vec![0; socket.read_u32().await? as usize];
        socket.read_exact(&mut frame).await?;
        let mut frame = Bytes::from(frame);
        m::ResponseHeader::decode(&mut frame, Q::Response::header_version(version)).unwrap();
        responses.push(Q::Response::decode(&mut frame, version).unwrap());
    }
    Ok(responses)
}

fn frame_of<Q: Request>(version: i16, request: &Q) -> Vec<u8> {
    let header = m::RequestHeader::default()
        .with_request_api_key(Q::KEY)
        .with_request_api_version(version)
        .with_client_id(Some(text("simulation")));
    let mut body = Vec::new();
    header
        .encode(&mut body, Q::header_version(version))
        .unwrap();
    request.encode(&mut body, version).unwrap();
    let mut frame = Vec::new();
    frame.put_u32(body.len() as u32);
    frame.extend(body);
    frame
}
