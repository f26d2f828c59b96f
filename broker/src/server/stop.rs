//! The wait between a stop signal and the stop.

use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, stop_signal};

use crate::observability::health::{Findings, Health, Node, Phase};

/// Marks the node as stopping. After a signal, waits up to `strandline.stop.max.wait.ms` until the
/// cluster can do without the node.
pub(super) async fn begin_stop(
    health: &Health,
    node: &Node,
    config: &BrokerConfig,
    is_signal: bool,
    clock: &Clock,
) {
    if is_signal {
        let max_wait = Duration::from_millis(config.strandline.stop_max_wait_ms);
        health
            .await_safe_stop(node, max_wait, stop_signal(), clock)
            .await;
    }
    health.set(Phase::Stopping(Findings::default()));
}
