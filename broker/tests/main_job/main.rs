//! The main job on three real broker processes: produce, tier, delete locally, kill the leader, and
//! replay. The brokers keep their default settings, except for two shorter intervals.

#![allow(clippy::disallowed_methods, reason = "tests may use the real time")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test fails by panicking"
)]

mod cluster;
mod topic;

use cluster::Cluster;
use topic::Topic;

#[test]
fn history_survives_local_deletion_and_the_loss_of_the_leader() {
    let mut cluster = Cluster::start();
    let mut topic = Topic::create(&cluster);
    // About five segments. Each full one is tiered, and then deleted on every replica.
    topic.produce(&cluster, 80);
    let cold_end = topic.end() * 3 / 4;
    for node in cluster::NODES {
        cluster.wait_until("the deletion of local copies", || {
            let start = cluster.first_local_offset(node, topic::DIRECTORY);
            start.filter(|start| *start >= cold_end)
        });
    }
    // These records are acknowledged, but only the replicas have them.
    topic.produce(&cluster, 2);

    let killed = topic.leader(&cluster);
    cluster.kill(killed);
    topic.produce(&cluster, 20);
    topic.replay(&cluster);

    cluster.start_node(killed);
    topic.wait_in_sync(&cluster);
    cluster.kill(topic.leader(&cluster));
    topic.replay(&cluster);
    cluster.verify_bucket();
}
