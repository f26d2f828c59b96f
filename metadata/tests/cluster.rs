//! Tests quorum formation, failover, growth and disk replacement with several voters in one
//! process.

#![allow(clippy::disallowed_methods, reason = "tests may use the real time")]
#![allow(
    clippy::unwrap_used,
    reason = "helpers of tests, outside test functions"
)]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_env::sockets::ServerSocket;
use strandline_env::{Shutdown, Tasks};
use strandline_metadata::{
    ClusterOptions, ClusterSecret, ConfigMap, ConfigResource, ConfigValidator, ConfigsImage,
    CreateTopics, Metadata, MetadataOptions, NewTopic, OpenError, Reading, ReplicaRules,
    RequestError, stored_reading,
};
use strandline_types::{BrokerId, METADATA_VERSION, VoterAddress};

/// A decision about a topic with this setting takes that many milliseconds.
const DELAY: &str = "delay.ms";

#[derive(Debug)]
struct AnyConfig;

impl ConfigValidator for AnyConfig {
    fn validate(
        &self,
        _resource: &ConfigResource,
        overrides: &ConfigMap,
        _configs: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError> {
        if let Some(ms) = overrides.get(DELAY) {
            std::thread::sleep(Duration::from_millis(ms.parse().unwrap()));
        }
        Ok(overrides.clone())
    }

    fn list_default(&self, _resource: &ConfigResource, _name: &str) -> Option<String> {
        None
    }

    fn replica_rules(&self) -> ReplicaRules {
        ReplicaRules {
            min_in_sync: 1,
            allows_unclean_election: false,
        }
    }
}

/// Directories and addresses of three nodes.
struct Cluster {
    root: tempfile::TempDir,
    voters: Vec<VoterAddress>,
    /// Listeners that keep the voters' ports reserved.
    reserved: BTreeMap<i32, std::net::TcpListener>,
    /// Accepts the controller's probes on behalf of all registered brokers. The tests run no broker
    /// processes, so the controller would otherwise fence the brokers.
    brokers: std::net::TcpListener,
    features: Vec<(String, i16)>,
    session_timeout: Duration,
}

/// A running voter.
struct Node {
    metadata: Metadata,
    shutdown: Shutdown,
    tasks: Tasks,
}

impl Node {
    /// Shuts the node down gracefully.
    async fn stop(self) {
        self.metadata.hand_over().await;
        self.metadata.shutdown().await;
        self.shutdown.cancel();
        self.tasks.wait().await;
    }
}

impl Cluster {
    fn new() -> Self {
        // `RUST_LOG=info` shows what the voters do.
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let _ = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_test_writer()
            .try_init();
        let mut cluster = Self {
            root: tempfile::tempdir().unwrap(),
            voters: Vec::new(),
            reserved: BTreeMap::new(),
            brokers: std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
            features: vec![(METADATA_VERSION.to_owned(), 4)],
            session_timeout: Duration::from_secs(600),
        };
        for id in 1..=3 {
            let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap();
            cluster
                .voters
                .push(format!("{id}@{address}").parse().unwrap());
            cluster.reserved.insert(id, listener);
        }
        cluster
    }

    fn dir(&self, id: i32) -> PathBuf {
        self.root.path().join(id.to_string())
    }

    fn options(&self, id: i32) -> MetadataOptions {
        let mut options = MetadataOptions::new(self.dir(id), BrokerId(id), Arc::new(AnyConfig));
        options.request_timeout = Duration::from_secs(10);
        options.snapshot_entries = 50;
        options.bootstrap_features.clone_from(&self.features);
        options
    }

    /// Starts a node in the background. Nodes 1 to 3 are voters, and other nodes are observers.
    fn start(&mut self, id: i32) -> tokio::task::JoinHandle<Node> {
        let Some(voter) = self.voters.iter().find(|v| v.node_id.0 == id) else {
            return self.open(id, None);
        };
        let listener = self.reserved.remove(&id).unwrap_or_else(|| {
            let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None);
            let socket = socket.unwrap();
            socket.set_reuse_address(true).unwrap();
            let address: std::net::SocketAddr = voter.address.parse().unwrap();
            socket.bind(&address.into()).unwrap();
            socket.listen(128).unwrap();
            socket.into()
        });
        listener.set_nonblocking(true).unwrap();
        self.open(
            id,
            Some(tokio::net::TcpListener::from_std(listener).unwrap().into()),
        )
    }

    fn cluster_options(
        &self,
        listener: Option<ServerSocket>,
        tasks: &Tasks,
        shutdown: &Shutdown,
    ) -> ClusterOptions {
        ClusterOptions {
            voters: self.voters.clone(),
            listener,
            secret: Some(ClusterSecret::new("secret")),
            encryption: None,
            session_timeout: self.session_timeout,
            tasks: tasks.clone(),
            shutdown: shutdown.clone(),
        }
    }

    fn open(&self, id: i32, listener: Option<ServerSocket>) -> tokio::task::JoinHandle<Node> {
        let shutdown = Shutdown::new();
        let tasks = Tasks::new();
        let cluster = self.cluster_options(listener, &tasks, &shutdown);
        let options = self.options(id);
        tokio::spawn(async move {
            let metadata = Metadata::open_in_cluster(options, cluster).await.unwrap();
            Node {
                metadata,
                shutdown,
                tasks,
            }
        })
    }

    async fn register(&self, metadata: &Metadata, id: i32) {
        self.try_register(metadata, id).await.unwrap();
    }

    async fn try_register(&self, metadata: &Metadata, id: i32) -> Result<i64, RequestError> {
        let broker = strandline_metadata::BrokerRegistration {
            broker_id: BrokerId(id),
            incarnation_id: uuid::Uuid::new_v4(),
            listeners: vec![strandline_metadata::Listener {
                name: "PLAINTEXT".to_owned(),
                host: "127.0.0.1".to_owned(),
                port: self.brokers.local_addr().unwrap().port(),
                security_protocol: strandline_types::SecurityProtocol::Plaintext,
            }],
            rack: None,
            // A restarted broker has the same directory id.
            log_dirs: vec![uuid::Uuid::from_u128(id.unsigned_abs().into())],
            features: Vec::from_iter(self.features.iter().map(|(name, level)| {
                strandline_metadata::SupportedFeature {
                    name: name.clone(),
                    min: 0,
                    max: *level,
                }
            })),
            fenced: false,
            last_epoch: -1,
            vouches_for: Vec::new(),
            retention: None,
            defaults: Vec::new(),
        };
        metadata.register_broker(broker).await
    }

    async fn start_all(&mut self) -> BTreeMap<i32, Node> {
        let starts: Vec<_> = [3, 1, 2].map(|id| (id, self.start(id))).into();
        let mut nodes = BTreeMap::new();
        for (id, start) in starts {
            nodes.insert(id, start.await.unwrap());
        }
        nodes
    }
}

async fn create(metadata: &Metadata, name: &str) -> Result<(), RequestError> {
    let topic = NewTopic {
        name: name.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
        ..NewTopic::default()
    };
    let request = CreateTopics {
        topics: vec![topic],
        ..CreateTopics::default()
    };
    metadata.create_topics(request).await?.remove(0).map(drop)
}

fn slow_creation(name: &str, ms: u32) -> CreateTopics {
    let topic = NewTopic {
        name: name.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
        configs: vec![(DELAY.to_owned(), Some(ms.to_string()))],
        ..NewTopic::default()
    };
    CreateTopics {
        topics: vec![topic],
        ..CreateTopics::default()
    }
}

/// Waits until every node has `count` topics.
async fn wait_for_topics(nodes: &BTreeMap<i32, Node>, count: usize) {
    for node in nodes.values() {
        let mut images = node.metadata.subscribe();
        let all = images.wait_for(|image| image.topics().len() == count);
        let all = tokio::time::timeout(Duration::from_secs(10), all).await;
        assert!(
            all.is_ok(),
            "{} topics",
            node.metadata.image().topics().len()
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_form_one_cluster_and_any_of_them_takes_requests() {
    let mut cluster = Cluster::new();
    let began = Instant::now();
    let nodes = cluster.start_all().await;
    println!("formed after {:?}", began.elapsed());
    assert_eq!(
        nodes[&1].metadata.cluster_id(),
        nodes[&2].metadata.cluster_id()
    );
    assert_eq!(
        nodes[&1].metadata.cluster_id(),
        nodes[&3].metadata.cluster_id()
    );
    cluster.register(&nodes[&2].metadata, 2).await;
    for (id, node) in &nodes {
        let name = format!("from-{id}");
        create(&node.metadata, &name).await.unwrap();
        // M-8
        assert!(node.metadata.image().topics().by_name(&name).is_some());
        let again = create(&node.metadata, &name).await;
        assert!(
            matches!(again, Err(RequestError::TopicAlreadyExists(_))),
            "{again:?}"
        );
    }
    wait_for_topics(&nodes, 3).await;
    for (_, node) in nodes {
        node.stop().await;
    }
    // All topics survive a restart of the whole cluster.
    let nodes = cluster.start_all().await;
    assert_eq!(nodes[&2].metadata.image().topics().len(), 3);
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_voter_with_a_controller_listener_restarts() {
    let mut cluster = Cluster::new();
    cluster.voters.truncate(1);
    for topics in 0..3 {
        let node = cluster.start(1).await.unwrap();
        assert_eq!(node.metadata.image().topics().len(), topics);
        cluster.register(&node.metadata, 1).await;
        let name = format!("topic-{topics}");
        create(&node.metadata, &name).await.unwrap();
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_controller_fails_over_quickly_and_catches_up_after_restart() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    cluster.register(&nodes[&1].metadata, 1).await;
    let mut count = 0;
    for round in 0..3 {
        let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap().0;
        nodes.remove(&leader).unwrap().stop().await;
        let began = Instant::now();
        for at in 0..60 {
            let any = nodes.values().nth(at % 2).unwrap();
            create(&any.metadata, &format!("t-{round}-{at}"))
                .await
                .unwrap();
            count += 1;
            if at == 0 {
                assert!(
                    began.elapsed() < Duration::from_secs(1),
                    "{:?}",
                    began.elapsed()
                );
            }
        }
        // The other voters have purged entries that this node missed, so it catches up from a
        // snapshot.
        nodes.insert(leader, cluster.start(leader).await.unwrap());
        wait_for_topics(&nodes, count).await;
    }
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_starting_broker_raises_its_leader_epochs_once_the_quorum_returns() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    let metadata = nodes[&1].metadata.clone();
    let epoch = cluster.try_register(&metadata, 1).await.unwrap();
    for id in [2, 3] {
        nodes.remove(&id).unwrap().stop().await;
    }
    let outage = async {
        // A request without retries fails during the outage.
        let raised = metadata.raise_leader_epochs(BrokerId(1), epoch, 1).await;
        assert!(raised.is_err());
        nodes.insert(2, cluster.start(2).await.unwrap());
    };
    let at_startup = metadata.raise_leader_epochs_at_startup(BrokerId(1), epoch, 1);
    assert_eq!(tokio::join!(at_startup, outage).0, Ok(()));
    for (_, node) in nodes {
        node.stop().await;
    }
}

// R-16, W-13
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_decision_that_outlasts_the_session_fences_no_broker() {
    let mut cluster = Cluster::new();
    cluster.session_timeout = Duration::from_secs(3);
    let nodes = cluster.start_all().await;
    let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap().0;
    let id = if leader == 1 { 2 } else { 1 };
    let metadata = &nodes[&id].metadata;
    let epoch = cluster.try_register(metadata, id).await.unwrap();
    let beat = async || metadata.heartbeat(BrokerId(id), epoch).await.unwrap();
    let request = slow_creation("slow", 6000);
    let heartbeats = async {
        while metadata.image().topics().is_empty() {
            beat().await;
        }
    };
    let (created, ()) = tokio::join!(metadata.create_topics(request), heartbeats);
    let offset = metadata.image().offset();
    created.unwrap();
    // This waits for any fence that was queued, and would end it with a further entry.
    beat().await;
    assert_eq!(metadata.image().offset(), offset);
    let image = metadata.image();
    let topic = image.topics().by_name("slow").unwrap();
    assert_eq!(topic.partition(0).unwrap().leader_epoch, 0);
    for (_, node) in nodes {
        node.stop().await;
    }
}

//
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_of_slow_decisions_does_not_protect_a_silent_broker() {
    let mut cluster = Cluster::new();
    cluster.session_timeout = Duration::from_secs(3);
    let nodes = cluster.start_all().await;
    let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap().0;
    let metadata = &nodes[&leader].metadata;
    cluster.register(metadata, 9).await;
    let mut decisions = 0;
    while metadata.image().cluster().unfenced_brokers().count() > 0 {
        decisions += 1;
        assert!(
            decisions <= 5,
            "the session has lasted for {decisions} decisions"
        );
        let _ = metadata
            .create_topics(slow_creation(&decisions.to_string(), 2000))
            .await;
    }
    for (_, node) in nodes {
        node.stop().await;
    }
}

//
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_is_fenced_quickly_even_if_its_listener_closes_late() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap().0;
    let gone = if leader == 1 { 2 } else { 1 };
    cluster.register(&nodes[&gone].metadata, gone).await;
    nodes.remove(&gone).unwrap().stop().await;
    // The controller's first probe still succeeds.
    cluster.brokers.accept().unwrap();
    cluster.brokers = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut images = nodes[&leader].metadata.subscribe();
    let fenced = images.wait_for(|image| image.cluster().unfenced_brokers().next().is_none());
    let fenced = tokio::time::timeout(Duration::from_secs(10), fenced).await;
    assert!(fenced.is_ok(), "the broker is not fenced");
    for (_, node) in nodes {
        node.stop().await;
    }
}

//
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_is_refused_while_another_one_runs_with_its_id() {
    let mut cluster = Cluster::new();
    let nodes = cluster.start_all().await;
    let id = BrokerId(9);
    let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap().0;
    let first = &nodes[&leader].metadata;
    let second = &nodes[&(leader % 3 + 1)].metadata;
    let epoch = cluster.try_register(first, 9).await.unwrap();
    first.heartbeat(id, epoch).await.unwrap();
    let alive = async {
        loop {
            first.heartbeat(id, epoch).await.unwrap();
        }
    };
    let refused = tokio::select! {
        refused = cluster.try_register(second, 9) => refused,
        () = alive => unreachable!("the heartbeat loop never ends"),
    };
    let refused = refused.unwrap_err();
    assert!(
        matches!(refused, RequestError::BrokerIdInUse { id: 9, .. }),
        "{refused}"
    );
    assert_eq!(first.image().cluster().broker(id).unwrap().epoch, epoch);
    // The id becomes available once the first broker starts shutting down.
    first.begin_stop(id, epoch).await.unwrap();
    assert!(cluster.try_register(second, 9).await.unwrap() > epoch);
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_is_refused_while_another_one_runs_with_its_id() {
    let mut cluster = Cluster::new();
    let nodes = cluster.start_all().await;
    let shutdown = Shutdown::new();
    let tasks = Tasks::new();
    let listener = ServerSocket::bind("127.0.0.1", 0).await.unwrap();
    let mut options = cluster.options(2);
    options.dir = cluster.dir(20);
    let joins = cluster.cluster_options(Some(listener), &tasks, &shutdown);
    let refused = Metadata::open_in_cluster(options, joins).await;
    let running = &cluster.voters[1].address;
    let expected = format!("node.id=2 belongs to the running node at {running}: ");
    assert!(refused.unwrap_err().to_string().starts_with(&expected));
    shutdown.cancel();
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_emptied_disk_is_replaced_and_a_single_node_grows_to_three() {
    let mut cluster = Cluster::new();
    let alone = Metadata::open(cluster.options(1)).await.unwrap();
    cluster.register(&alone, 1).await;
    create(&alone, "old").await.unwrap();
    let cluster_id = alone.cluster_id().to_owned();
    alone.shutdown().await;

    let mut nodes = cluster.start_all().await;
    assert_eq!(nodes[&3].metadata.cluster_id(), cluster_id);
    wait_for_topics(&nodes, 1).await;
    wait_for_voters(&nodes, 3).await;

    for id in [2, 1] {
        nodes.remove(&id).unwrap().stop().await;
        std::fs::remove_dir_all(cluster.dir(id)).unwrap();
        create(&nodes[&3].metadata, &format!("without-{id}"))
            .await
            .unwrap();
        nodes.insert(id, cluster.start(id).await.unwrap());
        wait_for_voters(&nodes, 3).await;
    }
    wait_for_topics(&nodes, 3).await;
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_becomes_the_first_voter_of_a_new_quorum() {
    let mut cluster = Cluster::new();
    let nodes = cluster.start_all().await;
    cluster.register(&nodes[&1].metadata, 1).await;
    create(&nodes[&1].metadata, "kept").await.unwrap();
    wait_for_topics(&nodes, 1).await;
    for (_, node) in nodes {
        node.stop().await;
    }
    std::fs::remove_dir_all(cluster.dir(1)).unwrap();
    let survivor = cluster.dir(2);
    let recover = async || {
        let recovered = strandline_metadata::recover(&survivor, BrokerId(2));
        recovered.await.unwrap()
    };
    assert_eq!(recover().await.topics, 1);
    // Repeating a recovery is harmless, for example after an interruption.
    assert_eq!(recover().await.generation, 2);

    // Node 3 has a directory from the old quorum. Node 1 has an empty directory.
    let mut nodes = BTreeMap::new();
    for id in [2, 3, 1] {
        nodes.insert(id, cluster.start(id).await.unwrap());
    }
    wait_for_voters(&nodes, 3).await;
    cluster.register(&nodes[&1].metadata, 1).await;
    create(&nodes[&3].metadata, "new").await.unwrap();
    wait_for_topics(&nodes, 2).await;
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observer_replicates_metadata_and_forwards_requests() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    nodes.insert(4, cluster.start(4).await.unwrap());
    cluster.register(&nodes[&4].metadata, 4).await;
    let quorum = nodes[&4].metadata.describe_quorum().await;
    assert_eq!(quorum.voters.len(), 3);
    create(&nodes[&4].metadata, "own").await.unwrap();
    create(&nodes[&1].metadata, "other").await.unwrap();
    wait_for_topics(&nodes, 2).await;

    nodes.remove(&4).unwrap().stop().await;
    // Write more entries than the voters retain.
    for at in 0..70 {
        create(&nodes[&1].metadata, &format!("t-{at}"))
            .await
            .unwrap();
    }
    let leader = nodes[&1].metadata.describe_quorum().await.leader.unwrap();
    nodes.insert(4, cluster.start(4).await.unwrap());
    assert_eq!(nodes[&4].metadata.image().topics().len(), 72);
    nodes.remove(&leader.0).unwrap().stop().await;
    create(&nodes[&4].metadata, "after").await.unwrap();
    for (_, node) in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_can_be_removed_permanently() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    for id in [1, 2, 3] {
        cluster.register(&nodes[&id].metadata, id).await;
    }
    let quorum = nodes[&1].metadata.describe_quorum().await;
    let gone = if quorum.leader == Some(BrokerId(3)) {
        2
    } else {
        3
    };
    let voter = quorum
        .voters
        .iter()
        .find(|voter| voter.node_id == Some(BrokerId(gone)));
    let id = BrokerId(gone);
    let raft_id = voter.unwrap().raft_id;
    let any = nodes[&1].metadata.clone();
    // The raft id does not belong to node 9.
    assert!(any.remove_voter(BrokerId(9), raft_id).await.is_err());
    any.remove_voter(id, raft_id).await.unwrap();
    nodes.remove(&gone).unwrap().stop().await;
    wait_for_voters(&nodes, 2).await;
    any.unregister_broker(id).await.unwrap();
    create(&any, "after").await.unwrap();
    wait_for_topics(&nodes, 1).await;
    assert!(any.image().cluster().broker(id).is_none());
    for (_, node) in nodes {
        node.stop().await;
    }
}

/// Waits until every node reports exactly `count` voters with distinct node ids.
async fn wait_for_voters(nodes: &BTreeMap<i32, Node>, count: usize) {
    let began = Instant::now();
    for node in nodes.values() {
        loop {
            let voters = node.metadata.describe_quorum().await.voters;
            let mut ids: Vec<_> = voters
                .iter()
                .filter(|v| v.votes)
                .map(|v| v.node_id)
                .collect();
            ids.sort();
            ids.dedup();
            if ids.len() == count && voters.len() == count {
                break;
            }
            assert!(began.elapsed() < Duration::from_secs(20), "{voters:?}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Returns the files below `dir` that have the text.
fn files_with(dir: &std::path::Path, text: &str) -> Vec<PathBuf> {
    let paths = dir.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let found = paths.flat_map(|path| {
        if path.is_dir() {
            return files_with(&path, text);
        }
        // A running node may have renamed the file.
        let bytes = std::fs::read(&path).unwrap_or_default();
        Vec::from_iter(
            String::from_utf8_lossy(&bytes)
                .contains(text)
                .then_some(path),
        )
    });
    found.collect()
}

async fn await_erasure(dir: &std::path::Path, text: &str) {
    let deadline = Instant::now() + Duration::from_secs(30);
    let mut polls = tokio::time::interval(Duration::from_millis(20));
    while let [path, ..] = &files_with(dir, text)[..] {
        assert!(Instant::now() < deadline, "{path:?} has {text}");
        polls.tick().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn former_credentials_leave_all_nodes_even_those_that_were_down() {
    use std::os::unix::fs::PermissionsExt as _;

    use strandline_metadata::{ChangeImport, ImportRecord};
    use strandline_types::SourceAccess;

    let start = |password: &str| {
        let import = ImportRecord {
            access: Some(SourceAccess(password.to_owned())),
            ..ImportRecord::default()
        };
        ChangeImport::Start(Box::new(import), Vec::new())
    };
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    let first = nodes[&1].metadata.clone();
    first.change_import(start("first-password")).await.unwrap();
    cluster.register(&first, 1).await;
    // These bring the password into the snapshots.
    for number in 0..60 {
        create(&first, &format!("t{number}")).await.unwrap();
    }
    wait_for_topics(&nodes, 60).await;
    cluster.start(4).await.unwrap().stop().await;
    nodes.remove(&3).unwrap().stop().await;
    let aside = cluster.dir(3).join("replaced-7/log");
    std::fs::create_dir_all(&aside).unwrap();
    for path in files_with(&cluster.dir(3).join("log"), "first-password") {
        std::fs::copy(&path, aside.join(path.file_name().unwrap())).unwrap();
    }

    first.change_import(start("second-password")).await.unwrap();
    for id in [1, 2] {
        await_erasure(&cluster.dir(id), "first-password").await;
    }
    assert!(!files_with(&cluster.dir(1), "second-password").is_empty());
    let end = ChangeImport::End {
        topics: Vec::new(),
        promotes: false,
        is_last: true,
        at_ms: None,
    };
    first.change_import(end).await.unwrap();
    for id in [3, 4] {
        assert!(!files_with(&cluster.dir(id), "first-password").is_empty());
        std::fs::set_permissions(cluster.dir(id), std::fs::Permissions::from_mode(0o775)).unwrap();
        nodes.insert(id, cluster.start(id).await.unwrap());
        let mode = cluster.dir(id).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
    }
    await_erasure(cluster.root.path(), "-password").await;

    create(&first, "later").await.unwrap();
    for (_, node) in nodes {
        node.stop().await;
    }
    let nodes = cluster.start_all().await;
    wait_for_topics(&nodes, 61).await;
    for (_, node) in nodes {
        assert!(node.metadata.image().import().is_none());
        node.stop().await;
    }
}

// U-4
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_cluster_is_led_once_all_voters_run_and_raised_once_all_brokers_support_the_floor() {
    use strandline_metadata::{SupportedFeature, WaitingBroker, floor};

    let mut cluster = Cluster::new();
    cluster.features = vec![(METADATA_VERSION.to_owned(), 3)];
    let nodes = cluster.start_all().await;
    for id in [1, 2] {
        let epoch = cluster.try_register(&nodes[&1].metadata, id).await.unwrap();
        let stopped = nodes[&1].metadata.begin_stop(BrokerId(id), epoch);
        stopped.await.unwrap();
    }
    cluster.register(&nodes[&1].metadata, 3).await;
    let refusal = create(&nodes[&1].metadata, "t").await.unwrap_err();
    assert!(refusal.to_string().contains("needs metadata level 4"));
    nodes[&1]
        .metadata
        .unregister_broker(BrokerId(3))
        .await
        .unwrap();
    for node in nodes.values() {
        node.metadata.catch_up().await.unwrap();
    }
    for node in nodes.into_values() {
        node.stop().await;
    }

    // Two of three voters elect within two seconds at any other level.
    let mut first = cluster.start(1);
    let second = cluster.start(2);
    let elected = tokio::time::timeout(Duration::from_secs(4), &mut first).await;
    assert!(
        elected.is_err(),
        "the absent voter may have an older release"
    );
    let third = cluster.start(3);
    let mut nodes = Vec::new();
    for start in [first, second, third] {
        nodes.push(start.await.unwrap());
    }

    let wait = |node: &Node, broker: Option<i32>| {
        let metadata = node.metadata.clone();
        let own = broker.map(|id| WaitingBroker {
            id: BrokerId(id),
            features: vec![SupportedFeature {
                name: METADATA_VERSION.to_owned(),
                min: 0,
                max: 5,
            }],
            is_standalone: false,
        });
        tokio::spawn(async move { metadata.reach_floor(own.as_ref()).await })
    };
    let mut waits: Vec<_> = nodes.iter().map(|node| wait(node, None)).collect();
    waits.push(wait(&nodes[0], Some(1)));
    let mut images = nodes[0].metadata.subscribe();
    let registered = images.wait_for(|image| floor::older_brokers(image) == [BrokerId(2)]);
    assert!(floor::is_below(&registered.await.unwrap()));
    waits.push(wait(&nodes[1], Some(2)));
    for wait in waits {
        wait.await.unwrap().unwrap();
    }
    assert_eq!(
        nodes[2].metadata.image().features().level(METADATA_VERSION),
        4
    );
    for node in nodes {
        node.stop().await;
    }
}

// U-1: release 0.6.0 reads the marker, and an empty node asks the voters.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_node_learns_the_older_reading_until_level_5() {
    let mut cluster = Cluster::new();
    let mut nodes = cluster.start_all().await;
    nodes.remove(&3).unwrap().stop().await;
    std::fs::remove_dir_all(cluster.dir(3)).unwrap();
    // Node 3 is a voter, and node 4 an observer.
    for id in [3, 4] {
        let mut options = cluster.options(id);
        options.refuses_older_cluster = true;
        let tasks = Tasks::new();
        let shutdown = Shutdown::new();
        let listener = ServerSocket::bind("127.0.0.1", 0).await.unwrap();
        let peers = cluster.cluster_options(Some(listener), &tasks, &shutdown);
        let refused = Metadata::open_in_cluster(options, peers).await;
        assert!(matches!(refused, Err(OpenError::OlderCluster)));
        assert_eq!(stored_reading(&cluster.dir(id)).unwrap(), None);
        shutdown.cancel();
        tasks.wait().await;
        nodes.insert(id, cluster.start(id).await.unwrap());
    }
    for id in nodes.keys() {
        let stored = stored_reading(&cluster.dir(*id)).unwrap();
        assert_eq!(stored, Some(Reading::Older), "node {id}");
    }
    let raise = strandline_metadata::FeatureUpdate {
        name: METADATA_VERSION.to_owned(),
        level: 5,
        allow_downgrade: false,
    };
    let raised = nodes[&4].metadata.update_features(vec![raise], false);
    raised.await.unwrap();
    for (id, node) in &nodes {
        node.metadata.follow_reading().await.unwrap();
        let stored = stored_reading(&cluster.dir(*id)).unwrap();
        assert_eq!(stored, Some(Reading::Current), "node {id}");
    }
}
