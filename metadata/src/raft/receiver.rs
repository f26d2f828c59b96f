//! Receives the votes, entries and snapshots that other voters send. openraft decides whether to grant or accept them.
//!
//! **Crash safety.** An incoming snapshot is written to a `.tmp` file. If the node crashes during
//! the transfer, the next startup removes that file.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;
use strandline_env::Clock;
use tokio::sync::Mutex;

use crate::codec::{Reader, Writer};
use crate::raft::messages::{
    Appended, RaftReply, RaftRequest, SnapshotPart, decode_request, encode_reply,
};
use crate::raft::snapshot::{self, SnapshotFile};
use crate::raft::state_machine::StateMachine;
use crate::raft::types::{SnapshotMeta, TypeConfig, Vote};

type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// The receiving side of a voter. Clones share the same state.
#[derive(Debug, Clone)]
pub(crate) struct Receiver {
    raft: Raft<TypeConfig, StateMachine>,
    id: u64,
    cluster_id: Arc<str>,
    incoming: Arc<Mutex<Incoming>>,
    clock: Clock,
    /// The raft id of the last leader that contacted this node, and the time of that contact.
    heard: Arc<parking_lot::Mutex<Option<(u64, Instant)>>>,
}

/// The snapshot that is being received.
#[derive(Debug)]
struct Incoming {
    path: PathBuf,
    current: Option<(Vote, SnapshotMeta, u64)>,
}

impl Receiver {
    /// Creates a receiver that assembles incoming snapshots in the directory `snapshots`.
    pub(crate) fn new(
        raft: Raft<TypeConfig, StateMachine>,
        id: u64,
        cluster_id: &str,
        snapshots: &Path,
        clock: Clock,
    ) -> Self {
        let incoming = Incoming {
            path: snapshots.join("incoming.tmp"),
            current: None,
        };
        Self {
            raft,
            id,
            cluster_id: cluster_id.into(),
            incoming: Arc::new(Mutex::new(incoming)),
            clock,
            heard: Arc::default(),
        }
    }

    /// Returns the raft id of the last leader that contacted this node, and the time of that
    /// contact.
    pub(crate) fn last_leader(&self) -> Option<(u64, Instant)> {
        *self.heard.lock()
    }

    /// Handles one message and returns the response.
    pub(crate) async fn receive(&self, message: &[u8]) -> Vec<u8> {
        let reply = match decode_request(Reader::new(message)) {
            Ok((target, request)) if target == self.id => self
                .handle(request)
                .await
                .unwrap_or_else(|stopped| RaftReply::Refused(stopped.to_string())),
            Ok((target, _)) => RaftReply::Refused(format!(
                "voter {target} no longer exists: its metadata directory was replaced and now has raft id {}",
                self.id
            )),
            Err(error) => RaftReply::Refused(format!("the request cannot be read: {error}")),
        };
        encoded(&reply)
    }

    async fn handle(&self, request: RaftRequest) -> Result<RaftReply, Fatal<TypeConfig>> {
        let fatal = |error: openraft::errors::RaftError<TypeConfig>| match error {
            openraft::errors::RaftError::Fatal(fatal) => fatal,
            openraft::errors::RaftError::APIError(never) => match never {},
        };
        Ok(match request {
            RaftRequest::Append(request) => {
                *self.heard.lock() = Some((request.vote.leader_id.node_id, self.clock.instant()));
                let last = request.last_log_id();
                let result = self.raft.append_entries(request).await.map_err(fatal)?;
                RaftReply::Appended(Appended::new(&result, last))
            }
            RaftRequest::Vote(candidacy) => {
                let request = candidacy.into_request(self.vote());
                RaftReply::Voted(self.raft.vote(request).await.map_err(fatal)?)
            }
            RaftRequest::PreVote(candidacy) => {
                let ours = self.vote();
                // A restarted voter renews its leader's lease. If the leader restarted too, end
                // that lease, or it would delay the election. openraft does so only for votes.
                if candidacy.is_former_leader(ours) && ours.leader_id.node_id != self.id {
                    let transfer = TransferLeaderRequest::new(ours, ours.leader_id.node_id, None);
                    let _ = self.raft.handle_transfer_leader(transfer).await?;
                }
                let request = candidacy.into_request(ours);
                RaftReply::Voted(self.raft.pre_vote(request).await.map_err(fatal)?)
            }
            RaftRequest::TransferLeader(request)
                if *request.to_node_id() == self.id
                    && !self.raft.runtime_config().is_elect_enabled() =>
            {
                RaftReply::Refused("this voter does not stand for election".to_owned())
            }
            RaftRequest::TransferLeader(request) => {
                RaftReply::Transferred(self.raft.handle_transfer_leader(request).await?)
            }
            RaftRequest::Snapshot(part) => match self.receive_part(part).await? {
                Ok(vote) => RaftReply::Snapshot(vote),
                Err(error) => RaftReply::Refused(format!("cannot receive the snapshot: {error}")),
            },
        })
    }

    fn vote(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    /// Stores a snapshot part and installs the snapshot after the last part. Returns this node's
    /// vote.
    async fn receive_part(
        &self,
        part: SnapshotPart,
    ) -> Result<io::Result<Vote>, Fatal<TypeConfig>> {
        let mut incoming = self.incoming.lock().await;
        let ours = self.vote();
        if ours > part.vote {
            return Ok(Ok(ours));
        }
        let vote = part.vote;
        let is_last = part.is_last();
        let meta = part.meta.clone();
        if let Err(error) = incoming.append(part).await {
            return Ok(Err(error));
        }
        if !is_last {
            return Ok(Ok(ours));
        }
        let snapshot = match self.check(&incoming.path).await {
            Ok(snapshot) => Snapshot { meta, snapshot },
            Err(error) => return Ok(Err(error)),
        };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await?;
        incoming.current = None;
        Ok(Ok(installed.vote))
    }
}

impl Receiver {
    /// Validates the snapshot before installation. openraft would stop the node if the snapshot
    /// were corrupt.
    async fn check(&self, path: &Path) -> io::Result<SnapshotFile> {
        let path = path.to_path_buf();
        let cluster_id = Arc::clone(&self.cluster_id);
        let check = move || {
            let file = SnapshotFile::open(&path)?;
            snapshot::decode(&file.read()?, &path, &cluster_id).map_err(io::Error::other)?;
            Ok(file)
        };
        strandline_env::spawn_blocking(check)
            .await
            .map_err(io::Error::other)?
    }
}

impl SnapshotPart {
    fn is_last(&self) -> bool {
        self.position + self.bytes.len() as u64 == self.total
    }
}

/// Encodes the response that rejects a raft message.
pub(crate) fn refuse(reason: &str) -> Vec<u8> {
    encoded(&RaftReply::Refused(reason.to_owned()))
}

fn encoded(reply: &RaftReply) -> Vec<u8> {
    let mut out = Writer::default();
    encode_reply(reply, &mut out);
    out.out
}

impl Incoming {
    async fn append(&mut self, part: SnapshotPart) -> io::Result<()> {
        let key = (part.vote, part.meta, part.position);
        if part.position > 0 && self.current.as_ref() != Some(&key) {
            return Err(io::Error::other("its parts arrived out of order"));
        }
        // Forget the progress until the write succeeds. After a failed write, the sender must start
        // again from the first part.
        self.current = None;
        let path = self.path.clone();
        let len = part.bytes.len() as u64;
        let write = move || write_at_end(&path, part.position == 0, &part.bytes);
        strandline_env::spawn_blocking(write)
            .await
            .map_err(io::Error::other)??;
        let (vote, meta, position) = key;
        self.current = Some((vote, meta, position + len));
        Ok(())
    }
}

fn write_at_end(path: &Path, is_first: bool, bytes: &[u8]) -> io::Result<()> {
    let mut file = if is_first {
        File::create(path)?
    } else {
        File::options().append(true).open(path)?
    };
    file.write_all(bytes)
}
