//! Binds a node's sockets, and announces its addresses.

use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use strandline_config::{BrokerConfig, HTTP_LISTENER, HostPort};
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_net::BoundListener;
use strandline_security::TlsContexts;

use crate::broker::Broker;
use crate::observability::http::{self, HttpState};
use crate::server::error::ServerError;
use crate::server::tls;

async fn bind_to(
    address: &HostPort,
    config: &BrokerConfig,
) -> Result<(ServerSocket, SocketAddr), ServerError> {
    let fault = |source| ServerError::Listen {
        address: address.to_string(),
        source,
    };
    let listener = strandline_net::bind(address, config).await.map_err(fault)?;
    let bound = listener.local_addr().map_err(fault)?;
    Ok((listener, bound))
}

pub(super) async fn bind_controller(
    config: &BrokerConfig,
) -> Result<Option<ServerSocket>, ServerError> {
    match &config.controller_listener {
        Some(at) => Ok(Some(bind_to(at, config).await?.0)),
        None => Ok(None),
    }
}

pub(super) async fn bind(config: &BrokerConfig) -> Result<Vec<BoundListener>, ServerError> {
    let mut out = Vec::new();
    for listener in &config.listeners {
        let bound = BoundListener::bind(listener, config).await;
        out.push(bound.map_err(|source| ServerError::Listen {
            address: listener.address.to_string(),
            source,
        })?);
    }
    Ok(out)
}

/// Starts the HTTP listener. Returns its URL, or `off`.
pub(super) async fn serve_http(
    config: &BrokerConfig,
    state: &HttpState,
    contexts: &TlsContexts,
    clock: &Clock,
    tasks: &Tasks,
    shutdown: &Shutdown,
) -> Result<String, ServerError> {
    let Some(address) = &config.http_listener else {
        return Ok("off".to_owned());
    };
    let (listener, bound) = bind_to(address, config).await?;
    let tls = config
        .has_https()
        .then(|| tls::open_context(contexts, config, HTTP_LISTENER));
    let scheme = if tls.is_some() { "https" } else { "http" };
    let served = http::serve(
        listener,
        tls.transpose()?,
        config.clone(),
        state.clone(),
        clock.clone(),
        shutdown.clone(),
    );
    tasks.spawn("serve HTTP", served);
    Ok(format!("{scheme}://{bound}"))
}

/// Logs and prints the broker's addresses and bucket.
pub(super) fn announce(broker: &Broker, http: &str, took: Duration) {
    let config = broker.config.get();
    let kafka: Vec<String> = broker
        .listeners
        .bound()
        .iter()
        .map(ToString::to_string)
        .collect();
    let bucket = if config.settings.remote_log_storage_system_enable || broker.replay().is_some() {
        config.store_url.as_str()
    } else {
        "none (remote.log.storage.system.enable=false)"
    };
    let kafka = kafka.join(", ");
    tracing::info!(
        cluster = %broker.cluster_id,
        node = %broker.node_id,
        kafka,
        http,
        bucket,
        data = %config.data_dir.display(),
        took_ms = took.as_millis() as u64,
        "ready"
    );
    let text = format!(
        "strandline is ready: Kafka on {kafka}, HTTP on {http}, bucket {bucket}, data in {}\n",
        config.data_dir.display()
    );
    // Standard output may be closed: the broker works without it.
    let _ = std::io::stdout().write_all(text.as_bytes());
}
