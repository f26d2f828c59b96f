//! Decides what a node lacks after its start.
//!
//! A node waits only for things that it can obtain from running nodes. It never waits for another
//! node to start or to become ready, so nodes that start together cannot block each other.

use strandline_metadata::{ClusterImage, Image, PartitionImage, QuorumState, TopicImage};
use strandline_types::BrokerId;

use crate::observability::health::findings::Findings;
use crate::observability::health::stop_check::{is_from_leader, is_responsive};

/// The state of a replica's log on this broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LocalLog {
    Open,
    /// The broker is still creating the log, or comparing it with the bucket.
    NotOpen,
    Failed,
}

/// Returns what the broker with this id and broker epoch lacks.
pub(super) fn missing(
    image: &Image,
    me: BrokerId,
    epoch: i64,
    local_log: impl Fn(&TopicImage, i32) -> LocalLog,
) -> Findings {
    let mut missing = Findings::default();
    let registered = image.cluster().broker(me);
    if !registered.is_some_and(|broker| broker.epoch == epoch && broker.is_alive()) {
        missing.add("the controller has fenced this broker");
    }
    for topic in image.topics().iter() {
        for (partition, index) in topic.partitions().iter().zip(0..) {
            let log = || local_log(topic, index);
            if let Some(reason) = lack(image.cluster(), partition, me, log) {
                missing.add_partition(reason, topic.name(), index);
            }
        }
    }
    if !missing.is_empty() && registered.is_some_and(|broker| broker.health.has_bad_disk()) {
        missing.add("a disk of this broker is full or hangs");
    }
    missing
}

fn lack(
    cluster: &ClusterImage,
    partition: &PartitionImage,
    me: BrokerId,
    log: impl Fn() -> LocalLog,
) -> Option<String> {
    // A new replica may copy for hours, and the partition does not depend on it yet.
    let moving = partition.reassignment();
    let is_new = moving.is_some_and(|moving| !moving.original.contains(&me));
    if is_new || !partition.replicas.contains(&me) {
        return None;
    }
    let Some(leader) = partition.leader.filter(|id| cluster.is_alive(*id)) else {
        // While a replica is down, the election may never come. The broker must still serve its
        // other partitions.
        let are_all_up = partition.replicas.iter().all(|id| cluster.is_alive(*id));
        return are_all_up.then(|| "waiting for the election of a leader".to_owned());
    };
    match log() {
        // Only an operator can bring back a partition's single replica.
        LocalLog::Failed if partition.replication_factor() == 1 => None,
        LocalLog::Failed => Some("the local log is offline".to_owned()),
        LocalLog::NotOpen if leader == me => {
            Some("opening the log, or comparing it with the bucket".to_owned())
        }
        LocalLog::Open if partition.isr.contains(&me) => None,
        LocalLog::Open | LocalLog::NotOpen => Some(format!("not in sync with broker {leader}")),
    }
}

/// Returns `true` if the quorum leader counts on this voter, and the voter has all committed
/// entries.
pub(super) fn has_joined(quorum: &QuorumState, me: BrokerId) -> bool {
    let mut mine = quorum.voters.iter().filter(|v| v.node_id == Some(me));
    is_from_leader(quorum)
        && mine.any(|v| is_responsive(v) && v.last_entry >= Some(quorum.committed))
}
