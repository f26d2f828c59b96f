//! Starts the background work of an open broker, serves until a stop or a failure, and closes it.

use std::sync::Arc;
use std::time::Duration;

use strandline_console::Console;
use strandline_env::Shutdown;
use strandline_hosting::repair::bucket_survey;
use strandline_hosting::tiering::disk_watermark;
use strandline_hosting::{isr, log_moves, restore_task};
use strandline_metadata::Image;
use strandline_telemetry::{MetricsRegistry, finish_log};
use strandline_tiering::LastRun;

use crate::broker::Broker;
use crate::cluster::health_queries::HealthQueries;
use crate::history::rewinds::AllCoordinators;
use crate::observability::health::{Health, Node, Phase};
use crate::replication::followers;
use crate::security::group_tracking;
use crate::server::error::ServerError;
use crate::server::stop::begin_stop;
use crate::server::{
    bucket_check, hanging_disks, housekeeping, password_files, replay, security, tier,
};
use crate::{console, history, import};

/// How long shutdown waits for unfinished tasks.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long shutdown waits for other brokers to take over this broker's partitions.
const MOVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Ends the background work, takes a standalone node's final cut, and closes the broker.
pub(super) async fn finish(broker: &Arc<Broker>, shutdown: &Shutdown, is_healthy: bool) {
    let _stopped = match broker.tables.get() {
        Some(tables) => Some(tables.stop_publishing().await),
        None => None,
    };
    shutdown.cancel();
    if is_healthy && !broker.config.get().is_in_cluster() {
        broker.tasks.stop().await;
        take_final_cut(broker).await;
    }
    let config = broker.config.get();
    tokio::select! {
        () = close(broker) => {}
        never = hanging_disks::log(&config, &broker.clock) => never,
    }
    finish_log();
    tracing::info!("stopped");
}

/// The clients go first, so that the cut has every acknowledged record.
async fn take_final_cut(broker: &Broker) {
    broker.listeners.close().await;
    strandline_cut_writer::take_final_cut(&broker.cuts, &broker.metadata, broker.peers()).await;
}

/// Serves until a stop signal or a fatal error, and then moves the leaderships to other brokers.
pub(super) async fn run_until_stopped(
    broker: &Broker,
    node: &Node,
    health: &Health,
    stop: impl Future<Output = ()>,
) -> Option<ServerError> {
    let mut cuts = Box::pin(cut_until_rebuilt(broker));
    let mut failure = tokio::select! {
        () = stop => None,
        never = become_ready(broker, node, health) => never,
        why = failed(broker) => Some(why),
        why = bucket_check::check_later(broker) => Some(why),
        why = replay::follow(broker) => Some(why),
        why = &mut cuts => Some(why),
    };
    tracing::info!("stopping");
    let config = broker.config.get();
    let is_healthy = failure.is_none();
    // This can wait for minutes, in which the broker may fail or still be the cut coordinator.
    tokio::select! {
        () = begin_stop(health, node, &config, is_healthy, &broker.clock) => {}
        why = cuts, if is_healthy => failure = Some(why),
        why = failed(broker), if is_healthy => failure = Some(why),
    }
    // The only broker of a quorum needs that quorum for its cut, so it cannot wait until the end.
    if failure.is_none()
        && config.is_in_cluster()
        && broker.metadata.image().cluster().brokers().count() == 1
    {
        take_final_cut(broker).await;
    }
    if !matches!(
        failure,
        Some(ServerError::Replaced(_) | ServerError::Rebuilt | ServerError::Twin(_))
    ) {
        hand_over(broker).await;
    }
    failure
}

/// Marks the broker as ready once it has caught up. Never returns.
async fn become_ready<T>(broker: &Broker, node: &Node, health: &Health) -> T {
    // Group and transaction requests are rejected until the coordinators are loaded.
    health.set(Phase::Starting("loading groups and transactions"));
    broker.groups.shards.wait_for_load().await;
    broker.transactions.shards.wait_for_load().await;
    health.catch_up(node, &broker.clock).await;
    std::future::pending().await
}

pub(super) fn start_tasks(
    broker: &Arc<Broker>,
    registry: &MetricsRegistry,
    shutdown: &Shutdown,
) -> Arc<Console> {
    let reports = Arc::clone(broker.links()).report();
    broker
        .tasks
        .spawn_until("report broken links", shutdown, reports);
    broker.host().expect_cut();
    history::start(broker, shutdown);
    tier::start_tiering(broker, registry, shutdown);
    bucket_survey::start(&broker.host(), &broker.metadata, shutdown);
    let questions = HealthQueries {
        quick: broker.peers(),
        slow: broker.peers(),
        pings: broker.peers(),
        urgent_peers: broker.peers(),
        repairs: broker.peers(),
        last_contact: Arc::clone(&broker.last_contact),
        metadata: broker.metadata.clone(),
    };
    strandline_hosting::health::start(&broker.host(), Arc::new(questions), shutdown);
    strandline_hosting::jobs::start_repairs(&broker.host(), shutdown);
    disk_watermark::start(&broker.host(), shutdown);
    housekeeping::start(broker, shutdown);
    password_files::start(broker, shutdown);
    followers::start(broker, shutdown);
    tier::maintain_parcels(broker, shutdown);
    group_tracking::start(broker, shutdown);
    crate::lag::sampling::start(broker, shutdown);
    broker.quotas.start(&broker.tasks, shutdown);
    broker.balancer.start(shutdown);
    isr::start(&broker.host(), shutdown);
    restore_task::start(
        &broker.host(),
        Arc::new(AllCoordinators::of(broker)),
        shutdown,
    );
    log_moves::start(&broker.host(), shutdown);
    import::start(broker, registry, shutdown);
    console::start(broker, shutdown)
}

/// Takes the cuts. Returns only if the cluster was rebuilt on other nodes.
async fn cut_until_rebuilt(broker: &Broker) -> ServerError {
    strandline_cut_writer::run(&broker.cuts, &broker.metadata, broker.peers()).await;
    // The end of this run must not replace the new cluster's record of its own.
    if let Some(tier) = broker.replicas.tier() {
        tier.set_locked(true);
    }
    ServerError::Rebuilt
}

/// Moves leadership to other nodes before this node stops.
async fn hand_over(broker: &Broker) {
    // Report failed replicas now, or after a restart they would be assumed to have all records.
    isr::report_failed(&broker.host()).await;
    if broker.config.get().is_in_cluster() {
        match broker.controller.begin_stop(MOVE_TIMEOUT).await {
            Ok(()) => tracing::info!(
                still_led = broker.replicas.led().len(),
                "moved leadership to other brokers"
            ),
            Err(error) => {
                tracing::warn!(%error, "could not move leadership before shutdown: other brokers will take over after this broker has stopped")
            }
        }
    }
    broker.metadata.hand_over().await;
}

/// Waits for a fatal error, after which a supervisor can restart the broker.
///
/// A failed metadata log is fatal because the broker would act on stale state. Losing all log
/// directories leaves nothing to serve, and a task's panic leaves its work undone.
pub(crate) async fn failed(broker: &Broker) -> ServerError {
    tokio::select! {
        why = broker.metadata.stopped() => ServerError::MetadataLost(why),
        () = replaced(broker) => ServerError::Replaced(broker.node_id),
        why = broker.log_dirs.all_failed() => ServerError::AllLogDirsFailed(why),
        panic = broker.tasks.panicked() => ServerError::Panicked(panic),
    }
}

/// Waits until another process has registered with the id of this broker.
async fn replaced(broker: &Broker) {
    let mut images = broker.metadata.subscribe();
    let is_replaced = |image: &Arc<Image>| broker.is_replaced_in(image);
    if images.wait_for(is_replaced).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Closes the logs, the cold tier and the metadata for a clean shutdown.
///
/// The background work ends first. Otherwise it would fail on closed logs, or create a log that the
/// clean shutdown marker covers although it is unflushed.
pub(crate) async fn close(broker: &Arc<Broker>) {
    broker.tasks.stop().await;
    let of = Arc::clone(broker);
    let closed = strandline_env::spawn_blocking(move || {
        of.cleaner.stop();
        // A job on the pool outlives the task that submitted it.
        of.long_requests.stop();
        of.io.stop();
        for partition in of.replicas.led() {
            partition.stop();
        }
        of.log_dirs.close();
    });
    if let Err(e) = closed.await {
        tracing::error!(error = %e, "cannot close the log directories cleanly");
    }
    if let Some(tier) = broker.replicas.tier().filter(|tier| !tier.is_locked()) {
        let run = LastRun {
            broker_epoch: broker.broker_epoch,
            has_ended: true,
        };
        // If this fails, the next start sees this run as not having ended cleanly.
        let clock = &broker.clock;
        let _ = clock.timeout(STOP_TIMEOUT, tier.note_run(run)).await;
        let closed = clock.timeout(STOP_TIMEOUT, tier.close());
        if closed.await.is_err() {
            tracing::warn!(
                "timed out while saving the chunk cache: it will be empty after the next start"
            );
        }
    }
    if let Some(replay) = broker.replay() {
        // After a timeout, the cache is empty at the next start.
        let _ = broker.clock.timeout(STOP_TIMEOUT, replay.close()).await;
    }
    broker.metadata.shutdown().await;
    security::flush_audit(&broker.authorization.audit).await;
}
