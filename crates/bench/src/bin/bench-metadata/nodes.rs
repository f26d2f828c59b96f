//! Starts the metadata nodes of a simulated cluster, and registers its brokers.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strandline_bench::Outcome;
use strandline_env::{Shutdown, Tasks};
use strandline_metadata::{
    BrokerRegistration, ClusterOptions, ConfigMap, ConfigResource, ConfigValidator, ConfigsImage,
    LATEST_METADATA_VERSION, Listener, Metadata, MetadataOptions, ReplicaRules, RequestError,
    SupportedFeature,
};
use strandline_types::{BrokerId, METADATA_VERSION, SecurityProtocol, VoterAddress};
use tokio::net::TcpListener;

pub(crate) const SNAPSHOT_ENTRIES: u64 = 500;

/// Where the nodes keep their data, and how they find each other.
pub(crate) struct Layout {
    pub(crate) root: PathBuf,
    pub(crate) voters: Vec<VoterAddress>,
}

pub(crate) struct Node {
    pub(crate) metadata: Metadata,
    shutdown: Shutdown,
    tasks: Tasks,
}

impl Layout {
    pub(crate) fn dir(&self, id: BrokerId) -> PathBuf {
        self.root.join(id.to_string())
    }

    /// Starts a voter, or an observer if `id` is not a voter.
    pub(crate) async fn open(&self, id: BrokerId) -> Outcome<Node> {
        let listener = match self.voters.iter().find(|voter| voter.node_id == id) {
            Some(voter) => Some(TcpListener::bind(&voter.address).await?.into()),
            None => None,
        };
        let shutdown = Shutdown::new();
        let tasks = Tasks::new();
        let mut options = MetadataOptions::new(self.dir(id), id, Arc::new(AnyConfig));
        options.snapshot_entries = SNAPSHOT_ENTRIES;
        options.bootstrap_features = vec![(METADATA_VERSION.to_owned(), LATEST_METADATA_VERSION)];
        let cluster = ClusterOptions {
            voters: self.voters.clone(),
            listener,
            secret: None,
            encryption: None,
            // The simulated brokers send no heartbeats.
            session_timeout: Duration::from_secs(3600),
            tasks: tasks.clone(),
            shutdown: shutdown.clone(),
        };
        Ok(Node {
            metadata: Metadata::open_in_cluster(options, cluster).await?,
            shutdown,
            tasks,
        })
    }
}

impl Node {
    /// Registers a broker and returns its epoch. The controller probes `address`.
    pub(crate) async fn register(&self, id: BrokerId, address: SocketAddr) -> Outcome<i64> {
        let broker = BrokerRegistration {
            defaults: Vec::new(),
            broker_id: id,
            incarnation_id: strandline_env::random_uuid(),
            listeners: listeners(address),
            rack: Some(format!("zone-{}", id.0 % 3)),
            log_dirs: vec![strandline_env::random_uuid()],
            features: vec![SupportedFeature {
                name: METADATA_VERSION.to_owned(),
                min: 0,
                max: LATEST_METADATA_VERSION,
            }],
            fenced: false,
            last_epoch: -1,
            vouches_for: Vec::new(),
            retention: None,
        };
        Ok(self.metadata.register_broker(broker).await?)
    }

    /// Continues the session of a registered broker at a new address.
    pub(crate) async fn take_over(&self, id: BrokerId, address: SocketAddr) -> Outcome<()> {
        let image = self.metadata.image();
        let epoch = image.cluster().broker(id).ok_or("unknown broker")?.epoch;
        let metadata = &self.metadata;
        metadata
            .update_listeners(id, epoch, listeners(address))
            .await?;
        Ok(metadata.heartbeat(id, epoch).await?)
    }

    pub(crate) async fn stop(self) {
        self.metadata.hand_over().await;
        self.metadata.shutdown().await;
        self.shutdown.cancel();
        self.tasks.wait().await;
    }
}

fn listeners(address: SocketAddr) -> Vec<Listener> {
    vec![Listener {
        name: "PLAINTEXT".to_owned(),
        host: address.ip().to_string(),
        port: address.port(),
        security_protocol: SecurityProtocol::Plaintext,
    }]
}

#[derive(Debug)]
struct AnyConfig;

impl ConfigValidator for AnyConfig {
    fn validate(
        &self,
        _: &ConfigResource,
        overrides: &ConfigMap,
        _: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError> {
        Ok(overrides.clone())
    }

    fn list_default(&self, _: &ConfigResource, _: &str) -> Option<String> {
        None
    }

    fn replica_rules(&self) -> ReplicaRules {
        ReplicaRules {
            min_in_sync: 2,
            allows_unclean_election: false,
        }
    }
}
