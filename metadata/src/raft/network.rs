//! Implements openraft's network interface by sending messages to the other voters' controller
//! listeners.
//!
//! **Retries.** openraft retries failed requests. Its receiving side tolerates duplicate and late
//! requests. It never cancels a slow request, so every call here has a timeout.

use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{BasicNode, RaftMetrics, RaftNetworkFactory, RaftNetworkV2};
use strandline_peer::{PeerClient, PeerError};

use crate::codec::Reader;
use crate::peers::{Peers, RAFT};
use crate::raft::messages::{
    Candidacy, RaftReply, RaftRequest, SnapshotPart, decode_reply, encode_request,
};
use crate::raft::snapshot::SnapshotFile;
use crate::raft::types::{TypeConfig, Vote};

/// Timeout for writing entries to another voter's disk. openraft suggests one heartbeat interval,
/// but the leader would then keep timing out and resending entries to a voter with a slow disk.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for one part of a snapshot. For the last part, it includes installing the snapshot.
const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of snapshot bytes per message.
const SNAPSHOT_PART_BYTES: usize = 1024 * 1024;

/// Creates connections to voters.
pub(crate) struct VoterNetwork {
    peers: Peers,
    _metrics: MetricsReceiver,
}

/// Keeps the metrics channel open for as long as openraft's core task owns the network. Otherwise that
/// task logs an error when the node is dropped without a shutdown, as in a refused or interrupted start.
pub(crate) type MetricsReceiver =
    Arc<OnceLock<WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>>>;

impl VoterNetwork {
    pub(crate) fn new(peers: Peers, metrics: MetricsReceiver) -> Self {
        Self {
            peers,
            _metrics: metrics,
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for VoterNetwork {
    type Network = VoterConnection;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> VoterConnection {
        VoterConnection {
            target,
            client: self.peers.client_of(&node.addr),
        }
    }
}

/// A connection to one voter.
#[derive(Debug)]
pub(crate) struct VoterConnection {
    target: u64,
    /// `None` if the voter used to be standalone and has not reported its address yet.
    client: Option<PeerClient>,
}

type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

impl VoterConnection {
    async fn call(&self, request: &RaftRequest, timeout: Duration) -> RpcResult<RaftReply> {
        let Some(client) = &self.client else {
            return Err(unreachable("the voter's address is unknown"));
        };
        let mut message = crate::codec::Writer::default();
        message.u8(RAFT);
        encode_request(self.target, request, &mut message);
        let reply = client.call(Bytes::from(message.out), timeout).await;
        let reply = reply.map_err(|error| failed(&error))?;
        match decode_reply(Reader::new(&reply)) {
            Ok(RaftReply::Refused(reason)) => Err(unreachable(&reason)),
            Ok(reply) => Ok(reply),
            Err(error) => Err(unreachable(&format!(
                "cannot decode the voter's response: {error}"
            ))),
        }
    }
}

/// Creates an `Unreachable` error, which makes openraft back off before it retries.
fn unreachable(reason: &str) -> RPCError<TypeConfig> {
    Unreachable::<TypeConfig>::from_string(reason).into()
}

fn failed(error: &PeerError) -> RPCError<TypeConfig> {
    match error {
        PeerError::Timeout | PeerError::Lost(_) => {
            NetworkError::<TypeConfig>::from_string(error.to_string()).into()
        }
        _ => unreachable(&error.to_string()),
    }
}

fn unexpected(reply: &RaftReply) -> RPCError<TypeConfig> {
    unreachable(&format!(
        "the voter sent the wrong type of response: {reply:?}"
    ))
}

impl RaftNetworkV2<TypeConfig> for VoterConnection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> RpcResult<AppendResult<TypeConfig>> {
        let prev = rpc.prev_log_id;
        let last = rpc.last_log_id();
        match self.call(&RaftRequest::Append(rpc), APPEND_TIMEOUT).await? {
            RaftReply::Appended(reply) => reply
                .into_result(prev, last)
                .ok_or_else(|| unexpected(&RaftReply::Appended(reply))),
            other => Err(unexpected(&other)),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        match self
            .call(&RaftRequest::Vote(Candidacy::new(&rpc)), option.soft_ttl())
            .await?
        {
            RaftReply::Voted(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<TypeConfig>> {
        let request = RaftRequest::PreVote(Candidacy::new(&rpc));
        match self.call(&request, option.soft_ttl()).await? {
            RaftReply::Voted(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<TransferLeaderResponse<TypeConfig>> {
        let request = RaftRequest::TransferLeader(req);
        match self.call(&request, option.soft_ttl()).await? {
            RaftReply::Transferred(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }
}

impl VoterConnection {
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotFile>,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let file = snapshot.snapshot;
        let read = strandline_env::spawn_blocking(move || file.read()).await;
        let bytes = match read {
            Ok(Ok(bytes)) => bytes,
            Ok(Err(error)) => return Err(Unreachable::from_string(error.to_string()).into()),
            Err(error) => return Err(Unreachable::from_string(error.to_string()).into()),
        };
        let total = bytes.len() as u64;
        let mut position = 0;
        for piece in bytes.chunks(SNAPSHOT_PART_BYTES) {
            let part = SnapshotPart {
                vote,
                meta: snapshot.meta.clone(),
                position,
                total,
                bytes: piece.to_vec(),
            };
            position += piece.len() as u64;
            let reply = self
                .call(&RaftRequest::Snapshot(part), SNAPSHOT_PART_TIMEOUT)
                .await;
            let theirs = match reply {
                Ok(RaftReply::Snapshot(theirs)) => theirs,
                Ok(other) => return Err(streaming(unexpected(&other))),
                Err(error) => return Err(streaming(error)),
            };
            if theirs > vote || position == total {
                return Ok(SnapshotResponse::new(theirs));
            }
        }
        Err(Unreachable::from_string("the snapshot is empty").into())
    }
}

fn streaming(error: RPCError<TypeConfig>) -> StreamingError<TypeConfig> {
    match error {
        RPCError::Timeout(error) => error.into(),
        RPCError::Network(error) => error.into(),
        RPCError::Unreachable(error) => error.into(),
        RPCError::RemoteError(error) => Unreachable::from_string(error.to_string()).into(),
    }
}
