//! The signals that stop a node or a command.

/// Returns a future that completes on SIGTERM or SIGINT. The handlers are installed immediately, so
/// no signal is missed.
pub fn stop_signal() -> impl Future<Output = ()> {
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
                // Only a running node logs, and operators select its lines with this logger.
                tracing::warn!(
                    target: "strandline_broker::server::stop",
                    "cannot install the signal handlers: this process cannot shut down cleanly"
                );
                std::future::pending::<()>().await;
            }
        }
    }
}
