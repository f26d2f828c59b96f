//! The HTTP endpoints for metrics and health checks. No other module uses axum.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use strandline_env::Shutdown;
use strandline_metadata::Metadata;
use strandline_telemetry::MetricsRegistry;
use tokio::net::TcpListener;

use crate::broker::Broker;
use crate::cluster_metrics::ClusterMetrics;
use crate::gauges;

/// State of the HTTP server, which starts before the node is ready.
#[derive(Debug, Clone)]
pub(crate) struct HttpState {
    metrics: MetricsRegistry,
    node: Arc<OnceLock<Node>>,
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
            is_ready: Arc::default(),
        }
    }

    /// Exposes the node's metrics once it accepts connections.
    pub(crate) fn set_node(&self, node: Node) {
        let _ = self.node.set(node);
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

/// Serves until shutdown.
pub(crate) async fn serve(listener: TcpListener, state: HttpState, shutdown: Shutdown) {
    let app = Router::new()
        .route("/metrics", get(metrics))
        .route("/livez", get(|| async { "ok\n" }))
        .route("/readyz", get(readyz))
        .with_state(state);
    let served = axum::serve(listener, app)
        .with_graceful_shutdown(async move { shutdown.cancelled().await })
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
