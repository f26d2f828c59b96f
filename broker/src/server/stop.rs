//! Stop signals, and the wait between a signal and the stop.

use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::Clock;

use crate::health::{Findings, Health, Node, Phase};

/// Returns a future that completes on SIGTERM or SIGINT. The handlers are installed immediately, so
/// no signal is missed.
pub(crate) fn stop_signal() -> impl Future<Output = ()> {
    use tokio::signal::unix::{SignalKind, signal};
    let terminate = signal(SignalKind::terminate());
    let interrupt = signal(SignalKind::interrupt());
    async move {
        match (terminate, interrupt) {
            (Ok(mut terminate), Ok(mut interrupt)) => {
                tokio::select! {
                    _ = terminate.recv() => {}
                    _ = interrupt.recv() => {}
                }
            }
            _ => {
                tracing::warn!(
                    "cannot install the signal handlers: this process cannot shut down cleanly"
                );
                std::future::pending::<()>().await;
            }
        }
    }
}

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
