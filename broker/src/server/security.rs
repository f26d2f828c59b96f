//! Opens the security components that all listeners of a node share.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_security::{AuditFiles, AuditLog, SaslMetrics, TlsContexts};
use strandline_telemetry::MetricsRegistry;

use crate::security::authorization::Authorization;
use crate::server::error::ServerError;

/// The time between two writes of the audit log.
const AUDIT_FLUSH_INTERVAL: Duration = Duration::from_millis(250);

/// The certificates, the login metrics, the authorizer and the audit log.
#[derive(Debug)]
pub(super) struct NodeSecurity {
    pub(super) tls: Arc<TlsContexts>,
    pub(super) sasl_metrics: SaslMetrics,
    pub(super) authorization: Arc<Authorization>,
}

pub(super) fn open_security(
    config: &BrokerConfig,
    tls: Arc<TlsContexts>,
    registry: &MetricsRegistry,
    clock: &Clock,
    tasks: &Tasks,
    shutdown: &Shutdown,
) -> Result<NodeSecurity, ServerError> {
    let audit = open_audit(config, registry, clock).map_err(|source| {
        let path = config.strandline.audit_log_file.clone().unwrap_or_default();
        ServerError::Audit { path, source }
    })?;
    if audit.is_enabled() {
        let audit = audit.clone();
        let clock = clock.clone();
        let shutdown = shutdown.clone();
        tasks.spawn("write the audit log", async move {
            let pause = || shutdown.run_until(clock.tick(AUDIT_FLUSH_INTERVAL));
            while pause().await.is_some() {
                if audit.needs_flush() {
                    flush_audit(&audit).await;
                }
            }
        });
    }
    let authorization = Authorization::new(&config.settings, audit, registry);
    Ok(NodeSecurity {
        tls,
        sasl_metrics: SaslMetrics::register(registry),
        authorization: Arc::new(authorization),
    })
}

fn open_audit(
    config: &BrokerConfig,
    registry: &MetricsRegistry,
    clock: &Clock,
) -> std::io::Result<AuditLog> {
    let path = config.strandline.audit_log_file.as_deref().map(Path::new);
    // At the first start, nothing has created the data directory yet.
    if path.and_then(Path::parent) == Some(&config.data_dir) {
        strandline_env::files::create_folders(&config.data_dir)?;
    }
    let files = path.map(|path| AuditFiles {
        path: path.to_owned(),
        max_bytes: config.strandline.audit_log_max_bytes,
    });
    AuditLog::open(files, registry, clock.clone())
}

/// Writes the buffered audit lines. It avoids the I/O pool, which a slow file must not occupy.
pub(super) async fn flush_audit(audit: &AuditLog) {
    if audit.is_enabled() {
        let audit = audit.clone();
        // This fails only while the runtime shuts down.
        drop(strandline_env::spawn_blocking(move || audit.flush()).await);
    }
}
