//! The planner's output: the moves, their costs, and the reasons for the moves that it does not make.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, TopicName};

use crate::cluster::Placement;

/// The next moves of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The brokers, sorted by id.
    pub brokers: Vec<BrokerSummary>,
    /// The reassignments in progress, including those that other tools started.
    pub running: Vec<Running>,
    /// The moves, most urgent first.
    pub moves: Vec<Move>,
    /// Whether the planner stopped at the maximum number of moves.
    pub is_truncated: bool,
    /// The moves that a goal needs, but that are not possible now.
    pub skipped: Vec<Skipped>,
    /// Why balancing waits. Drains continue.
    pub pause: Option<Obstacle>,
}

impl Plan {
    /// Returns `true` if nothing is left to do or to wait for.
    pub fn is_settled(&self) -> bool {
        self.moves.is_empty() && self.running.is_empty() && self.pause.is_none()
    }

    /// Returns the moves to start now, so that at most `max_running` reassignments copy records.
    ///
    /// Leaders move first if that evens out the traffic, because it copies nothing. Otherwise they
    /// move last, because moves of replicas also change them.
    pub fn next_moves(&self, max_running: usize) -> Vec<&Move> {
        let (leaders, mut replicas): (Vec<_>, Vec<_>) = self
            .moves
            .iter()
            .partition(|planned| !planned.changes_replicas());
        if leaders.iter().any(|planned| planned.is_for_traffic) {
            return leaders
                .into_iter()
                .filter(|planned| planned.is_for_traffic)
                .collect();
        }
        if replicas.is_empty() && self.running.is_empty() {
            return leaders;
        }
        let mut free = max_running.saturating_sub(self.running.len());
        replicas.retain(|planned| {
            let may_start = planned.is_redirect || free > 0;
            free = free.saturating_sub(usize::from(!planned.is_redirect));
            may_start
        });
        replicas
    }
}

/// A broker before and after the moves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerSummary {
    /// `node.id`.
    pub id: BrokerId,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Whether the broker is neither fenced nor shutting down.
    pub is_alive: bool,
    /// Whether the broker may receive and keep replicas.
    pub placement: Placement,
    /// Bytes that moves may copy to the broker, or `None` if it has not reported.
    pub room_bytes: Option<u64>,
    /// Bytes that other brokers must copy to take all replicas of this broker.
    pub copy_bytes: u64,
    /// What the broker holds now.
    pub before: Share,
    /// What the broker holds after the running and the planned moves.
    pub after: Share,
}

/// A broker's share of the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Number of replicas.
    pub replicas: u64,
    /// Number of partitions that the broker leads.
    pub leaders: u64,
    /// The sum of [`Size::local_bytes`](crate::Size::local_bytes).
    pub local_bytes: u64,
    /// What clients write to and read from the partitions that the broker leads.
    pub led_bytes_per_second: u64,
    /// What clients write to the partitions of which the broker has a replica.
    pub stored_bytes_per_second: u64,
}

/// What a move achieves. Earlier goals take precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Goal {
    /// Draining and unregistered brokers hold no replicas.
    Drain,
    /// Each partition uses as many racks as possible.
    Racks,
    /// The brokers hold similar numbers of replicas. It has the same weight as `Bytes`. A move that adds
    /// a lacking replica has this goal too, and follows the drains.
    Replicas,
    /// The brokers hold similar amounts of local bytes.
    Bytes,
    /// The brokers lead similar numbers of partitions.
    Leaders,
}

/// New replicas or a new leader for one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// Name of the topic.
    pub topic: TopicName,
    /// Index of the partition.
    pub partition: i32,
    /// The replicas before the move, preferred leader first.
    pub from: Vec<BrokerId>,
    /// The replicas after the move. If only the leader moves, the first of them is elected.
    pub to: Vec<BrokerId>,
    /// Why the planner makes the move.
    pub goal: Goal,
    /// Whether the move evens out the traffic instead of the number of leaders or replicas.
    pub is_for_traffic: bool,
    /// Whether the move gives a reassignment in progress another target.
    pub is_redirect: bool,
    /// What the move costs.
    pub cost: Cost,
}

impl Move {
    /// Returns `false` if only the leader moves.
    pub fn changes_replicas(&self) -> bool {
        self.to.iter().any(|id| !self.from.contains(id))
    }
}

/// What a move costs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    /// Bytes that the new replicas copy from the leader.
    pub copy_bytes: u64,
    /// The part of `copy_bytes` that leaves the leader's rack.
    pub cross_rack_bytes: u64,
    /// Bytes that stay in the bucket. `None` if the move needs no bucket.
    pub tiered_bytes: Option<u64>,
    /// The time to copy at the replication throttle, if there is one.
    pub seconds: Option<u64>,
    /// Whether clients must switch to another leader.
    pub changes_leader: bool,
}

/// A reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    /// Name of the topic.
    pub topic: TopicName,
    /// Index of the partition.
    pub partition: i32,
    /// The replicas before the reassignment.
    pub from: Vec<BrokerId>,
    /// The replicas after the reassignment.
    pub to: Vec<BrokerId>,
    /// Bytes that the new replicas already have.
    pub copied_bytes: u64,
    /// Bytes that the new replicas still lack.
    pub remaining_bytes: u64,
    /// Why the reassignment cannot finish.
    pub obstacle: Option<Obstacle>,
}

/// Moves away from one broker that have the same obstacle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skipped {
    /// The goal that needs the moves.
    pub goal: Goal,
    /// The broker that keeps the partitions.
    pub broker: BrokerId,
    /// Why the moves are not made.
    pub obstacle: Obstacle,
    /// The number of affected partitions.
    pub partitions: u64,
    /// The first of them, as `topic-index`.
    pub example: String,
}

/// Why a move is not made, or does not finish.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error,
)]
#[serde(rename_all = "snake_case", tag = "kind", content = "broker")]
pub enum Obstacle {
    /// The target's disk is full, or would be after the move.
    #[error("broker {0} has too little free disk space")]
    DiskFull(BrokerId),
    /// A broker that the move needs is fenced or shutting down.
    #[error("broker {0} is down")]
    BrokerDown(BrokerId),
    /// A broker has not responded, or has not opened a partition yet.
    #[error("broker {0} has not reported its disk usage")]
    NoReport(BrokerId),
    /// A replica that stays is not in the ISR.
    #[error("a replica on broker {0} is not in sync")]
    NotInSync(BrokerId),
    /// The only broker with all committed records is down.
    #[error("the last in-sync replica is on broker {0}, which is down")]
    LastReplicaDown(BrokerId),
    /// No replica is known to have all committed records.
    #[error("a partition has no leader")]
    NoLeader,
    /// A new replica of a tiered partition cannot find out where to start.
    #[error("the object store fails, and new replicas of tiered partitions need it")]
    StoreDown,
    /// No broker can take the replica.
    #[error("every other broker already has a replica, or is cordoned or draining")]
    NoBroker,
    /// The move would reduce the number of racks.
    #[error("a move would put two replicas into one rack")]
    Racks,
    /// The partitions are too large or too few.
    #[error("no single move would make the brokers more even")]
    NoGain,
}
