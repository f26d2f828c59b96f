//! Opens, writes to and stops a raft node, and sets its heartbeat interval and election timeouts.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use openraft::{BasicNode, Config, LinearizerOption, Raft, ServerState, SnapshotPolicy};
use tokio::sync::watch;

use crate::error::{OpenError, RequestError};
use crate::image::Image;
use crate::peers::Peers;
use crate::raft::eraser::LiveFiles;
use crate::raft::log_store::{LogStore, LogStoreOptions};
use crate::raft::network::{MetricsReceiver, VoterNetwork};
use crate::raft::receiver::Receiver;
use crate::raft::snapshot::SnapshotStore;
use crate::raft::stall::Stall;
use crate::raft::state_machine::{Published, StateMachine};
use crate::raft::types::{LeaderId, RecordBatch, TypeConfig};
use crate::record::{Record, encode_records};

/// Timeout for startup steps that do not depend on other voters.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of appended bytes that triggers a snapshot regardless of the entry count (Kafka:
/// `metadata.log.max.record.bytes.between.snapshots`).
const SNAPSHOT_BYTES: u64 = 20 * 1024 * 1024;

/// Maximum entry size in bytes. It is well below the log's frame limit and well above the size of a
/// normal request.
const MAX_ENTRY_BYTES: usize = 64 * 1024 * 1024;

/// Options for opening a raft node.
#[derive(Debug, Clone)]
pub(crate) struct RaftNodeOptions {
    /// The directory in which `log/` and `snapshots/` are created.
    pub(crate) dir: PathBuf,
    /// The raft id of the directory.
    pub(crate) id: u64,
    /// The cluster id.
    pub(crate) cluster_id: String,
    /// Number of entries between snapshots.
    pub(crate) snapshot_entries: u64,
    /// The directory lock, held as long as the log is in use.
    pub(crate) lock: Option<Arc<fs::File>>,
    /// Connections to the other voters.
    pub(crate) peers: Peers,
}

/// A node's view of the quorum leadership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Leadership {
    /// This node is the leader, and its image contains every committed entry. Writes carry the
    /// `LeaderId`, so they fail if the leadership has since ended.
    Here(LeaderId),
    /// The leader is the voter whose controller listener has this address.
    At(String),
    /// No leader is known, or this node was elected and has not applied all entries yet.
    Unknown,
}

/// A running raft node.
///
/// Methods that call openraft return boxed futures. openraft's generic code is then compiled once
/// in this crate, and not in every crate that awaits these methods.
#[derive(Debug)]
pub(crate) struct RaftNode {
    pub(super) raft: Raft<TypeConfig, StateMachine>,
    pub(super) peers: Peers,
    pub(super) store: LogStore,
    snapshots: Arc<SnapshotStore>,
    published: Published,
    pub(crate) stall: Stall,
    receiver: Receiver,
    snapshotted_bytes: std::sync::atomic::AtomicU64,
    /// Held during a change of the members. Raft refuses a second one, as when two nodes join at once.
    pub(super) member_changes: tokio::sync::Mutex<()>,
}

impl RaftNode {
    /// Opens the node. It takes part in elections if its log contains a membership, and otherwise waits for
    /// [`Self::initialize`] or for a leader that adds it.
    pub(crate) fn open(options: RaftNodeOptions) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let id = options.id;
            let snapshot_entries = options.snapshot_entries;
            let peers = options.peers.clone();
            let dir = options.dir.join("snapshots");
            let cluster_id = options.cluster_id.clone();
            let opened = strandline_env::spawn_blocking(move || open_files(&options)).await;
            let (store, state_machine) = opened.map_err(OpenError::raft)??;
            let published = state_machine.published();
            let snapshots = state_machine.snapshots();
            let last = store.last_index().max(state_machine.last_index());
            let metrics = MetricsReceiver::default();
            let raft = Raft::new(
                id,
                config(snapshot_entries)?,
                VoterNetwork::new(peers.clone(), Arc::clone(&metrics)),
                store.clone(),
                state_machine,
            )
            .await
            .map_err(OpenError::raft)?;
            metrics.get_or_init(|| raft.metrics());
            // Wait for openraft's first metrics. Until then, a voter would appear to have no log.
            let runs = raft.wait(Some(START_TIMEOUT));
            runs.metrics(|m| m.last_log_index >= last, "the node runs")
                .await
                .map_err(OpenError::raft)?;
            Ok(Self {
                receiver: Receiver::new(raft.clone(), id, &cluster_id, &dir, peers.clock.clone()),
                raft,
                peers,
                store,
                snapshots,
                published,
                stall: Stall::default(),
                snapshotted_bytes: std::sync::atomic::AtomicU64::new(0),
                member_changes: tokio::sync::Mutex::default(),
            })
        })
    }

    /// Returns `true` if the log contains a membership: the node belongs to a quorum.
    pub(crate) fn is_initialized(&self) -> BoxFuture<'_, Result<bool, OpenError>> {
        Box::pin(async { self.raft.is_initialized().await.map_err(OpenError::raft) })
    }

    /// Forms a new quorum. `voters` maps each raft id to a [`VoterAddress`](crate::VoterAddress)
    /// string, which is empty for a standalone voter.
    pub(crate) fn initialize(
        &self,
        voters: BTreeMap<u64, String>,
    ) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(async move {
            let node = |(id, address)| (id, BasicNode::new(address));
            let members: BTreeMap<_, _> = voters.into_iter().map(node).collect();
            self.raft.initialize(members).await.map_err(OpenError::raft)
        })
    }

    /// Enables the heartbeat timer. A standalone voter leaves it off, so it uses no CPU while idle.
    pub(crate) fn enable_heartbeats(&self) {
        self.raft.runtime_config().tick(true);
    }

    /// Allows or forbids this voter to stand for election. It votes in either case.
    pub(crate) fn set_may_stand(&self, may_stand: bool) {
        if may_stand != self.may_stand() {
            self.raft.runtime_config().elect(may_stand);
        }
    }

    pub(crate) fn may_stand(&self) -> bool {
        self.raft.runtime_config().is_elect_enabled()
    }

    /// Returns the index of the last entry in the log.
    pub(crate) fn last_entry(&self) -> Option<u64> {
        self.store.last_index()
    }

    /// Elects this node immediately as the leader of a single-voter quorum.
    pub(crate) fn lead_alone(&self) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(async {
            // There is no other candidate, so skip the election timeout.
            self.raft
                .trigger()
                .elect(false)
                .await
                .map_err(OpenError::raft)?;
            let wait = self.raft.wait(Some(START_TIMEOUT));
            let leads = wait
                .metrics(|m| m.state == ServerState::Leader, "this node leads")
                .await;
            leads.map_err(OpenError::raft)?;
            // Reapply all entries committed before the restart before allowing reads.
            self.raft
                .wait_for_recovery(Some(START_TIMEOUT))
                .await
                .map_err(OpenError::raft)?;
            Ok(())
        })
    }

    /// Returns the `host:port` of this node's controller listener.
    pub(super) fn own_address(&self) -> Option<String> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let node = membership.get_node(&metrics.id)?;
        self.peers.address_of(&node.addr)
    }

    /// Returns the latest image that came from this node's own log.
    pub(super) fn applied_image(&self) -> Arc<Image> {
        self.published.applied()
    }

    /// Publishes a committed image from another voter.
    pub(crate) fn publish_pulled(&self, image: Arc<Image>) {
        self.published.advance(image);
    }

    /// Returns a number that identifies the log's write in progress, if there is one.
    pub(crate) fn write_in_progress(&self) -> Option<u64> {
        self.store.write_in_progress()
    }

    pub(crate) fn files(&self) -> LiveFiles {
        LiveFiles {
            log: Some(self.store.clone()),
            snapshots: Arc::clone(&self.snapshots),
        }
    }

    /// Returns the latest committed image that this node has.
    pub(crate) fn image(&self) -> Arc<Image> {
        self.published.image()
    }

    /// Subscribes to new images. The receiver may skip intermediate images.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.published.subscribe()
    }

    /// Returns this node's current raft term.
    pub(super) fn term(&self) -> u64 {
        self.raft.metrics().borrow_watched().current_term
    }

    /// Returns this node's view of the current leader.
    pub(crate) fn leadership(&self) -> Leadership {
        self.missed_leader()
            .map_or_else(|| self.raft_leadership(), Leadership::At)
    }

    /// Returns the address of a leader that raft has missed during a stall.
    fn missed_leader(&self) -> Option<String> {
        let metrics = self.raft.metrics();
        let known = metrics.borrow_watched();
        self.stall
            .newer_leader(known.current_term, known.current_leader.is_some())
    }

    /// Waits until other voters report a leader that raft has missed during a stall.
    pub(crate) fn replaced_in_stall(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let mut reported = self.stall.leader.subscribe();
            while self.missed_leader().is_none() && reported.changed().await.is_ok() {}
        })
    }

    /// Returns the leader in raft's current term.
    pub(super) fn raft_leadership(&self) -> Leadership {
        let watched = self.raft.metrics();
        let metrics = watched.borrow_watched();
        let Some(leader) = metrics.current_leader else {
            return Leadership::Unknown;
        };
        if leader != metrics.id {
            let membership = metrics.membership_config.membership();
            let node = membership.get_node(&leader);
            let address = node.and_then(|node| self.peers.address_of(&node.addr));
            return address.map_or(Leadership::Unknown, Leadership::At);
        }
        // A new leader first appends its own entry. Once that entry is applied, all earlier entries
        // are applied too.
        match metrics.last_applied {
            Some(applied)
                if metrics.vote.committed && applied.leader_id == metrics.vote.leader_id =>
            {
                Leadership::Here(applied.leader_id)
            }
            _ => Leadership::Unknown,
        }
    }

    /// Returns the raft id of the last leader that contacted this node, and the time of that
    /// contact.
    pub(crate) fn last_leader(&self) -> Option<(u64, Instant)> {
        self.receiver.last_leader()
    }

    /// Waits until [`Self::leadership`] differs from `known`.
    pub(crate) fn leadership_changed<'a>(&'a self, known: &'a Leadership) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut metrics = self.raft.metrics();
            let mut reported = self.stall.leader.subscribe();
            while self.leadership() == *known {
                let has_stopped = tokio::select! {
                    changed = metrics.changed() => changed.is_err(),
                    _ = reported.changed() => false,
                };
                if has_stopped {
                    // The node has stopped. `Self::stopped` reports the reason.
                    std::future::pending::<()>().await;
                }
            }
        })
    }

    /// Commits records atomically as `leader` and waits until the published image contains them.
    /// Fails with `NotController` if the leadership ends before they are written.
    pub(crate) fn commit(
        &self,
        leader: LeaderId,
        records: Vec<Record>,
    ) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(self.write(leader, records))
    }

    async fn write(&self, leader: LeaderId, records: Vec<Record>) -> Result<(), RequestError> {
        let len = encode_records(&records).len();
        if len > MAX_ENTRY_BYTES {
            return Err(RequestError::PolicyViolation(format!(
                "the request needs {len} bytes of metadata at once, more than {MAX_ENTRY_BYTES}"
            )));
        }
        let unavailable =
            |error: &dyn std::fmt::Display| RequestError::Unavailable(error.to_string());
        let (responder, response) = ProgressResponder::complete_only();
        let write = self.raft.write(RecordBatch(records));
        let sent = write.with_leader(leader).responder(responder).await;
        sent.map_err(|error| unavailable(&error))?;
        let response = response.await.map_err(|_| {
            unavailable(&"the leadership ended while the request was being committed")
        })?;
        match response {
            Ok(written) => written.data.map_err(RequestError::InvalidRequest)?,
            Err(ClientWriteError::ForwardToLeader(_)) => return Err(RequestError::NotController),
            Err(error) => return Err(unavailable(&error)),
        }
        self.snapshot_if_due().await;
        Ok(())
    }

    /// Triggers a snapshot based on appended bytes. openraft's policy only counts entries, but one
    /// entry may hold thousands of records.
    async fn snapshot_if_due(&self) {
        use std::sync::atomic::Ordering::Relaxed;
        let appended = self.store.appended_bytes();
        if appended - self.snapshotted_bytes.load(Relaxed) < SNAPSHOT_BYTES {
            return;
        }
        self.snapshotted_bytes.store(appended, Relaxed);
        if let Err(error) = self.raft.trigger().snapshot().await {
            tracing::warn!(%error, "cannot trigger a metadata snapshot");
        }
    }

    /// Confirms that a majority still accepts this node as the leader. Contacts the voters unless a
    /// majority has responded within `max_age`, or by default within the lease.
    pub(crate) fn confirm_leadership(
        &self,
        max_age: Option<std::time::Duration>,
    ) -> BoxFuture<'_, Result<(), RequestError>> {
        Box::pin(async move {
            let option = LinearizerOption::new(max_age, true);
            let confirmed = self.raft.ensure_linearizable(option).await;
            confirmed.map(drop).map_err(|error| {
                tracing::debug!(%error, "this node may no longer be the controller");
                RequestError::NotController
            })
        })
    }

    /// Handles a message from another voter and returns the response.
    pub(crate) fn receive(&self, message: bytes::Bytes) -> BoxFuture<'static, Vec<u8>> {
        let receiver = self.receiver.clone();
        Box::pin(async move { receiver.receive(&message).await })
    }

    /// Waits until the raft node stops, and returns the reason.
    pub(crate) fn stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async {
            let mut metrics = self.raft.metrics();
            loop {
                if let Err(error) = &metrics.borrow_watched().running_state {
                    return error.to_string();
                }
                if metrics.changed().await.is_err() {
                    return "raft is shutting down".to_owned();
                }
            }
        })
    }

    /// Stops raft, syncs and closes the log.
    pub(crate) fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Err(error) = self.raft.shutdown().await {
                tracing::error!(%error, "cannot stop the metadata quorum cleanly");
            }
            let store = self.store.clone();
            if let Err(error) = strandline_env::spawn_blocking(move || store.stop()).await {
                tracing::error!(%error, "cannot close the metadata log");
            }
        })
    }
}

fn open_files(options: &RaftNodeOptions) -> Result<(LogStore, StateMachine), OpenError> {
    let create_dir = |name: &str| {
        let path = options.dir.join(name);
        strandline_env::files::create_folders(&path).map_err(OpenError::io("create", &path))?;
        Ok::<PathBuf, OpenError>(path)
    };
    let log = create_dir("log")?;
    let snapshots = create_dir("snapshots")?;
    crate::raft::wal::sync_dir(&options.dir).map_err(OpenError::io("sync", &options.dir))?;
    let (snapshots, found) = SnapshotStore::open(&snapshots, &options.cluster_id)?;
    let store = LogStore::open(&log, LogStoreOptions::default(), options.lock.clone())?;
    Ok((
        store,
        StateMachine::new(&options.cluster_id, snapshots, found)
            .with_clock(options.peers.clock.clone()),
    ))
}

fn config(snapshot_entries: u64) -> Result<Arc<Config>, OpenError> {
    let config = Config {
        cluster_name: "strandline".to_owned(),
        heartbeat_interval: 250,
        // A voter first waits for the leader's lease, which lasts `election_timeout_max`, and then
        // for its election timeout. Together they take about two seconds, as in Kafka.
        election_timeout_min: 700,
        election_timeout_max: 1000,
        install_snapshot_timeout: 10_000,
        enable_pre_vote: Some(true),
        // The start enables heartbeats and elections later. Until then the node must not start an
        // election, because its log may be an outdated copy.
        enable_tick: false,
        enable_elect: false,
        // Otherwise a restarted leader would start an election despite `enable_elect`.
        enable_leader_restore: Some(false),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_entries),
        max_in_snapshot_log_to_keep: 1000.min(snapshot_entries),
        purge_batch_size: 256.min(snapshot_entries),
        ..Config::default()
    };
    Ok(Arc::new(config.validate().map_err(OpenError::raft)?))
}

#[cfg(test)]
mod tests;
