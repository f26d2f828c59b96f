//! Three nodes, each a broker and a voter, on their own machines.

use std::cell::{Cell, RefCell};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::testing::FaultyStore;
use strandline_bucket::{Bucket, BucketOptions};
use strandline_config::BrokerConfig;
use strandline_config::testing::broker_config;
use strandline_env::{Clock, Shutdown};
use tokio::sync::Mutex;

use crate::mix::Mix;
use crate::world::disk::Disk;
use crate::world::machine::Machine;
use crate::world::network::Network;
use crate::world::scheduler::Process;
use crate::world::store::StorePath;
use crate::world::system;

pub(crate) const NODE_IDS: [i32; 3] = [1, 2, 3];
const NAMES: [&str; 3] = ["node-1", "node-2", "node-3"];
const CLIENT_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
/// A clean stop waits for other replicas, and for a quorum.
const STOP_TIME: Duration = Duration::from_mins(10);

/// All other settings have their defaults, except those of the [`Mix`].
const SETTINGS: [&str; 5] = [
    "process.roles=broker,controller",
    // Its library starts threads.
    "strandline.cache.disk.bytes=0",
    "offsets.topic.num.partitions=3",
    "transaction.state.log.num.partitions=2",
    "share.coordinator.state.topic.num.partitions=1",
];

pub(crate) fn address_of(node_id: i32) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, node_id as u8).into()
}

pub(crate) fn listener_of(node_id: i32) -> SocketAddr {
    SocketAddr::new(address_of(node_id), CLIENT_PORT)
}

pub(crate) struct Cluster {
    nodes: [Node; 3],
    pub(crate) network: Rc<Network>,
    /// A path without faults.
    pub(crate) bucket: Arc<Bucket>,
}

impl Cluster {
    pub(crate) fn new(
        files: &Path,
        network: Rc<Network>,
        store: Arc<FaultyStore>,
        mix: Mix,
    ) -> Self {
        let nodes = NODE_IDS.map(|id| {
            let name = NAMES[id as usize - 1];
            let disk = Disk::new(files.join(name));
            Node {
                id,
                mix,
                machine: Machine::new(name, address_of(id), Some(disk), &network),
                path: StorePath::to(&store),
                process: Cell::new(None),
                signals: RefCell::default(),
                in_use: Mutex::new(()),
            }
        });
        Self {
            nodes,
            network,
            bucket: Bucket::over_store(store, BucketOptions::default(), &mut Registry::default()),
        }
    }

    pub(crate) fn node(&self, id: i32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter()
    }

    pub(crate) fn leap(&self, time: Duration) {
        (self.nodes()).for_each(|node| node.machine.disk().stamp_files());
        system::leap(time);
    }
}

#[derive(Default, Clone)]
struct Signals {
    stop: Shutdown,
    stopped: Shutdown,
}

pub(crate) struct Node {
    id: i32,
    mix: Mix,
    pub(crate) machine: Rc<Machine>,
    pub(crate) path: StorePath,
    process: Cell<Option<&'static Process>>,
    signals: RefCell<Signals>,
    /// A fault holds it while it controls the process.
    pub(crate) in_use: Mutex<()>,
}

impl Node {
    fn config(&self) -> BrokerConfig {
        let (id, address) = (self.id, self.machine.address);
        let voters = NODE_IDS.map(|id| format!("{id}@{}:{CONTROLLER_PORT}", address_of(id)));
        let own = [
            format!("node.id={id}"),
            format!("controller.quorum.voters={}", voters.join(",")),
            format!(
                "listeners=PLAINTEXT://{address}:{CLIENT_PORT},CONTROLLER://{address}:{CONTROLLER_PORT}"
            ),
            format!("strandline.http.listener={address}:9090"),
            format!("strandline.data.dir={}", self.machine.disk().root.display()),
            "strandline.store.url=s3://replaced".to_owned(),
        ];
        let common = SETTINGS.into_iter().chain(self.mix.settings());
        let mut config = broker_config(common.map(String::from).chain(own)).unwrap();
        // No setting allows this store.
        config.store_url = "memory:".to_owned();
        config
    }

    pub(crate) fn start(&self) {
        let Signals { stop, stopped } = {
            self.signals.take();
            self.signals.borrow().clone()
        };
        let config = self.config();
        let main = async move {
            let ended = Box::pin(strandline_broker::run_node(config, stop.cancelled())).await;
            if let Err(error) = ended {
                panic!("the node has failed: {error}");
            }
            stopped.cancel();
        };
        let process = Process::start(&self.machine, Arc::clone(&self.path.store), main);
        self.process.set(Some(process));
    }

    pub(crate) fn kill(&self) {
        self.process.take().unwrap().kill();
    }

    /// Does what SIGTERM does, and waits for the exit.
    pub(crate) async fn stop(&self) {
        let signals = self.signals.borrow().clone();
        signals.stop.cancel();
        let exit = Clock::system().timeout(STOP_TIME, signals.stopped.cancelled());
        assert!(exit.await.is_ok(), "node {} does not stop", self.id);
        self.kill();
    }

    pub(crate) fn set_frozen(&self, is_frozen: bool) {
        self.process.get().unwrap().is_frozen.set(is_frozen);
    }
}
