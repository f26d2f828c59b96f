//! Starts a node as a standalone voter, as a voter in a cluster, or as an observer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_peer::{NodeIdentity, PeerOptions, PeerServer};
use strandline_types::{BrokerId, VoterAddress};

use crate::directory::settings_marker::Reading;
use crate::directory::{Directory, new_id};
use crate::error::OpenError;
use crate::floor;
use crate::member::Member;
use crate::observer::Observer;
use crate::options::ClusterOptions;
use crate::peers::Peers;
use crate::quorum::Quorum;
use crate::quorum::background_tasks::{correct_address, stop_if_superseded};
use crate::quorum::calls::fetch_status;
use crate::quorum::joiner::Joiner;
use crate::quorum::options::StartOptions;
use crate::quorum::service::ControllerService;
use crate::quorum::{candidacy, stalled, voter_ids};

/// Maximum size of a message between nodes: the largest log entry plus room for framing.
const MAX_MESSAGE_BYTES: usize = 80 * 1024 * 1024;

const QUESTION_TIMEOUT: Duration = Duration::from_secs(3);

/// Opens a single-voter quorum and waits until this node is the leader.
pub(crate) async fn open_alone(options: &StartOptions) -> Result<Arc<Quorum>, OpenError> {
    let peers = Peers::new(PeerOptions::default(), &[], options.clock.clone());
    let quorum = options.open_node(&peers).await?;
    let led = async {
        let raft_id = options.directory.raft_id().id;
        if !quorum.node.is_initialized().await? {
            let alone = BTreeMap::from([(raft_id, String::new())]);
            quorum.node.initialize(alone).await?;
        }
        let voters = quorum.node.voters();
        if voters
            .iter()
            .any(|voter| voter.votes && voter.raft_id != raft_id)
        {
            let names: Vec<_> = voters.into_iter().map(|voter| voter.address).collect();
            return Err(OpenError::OtherVoters(names.join(",")));
        }
        quorum.node.lead_alone().await?;
        options.accept_copy().await
    };
    match led.await {
        Ok(()) => Ok(quorum),
        Err(error) => {
            quorum.node.shutdown().await;
            Err(error)
        }
    }
}

/// Opens a cluster node. It is a voter if the settings list it, and an observer otherwise.
///
/// Returns once a leader is known and the local image contains all committed entries.
pub(crate) async fn open_cluster(
    options: &StartOptions,
    mut cluster: ClusterOptions,
) -> Result<Member, OpenError> {
    let node_id = options.directory.node_id();
    let peer_options = peer_options(&options.directory, &cluster);
    let lacks_ids = cluster
        .voters
        .iter()
        .any(|voter| voter.node_id == VoterAddress::UNKNOWN_ID);
    if lacks_ids {
        cluster.voters = voter_ids::find(options, &cluster, &peer_options).await?;
    }
    let peers = Peers::new(peer_options.clone(), &cluster.voters, options.clock.clone());
    let own = cluster.voters.iter().find(|voter| voter.node_id == node_id);
    match own.cloned() {
        Some(own) => {
            let voters = cluster.voters.clone();
            let quorum = open_voter(options, cluster, own, peers, peer_options).await?;
            if lacks_ids {
                voter_ids::store(options.directory.path(), voters).await;
            }
            Ok(Member::Voter(quorum))
        }
        None => {
            let voters = cluster.voters;
            let timeout = options.request_timeout;
            let observer = Observer::open(
                &options.directory,
                voters,
                peers,
                timeout,
                &cluster.tasks,
                &cluster.shutdown,
            );
            Ok(Member::Observer(observer.await?))
        }
    }
}

/// Asks each other voter once, and returns `true` if one is in a cluster with the older reading
/// of the settings. Uses no directory.
pub async fn has_older_quorum(node_id: BrokerId, cluster: &ClusterOptions, clock: &Clock) -> bool {
    let identity = NodeIdentity {
        node_id: node_id.0,
        directory_id: new_id(),
        cluster_id: None,
    };
    let options = PeerOptions {
        identity: Arc::new(move || identity.clone()),
        secret: cluster.secret.clone(),
        encryption: cluster.encryption.clone(),
        ..PeerOptions::default()
    };
    let peers = Peers::new(options, &cluster.voters, clock.clone());
    let others = cluster
        .voters
        .iter()
        .filter(|voter| voter.node_id != node_id);
    let statuses =
        join_all(others.map(|voter| fetch_status(&peers, &voter.address, QUESTION_TIMEOUT))).await;
    statuses
        .iter()
        .flatten()
        .any(|status| status.reading() == Some(Reading::Older))
}

async fn open_voter(
    options: &StartOptions,
    cluster: ClusterOptions,
    own: VoterAddress,
    peers: Peers,
    peer_options: PeerOptions,
) -> Result<Arc<Quorum>, OpenError> {
    let listener = cluster.listener;
    let listener = listener.ok_or(OpenError::NoControllerListener(own.node_id))?;
    let service = ControllerService::new(
        own.clone(),
        cluster.voters.clone(),
        Arc::clone(&options.directory),
        peers.clone(),
    );
    let tasks = cluster.tasks;
    let shutdown = cluster.shutdown;
    PeerServer::start(
        listener,
        peer_options,
        Arc::new(service.clone()),
        tasks.clone(),
        shutdown.clone(),
    );
    let joiner = Joiner {
        options,
        own,
        voters: cluster.voters,
        peers,
        service,
    };
    let (quorum, generation) = joiner.enter().await?;
    options.accept_copy().await?;
    quorum.node.enable_heartbeats();
    quorum
        .node
        .set_may_stand(!floor::is_below(&quorum.node.image()));
    joiner.service.enable_raft();
    let raft_id = options.directory.raft_id().id;
    spawn_background_tasks(&quorum, generation, &joiner, &tasks, &shutdown);
    let voter = Arc::clone(&quorum);
    let until = shutdown.clone();
    let own = options.directory.node_id();
    tasks.spawn("watch the brokers", async move {
        until
            .run_until(voter.watch_brokers(own, cluster.session_timeout))
            .await;
    });
    if let Err(error) = quorum.catch_up().await {
        quorum.node.shutdown().await;
        return Err(OpenError::raft(error));
    }
    let voter = Arc::clone(&quorum);
    let address = joiner.own.to_string();
    tasks.spawn("correct the address of this voter", async move {
        shutdown
            .run_until(correct_address(&voter, raft_id, address))
            .await;
    });
    Ok(quorum)
}

fn peer_options(directory: &Arc<Directory>, cluster: &ClusterOptions) -> PeerOptions {
    let node_id = directory.node_id().0;
    let directory = Arc::clone(directory);
    PeerOptions {
        identity: Arc::new(move || NodeIdentity {
            node_id,
            directory_id: directory.directory_id().to_owned(),
            cluster_id: directory.cluster_id().map(str::to_owned),
        }),
        secret: cluster.secret.clone(),
        encryption: cluster.encryption.clone(),
        max_message_bytes: MAX_MESSAGE_BYTES,
        ..PeerOptions::default()
    }
}

fn spawn_background_tasks(
    quorum: &Arc<Quorum>,
    generation: u64,
    joiner: &Joiner<'_>,
    tasks: &Tasks,
    shutdown: &Shutdown,
) {
    let voter = Arc::clone(quorum);
    let raft_id = joiner.options.directory.raft_id().id;
    tasks.spawn_until("follow the voters' releases", shutdown, async move {
        candidacy::follow_releases(&voter, raft_id).await;
    });
    let voter = Arc::clone(quorum);
    let until = shutdown.clone();
    tasks.spawn("watch the controller", async move {
        until.run_until(voter.node.watch_leader()).await;
    });
    let voter = Arc::clone(quorum);
    let until = shutdown.clone();
    tasks.spawn("promote learners", async move {
        until.run_until(voter.node.promote_learners()).await;
    });
    let voter = Arc::clone(quorum);
    let until = shutdown.clone();
    let others: Vec<_> = joiner.others().cloned().collect();
    tasks.spawn("look for a newer quorum", async move {
        until
            .run_until(stop_if_superseded(&voter, generation, &others))
            .await;
    });
    let voter = Arc::clone(quorum);
    let until = shutdown.clone();
    let others: Vec<_> = joiner.others().cloned().collect();
    tasks.spawn("watch the metadata disk", async move {
        until.run_until(stalled::watch(&voter, &others)).await;
    });
}
