//! Asks whether an empty node belongs to a cluster that 0.3.3 or older created.
//!
//! The node would also learn that when it joins or rebuilds the cluster. But a line that such a cluster has
//! ignored may lead the node elsewhere, for example into a new cluster of its own. Rule: U-1.

use strandline_commands::has_lost_older_cluster;
use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::has_older_quorum;
use strandline_telemetry::MetricsRegistry;
use strandline_types::BrokerId;

use crate::observability::health::Health;
use crate::server::controller_listener::ControllerListener;
use crate::server::metadata::cluster_options;
use crate::server::security::open_security;
use crate::server::tls::open_tls;

/// Returns `true` if a voter or the bucket shows such a cluster. `config` lacks the ignored lines.
pub(crate) fn is_in_older_cluster(config: &BrokerConfig) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.is_ok_and(|runtime| {
        let answer = config.is_in_cluster() && runtime.block_on(ask(config)) == Some(true)
            || runtime.block_on(has_lost_older_cluster(config));
        // A name may still be resolving.
        runtime.shutdown_background();
        answer
    })
}

/// Returns `None` if no node could run with these settings.
async fn ask(config: &BrokerConfig) -> Option<bool> {
    let clock = Clock::system();
    let tasks = Tasks::new();
    let shutdown = Shutdown::new();
    let registry = MetricsRegistry::new();
    let tls = open_tls(config, &registry, &clock, &tasks, &shutdown).ok()?;
    let security = open_security(config, tls, &registry, &clock, &tasks, &shutdown).ok()?;
    let listener = ControllerListener::open(config, &security, &Health::default(), &clock).ok()?;
    let cluster = cluster_options(
        config,
        None,
        listener.map(|listener| listener as _),
        &tasks,
        &shutdown,
    );
    Some(has_older_quorum(BrokerId(config.settings.node_id), &cluster, &clock).await)
}
