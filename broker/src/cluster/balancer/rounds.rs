//! The balancer's task, which plans and starts moves in rounds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_balancer::{Goal, Move, Obstacle, Plan};
use strandline_env::Shutdown;
use strandline_metadata::{BalancerStep, Image, PlannedMove};

use crate::cluster::balancer::planning::Balancer;

/// Minimum pause before a round. It lets several moves finish, and limits the load.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// Maximum pause before a round if the metadata has changed.
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// How often the balancer checks disks and the store while it has work.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How often an idle balancer reads its settings.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// How often each broker notes the traffic of its partitions.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum number of leaders that move in one round, unless more replicas may move.
const MAX_LEADER_MOVES: usize = 100;

struct Rounds {
    balancer: Arc<Balancer>,
    /// When balancing last found nothing to do, or had to pause.
    last_check: Instant,
    /// The obstacles of the last round. Each is logged when it appears.
    obstacles: BTreeSet<Obstacle>,
}

impl Balancer {
    /// Starts the task. It acts only while this broker is the cluster's balancer.
    pub(crate) fn start(self: &Arc<Self>, shutdown: &Shutdown) {
        let rounds = Rounds {
            balancer: Arc::clone(self),
            last_check: self.host.clock.instant(),
            obstacles: BTreeSet::new(),
        };
        self.host
            .tasks
            .spawn_until("drain and balance", shutdown, rounds.run());
        let balancer = Arc::clone(self);
        self.host
            .tasks
            .spawn_until("measure the traffic", shutdown, async move {
                while balancer.host.config.get().is_in_cluster() {
                    balancer.sample_traffic();
                    balancer.host.clock.tick(SAMPLE_INTERVAL).await;
                }
            });
    }
}

impl Rounds {
    async fn run(mut self) {
        let clock = self.balancer.host.clock.clone();
        let mut images = self.balancer.metadata.subscribe();
        loop {
            let image = Arc::clone(&images.borrow_and_update());
            let started = clock.instant();
            let wait = self.round(&image).await;
            // Rounds take longer in a large cluster, so it runs fewer of them.
            let pause = (clock.since(started) * 2).clamp(MIN_PAUSE, MAX_PAUSE);
            let wait = wait.max(pause * 4);
            drop(image);
            if let Ok(Err(_)) = clock.timeout(wait, images.changed()).await {
                return;
            }
            clock.sleep(pause).await;
        }
    }

    /// Does the work that is due. Returns how long to wait if the metadata does not change.
    async fn round(&mut self, image: &Arc<Image>) -> Duration {
        let balancer = Arc::clone(&self.balancer);
        let config = balancer.host.config.get();
        let clock = &balancer.host.clock;
        if image.cluster().balancer() != Some(balancer.node_id) {
            return IDLE_INTERVAL;
        }
        let settings = &config.strandline;
        let interval = Duration::from_millis(settings.balancer_interval_ms);
        let due_in = interval.saturating_sub(clock.since(self.last_check));
        let due_in = settings.balancer_enable.then_some(due_in);
        let must_balance = image.balance_request().is_some() || due_in == Some(Duration::ZERO);
        if !must_balance && !has_drain(image) && !may_end_lack(image) {
            return due_in.unwrap_or(IDLE_INTERVAL).min(IDLE_INTERVAL);
        }
        let max_moves = settings.balancer_max_moves.max(MAX_LEADER_MOVES);
        let Some(plan) = balancer.plan(image, must_balance, max_moves).await else {
            return IDLE_INTERVAL;
        };
        self.log_obstacles(&plan);
        if must_balance && (plan.is_settled() || plan.pause.is_some()) {
            self.last_check = clock.instant();
        }
        let settled = image.balance_request().filter(|_| plan.is_settled());
        let moves = plan.next_moves(settings.balancer_max_moves);
        if settled.is_some() || !moves.is_empty() {
            self.submit(image, &moves, settled).await;
        }
        RETRY_INTERVAL.min(interval)
    }

    /// A failure is harmless, because the next round plans again.
    async fn submit(&self, image: &Image, moves: &[&Move], settled_request: Option<i64>) {
        let planned = moves.iter().filter_map(|planned| {
            let topic = image.topics().by_name(&planned.topic)?;
            Some(PlannedMove {
                topic_id: topic.id(),
                partition: planned.partition,
                partition_epoch: topic.partition(planned.partition)?.partition_epoch,
                target: planned.to.clone(),
            })
        });
        let step = BalancerStep {
            id: self.balancer.node_id,
            epoch: self.balancer.host.controller.broker_epoch(),
            moves: planned.collect(),
            settled_request,
        };
        let started = match self.balancer.metadata.balancer_step(step).await {
            Ok(started) => started,
            Err(error) => {
                return tracing::info!(%error, "the balancer could not start its moves: retrying");
            }
        };
        for (planned, _) in moves.iter().zip(started).filter(|(_, started)| *started) {
            let ids =
                |ids: &[strandline_types::BrokerId]| Vec::from_iter(ids.iter().map(|id| id.0));
            tracing::info!(
                topic = %planned.topic, partition = planned.partition, from = ?ids(&planned.from), to = ?ids(&planned.to),
                goal = ?planned.goal, is_for_traffic = planned.is_for_traffic, copy_bytes = planned.cost.copy_bytes, "the balancer moves a partition"
            );
        }
        if settled_request.is_some() {
            tracing::info!("the balancer has finished");
        }
    }

    fn log_obstacles(&mut self, plan: &Plan) {
        let skipped = plan.skipped.iter();
        let skipped = skipped.filter(|skipped| skipped.goal == Goal::Drain || plan.is_settled());
        let running = plan.running.iter().filter_map(|running| running.obstacle);
        let all = skipped
            .map(|skipped| skipped.obstacle)
            .chain(running)
            .chain(plan.pause);
        let all: BTreeSet<_> = all.collect();
        for reason in all.difference(&self.obstacles) {
            tracing::info!(%reason, "the balancer cannot make some moves now");
        }
        self.obstacles = all;
    }
}

/// Returns `true` if a running broker could take a replica that a partition lacks.
fn may_end_lack(image: &Image) -> bool {
    let mut open = image.cluster().alive_ids();
    open.retain(|id| !image.is_cordoned(*id));
    let partitions = image.topics().iter().flat_map(|topic| topic.partitions());
    partitions
        .filter(|partition| partition.lacks_replicas())
        .any(|partition| open.iter().any(|id| !partition.replicas.contains(id)))
}

/// Returns `true` if a draining broker still holds a replica.
fn has_drain(image: &Image) -> bool {
    let draining = image
        .cluster()
        .brokers()
        .filter(|broker| broker.is_draining);
    draining.map(|broker| broker.id).any(|id| {
        let mut partitions = image.topics().iter().flat_map(|topic| topic.partitions());
        partitions.any(|partition| partition.replicas.contains(&id))
    })
}
