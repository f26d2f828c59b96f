//! Loads the node's certificates and reloads them periodically.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_security::{TlsContext, TlsContexts};
use strandline_telemetry::MetricsRegistry;

use crate::server::error::ServerError;

/// Loads the certificates of all configured listeners, and keeps them current until shutdown.
pub(super) fn open_tls(
    config: &BrokerConfig,
    registry: &MetricsRegistry,
    (clock, tasks, shutdown): (&Clock, &Tasks, &Shutdown),
) -> Result<Arc<TlsContexts>, ServerError> {
    let contexts = Arc::new(TlsContexts::new(registry, clock.clone()));
    for listener in config.tls_listeners() {
        open_context(&contexts, config, listener)?;
    }
    let interval = Duration::from_millis(config.strandline.ssl_reload_interval_ms);
    let (all, clock) = (Arc::clone(&contexts), clock.clone());
    tasks.spawn_until("reload certificates", shutdown, async move {
        loop {
            clock.sleep(interval).await;
            if !all.is_empty() {
                // A controller-only node has no I/O pool.
                let all = Arc::clone(&all);
                drop(tokio::task::spawn_blocking(move || all.reload()).await);
            }
        }
    });
    Ok(contexts)
}

pub(super) fn open_context(
    contexts: &TlsContexts,
    config: &BrokerConfig,
    listener: &str,
) -> Result<Arc<TlsContext>, ServerError> {
    contexts
        .open(config, listener)
        .map_err(|source| ServerError::Tls {
            listener: listener.to_owned(),
            source,
        })
}
