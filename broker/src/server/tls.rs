//! Loads the node's certificates, reloads them periodically, and adds TLS to the controller listener.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::{PeerEncryption, PeerStream, Secured};
use strandline_net::tls;
use strandline_security::{TlsContext, TlsContexts};
use strandline_telemetry::MetricsRegistry;
use tokio::net::TcpStream;

use crate::server::error::ServerError;

/// Loads the certificates of all configured listeners, and keeps them current until shutdown.
pub(super) fn open_tls(
    config: &BrokerConfig,
    registry: &MetricsRegistry,
    (clock, tasks, shutdown): (&Clock, &Tasks, &Shutdown),
) -> Result<Arc<TlsContexts>, ServerError> {
    let contexts = Arc::new(TlsContexts::new(registry, clock.clone()));
    for listener in config.tls_listeners() {
        open(&contexts, config, listener)?;
    }
    let interval = Duration::from_millis(config.strandline.ssl_reload_interval_ms);
    let (all, clock, shutdown) = (Arc::clone(&contexts), clock.clone(), shutdown.clone());
    tasks.spawn("reload certificates", async move {
        while shutdown.run_until(clock.sleep(interval)).await.is_some() {
            if !all.is_empty() {
                // A controller-only node has no I/O pool.
                let all = Arc::clone(&all);
                shutdown
                    .run_until(tokio::task::spawn_blocking(move || all.reload()))
                    .await;
            }
        }
    });
    Ok(contexts)
}

/// Returns the encryption of the controller listener, or `None` if that listener is plain.
pub(super) fn controller_encryption(
    contexts: &TlsContexts,
    config: &BrokerConfig,
) -> Result<Option<Arc<dyn PeerEncryption>>, ServerError> {
    let Some(listener) = &config.controller_tls_listener else {
        return Ok(None);
    };
    Ok(Some(Arc::new(ControllerTls(open(
        contexts, config, listener,
    )?))))
}

pub(super) fn open(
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

#[derive(Debug)]
struct ControllerTls(Arc<TlsContext>);

impl PeerEncryption for ControllerTls {
    fn connect<'a>(&'a self, host: &'a str, socket: TcpStream) -> Secured<'a> {
        async move { tls::connect(&self.0, host, socket).await.map(boxed) }.boxed()
    }

    fn accept(&self, socket: TcpStream) -> Secured<'_> {
        async move { tls::accept(&self.0, socket).await.map(boxed) }.boxed()
    }
}

fn boxed(stream: impl PeerStream + 'static) -> Box<dyn PeerStream> {
    Box::new(stream)
}
