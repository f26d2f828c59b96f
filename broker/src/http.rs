//! The HTTP endpoints for metrics and health checks. No other module uses axum.

mod access;
mod listener;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::serve::ListenerExt as _;
use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown};
use strandline_metadata::Metadata;
use strandline_security::{AuditLog, TlsContext};
use strandline_telemetry::MetricsRegistry;
use tokio::net::TcpListener;

use crate::broker::Broker;
use crate::cluster_metrics::ClusterMetrics;
use crate::gauges;
use crate::http::access::Access;
use crate::http::listener::{Handshakes, HttpListener};

/// State of the HTTP server, which starts before the node is ready.
#[derive(Debug, Clone)]
pub(crate) struct HttpState {
    metrics: MetricsRegistry,
    node: Arc<OnceLock<Node>>,
    audit: Arc<OnceLock<AuditLog>>,
    is_ready: Arc<AtomicBool>,
}

/// The kind of node that this process runs.
#[derive(Debug)]
pub(crate) enum Node {
    Broker(Arc<Broker>),
    /// A voter without the broker role.
    Controller(Metadata, ClusterMetrics),
}

impl HttpState {
    pub(crate) fn new(metrics: MetricsRegistry) -> Self {
        Self {
            metrics,
            node: Arc::default(),
            audit: Arc::default(),
            is_ready: Arc::default(),
        }
    }

    /// Exposes the node's metrics once it accepts connections.
    pub(crate) fn set_node(&self, node: Node) {
        let _ = self.node.set(node);
    }

    /// Records failed logins from now on.
    pub(crate) fn set_audit(&self, audit: &AuditLog) {
        let _ = self.audit.set(audit.clone());
    }

    /// Marks the node as ready to serve all requests.
    pub(crate) fn set_ready(&self) {
        self.is_ready.store(true, Ordering::Release);
    }

    /// Marks the node as not ready because it is stopping.
    pub(crate) fn set_stopping(&self) {
        self.is_ready.store(false, Ordering::Release);
    }
}

/// Serves until shutdown. With `tls`, the listener accepts only encrypted connections.
pub(crate) async fn serve(
    listener: TcpListener,
    tls: Option<Arc<TlsContext>>,
    config: BrokerConfig,
    state: HttpState,
    (clock, shutdown): (Clock, Shutdown),
) {
    let audit = Arc::clone(&state.audit);
    let access = Arc::new(Access::new(&config.strandline, &state.metrics, audit));
    let app = Router::new()
        .route("/metrics", get(metrics))
        .route("/livez", get(|| async { "ok\n" }))
        .route("/readyz", get(readyz))
        .layer(axum::middleware::from_fn_with_state(access, access::check))
        .with_state(state)
        .into_make_service_with_connect_info::<SocketAddr>();
    let stop = async move { shutdown.cancelled().await };
    let tls = tls.map(|context| Handshakes {
        context,
        clock,
        timeout: Duration::from_millis(config.strandline.ssl_handshake_timeout_ms),
    });
    // Axum reports the client's address of a custom listener only through this wrapper.
    let listener = HttpListener::new(listener, tls).tap_io(|_| {});
    let served = axum::serve(listener, app)
        .with_graceful_shutdown(stop)
        .await;
    if let Err(e) = served {
        tracing::error!(error = %e, "the HTTP server failed: metrics and health checks are unavailable until a restart");
    }
}

async fn metrics(State(state): State<HttpState>) -> impl IntoResponse {
    match state.node.get() {
        Some(Node::Broker(broker)) => gauges::refresh(broker),
        Some(Node::Controller(metadata, metrics)) => metrics.refresh(metadata),
        None => {}
    }
    match state.metrics.encode() {
        Ok(text) => {
            let kind = strandline_telemetry::METRICS_CONTENT_TYPE;
            ([(header::CONTENT_TYPE, kind)], text).into_response()
        }
        Err(e) => {
            tracing::error!(error = %e, "cannot encode metrics");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

async fn readyz(State(state): State<HttpState>) -> impl IntoResponse {
    let node = state.node.get();
    match node.filter(|_| state.is_ready.load(Ordering::Acquire)) {
        Some(Node::Broker(broker)) if broker.log_dirs.is_offline() => (
            StatusCode::SERVICE_UNAVAILABLE,
            "every log directory is offline\n",
        ),
        Some(_) => (StatusCode::OK, "ready\n"),
        None => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
    }
}
