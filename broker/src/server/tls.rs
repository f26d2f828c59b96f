//! Loads the node's certificates and reloads them periodically.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::{Image, Requester};
use strandline_security::{NodeAdmission, TlsContext, TlsContexts};
use strandline_telemetry::MetricsRegistry;
use strandline_types::{AclOperation, Principal, Resource};
use tokio::sync::watch;

use crate::security::authorization::Authorization;
use crate::server::error::ServerError;

/// Loads the certificates of all configured listeners, and keeps them current until shutdown.
pub(super) fn open_tls(
    config: &BrokerConfig,
    registry: &MetricsRegistry,
    clock: &Clock,
    tasks: &Tasks,
    shutdown: &Shutdown,
) -> Result<Arc<TlsContexts>, ServerError> {
    let contexts = Arc::new(TlsContexts::new(registry, clock.clone()));
    for listener in config.tls_listeners() {
        open_context(&contexts, config, listener)?;
    }
    let interval = Duration::from_millis(config.strandline.ssl_reload_interval_ms);
    let all = Arc::clone(&contexts);
    let clock = clock.clone();
    let config = Arc::new(config.clone());
    tasks.spawn_until("reload certificates", shutdown, async move {
        loop {
            clock.tick(interval).await;
            if !all.is_empty() {
                // A controller-only node has no I/O pool.
                let all = Arc::clone(&all);
                let config = Arc::clone(&config);
                drop(strandline_env::spawn_blocking(move || all.reload(&config)).await);
            }
        }
    });
    Ok(contexts)
}

/// Judges the principal of a new certificate by the current ACLs.
#[derive(Debug)]
pub(super) struct Admission {
    pub(super) authorization: Arc<Authorization>,
    pub(super) images: watch::Receiver<Arc<Image>>,
}

impl NodeAdmission for Admission {
    fn admits(&self, principal: &Principal) -> bool {
        let node = Requester {
            principal,
            address: Ipv4Addr::UNSPECIFIED.into(),
        };
        self.authorization
            .authorizer
            .as_ref()
            .is_none_or(|authorizer| {
                authorizer
                    .operations(self.images.borrow().acls(), node, Resource::CLUSTER)
                    .contains(AclOperation::ClusterAction)
            })
    }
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
