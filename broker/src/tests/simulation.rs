//! Runs a real node with all its subsystems on one thread, and checks that a seed repeats its trace.
//!
//! The trace has the node's log at level DEBUG, each response, and the bucket's final objects. The node has
//! real files, and the workload calls its handlers without sockets.
//!
//! `STRANDLINE_SEED` sets the first seed, and `STRANDLINE_SEEDS` their number. Each run has its own process,
//! because libraries count in statics.

mod system;
mod workload;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use strandline_config::testing::broker_config;
use strandline_env::{Clock, Shutdown};
use strandline_simulation::for_each_seed;
use tracing::Level;

use crate::broker::Broker;
use crate::server::{Node, Start};

/// With this variable, the test is the process of one run.
const SEED: &str = "SIMULATED_SEED";
const TRACE_FILE: &str = "trace";
const STACK_BYTES: usize = 64 << 20;

/// The intervals are short, so that a few minutes have all kinds of background work.
const SETTINGS: [&str; 9] = [
    "strandline.cache.disk.bytes=0",
    // Other programs change the use of the disk between two runs.
    "strandline.disk.watermark.percent=99",
    "strandline.http.listener=127.0.0.1:0",
    "listeners=PLAINTEXT://127.0.0.1:0",
    "advertised.listeners=PLAINTEXT://127.0.0.1:9",
    "offsets.topic.num.partitions=2",
    "transaction.state.log.num.partitions=2",
    "share.coordinator.state.topic.num.partitions=2",
    "log.retention.check.interval.ms=10000",
];

/// Each subsystem leaves one of these in a trace.
const EVIDENCE: [&str; 9] = [
    "/manifest/",
    "/cuts/",
    "/runs/",
    ".parquet",
    "a chain was compacted",
    "a log was cleaned",
    "acquired records",
    "read from the bucket",
    "stopped",
];

#[test]
fn a_seed_gives_the_same_trace_twice() {
    if let Ok(seed) = std::env::var(SEED) {
        return write_trace(seed.parse().unwrap());
    }
    for_each_seed(2, |seed| {
        // A node's heartbeat has a hash of its directory.
        let root = tempfile::tempdir().unwrap();
        let [first, second] = [(); 2].map(|()| trace_of(seed, &root.path().join("node")));
        for evidence in EVIDENCE {
            assert!(first.contains(evidence), "the trace lacks {evidence}");
        }
        let pairs = first.lines().zip(second.lines()).enumerate();
        for (number, (first, second)) in pairs {
            assert_eq!(first, second, "line {number} of the traces");
        }
        assert_eq!(first.len(), second.len());
    });
}

fn trace_of(seed: u64, folder: &Path) -> String {
    std::fs::create_dir(folder).unwrap();
    let output = Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "tests::simulation::a_seed_gives_the_same_trace_twice",
        ])
        .env(SEED, seed.to_string())
        .current_dir(folder)
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}");
    let trace = std::fs::read_to_string(folder.join(TRACE_FILE)).unwrap();
    std::fs::remove_dir_all(folder).unwrap();
    // The kernel chooses the ports.
    let ports = regex::Regex::new(r"127\.0\.0\.1:\d+").unwrap();
    ports.replace_all(&trace, "loopback").into_owned()
}

/// Writes the trace to the current directory, which must be empty.
fn write_trace(seed: u64) {
    let run = move || {
        system::simulate(seed);
        let trace = Arc::new(std::fs::File::create(TRACE_FILE).unwrap());
        let log = tracing_subscriber::fmt().with_max_level(Level::DEBUG);
        log.with_ansi(false).with_writer(trace).init();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().start_paused(true).build().unwrap();
        runtime.block_on(history());
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(run).unwrap().join().unwrap();
}

async fn history() {
    let clock = Clock::system();
    system::follow(&clock);
    let threads = count_threads();
    let data = std::path::absolute("data").unwrap();
    let data = format!("strandline.data.dir={}", data.display());
    let mut config = broker_config(SETTINGS.into_iter().chain([&*data])).unwrap();
    // No setting allows this store.
    config.store_url = "memory:".to_owned();
    let node = Node::start(clock, config, Start::Plain, std::future::pending());
    let node = node.await.unwrap().unwrap();
    let Node::Broker(running) = &node else {
        panic!("the node is no broker");
    };
    let broker = Arc::clone(&running.broker);
    let stop = Shutdown::new();
    let clients = async {
        workload::run(&broker).await;
        assert_eq!(count_threads(), threads, "work has left the simulation");
        stop.cancel();
    };
    let (ended, ()) = tokio::join!(node.run(stop.cancelled()), clients);
    ended.unwrap();
    list_objects(&broker).await;
}

fn count_threads() -> usize {
    std::fs::read_dir("/proc/self/task").unwrap().count()
}

async fn list_objects(broker: &Broker) {
    let bucket = broker.replicas.tier().unwrap().bucket();
    for object in bucket.list("", None).await.unwrap() {
        tracing::info!(?object, "in the bucket");
    }
}
