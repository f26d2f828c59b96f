//! Periodically moves leadership back to the preferred replicas, for example after a broker
//! restart. Rules: R-17.

use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::{Election, Metadata};

/// Starts the rebalancing task. It runs until shutdown, but acts only while this node is the
/// controller.
pub(crate) fn start(
    metadata: &Metadata,
    config: &BrokerConfig,
    clock: &Clock,
    tasks: &Tasks,
    shutdown: &Shutdown,
) {
    if !config.is_in_cluster() || !config.settings.auto_leader_rebalance_enable {
        return;
    }
    let seconds = config.settings.leader_imbalance_check_interval_seconds;
    let interval = Duration::from_secs(u64::try_from(seconds).unwrap_or(1));
    let metadata = metadata.clone();
    let clock = clock.clone();
    let shutdown = shutdown.clone();
    tasks.spawn("rebalance leaders", async move {
        while shutdown.run_until(clock.sleep(interval)).await.is_some() {
            if !metadata.is_controller() {
                continue;
            }
            if let Err(error) = metadata.elect_leaders(Election::Preferred, None).await {
                tracing::debug!(%error, "did not rebalance leaders");
            }
        }
    });
}
