//! The HTTP server, with the endpoints for metrics and health checks. The console adds its own routes.

mod access;
mod health;
mod listener;

use std::sync::{Arc, OnceLock};

use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::serve::ListenerExt as _;
use axum::{Extension, Router};
use strandline_config::BrokerConfig;
use strandline_console::{Connection, Mount};
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Shutdown};
use strandline_security::{AuditLog, TlsContext};
use strandline_telemetry::MetricsRegistry;

use crate::observability::health::{Health, Node};
use crate::observability::http::access::{Access, IsTrusted};
use crate::observability::http::health::StopChecks;
use crate::observability::http::listener::{HttpListener, Opening};
use crate::observability::scrape::detail::Detail;
use crate::observability::scrape::{Scraper, Skip};

/// State of the HTTP server, which starts before the node is ready.
#[derive(Debug, Clone)]
pub(crate) struct HttpState {
    metrics: MetricsRegistry,
    pub(crate) health: Health,
    pub(crate) console: Mount,
    node: Arc<OnceLock<Arc<Node>>>,
    audit: Arc<OnceLock<AuditLog>>,
    scraper: Arc<Scraper>,
    detail: Detail,
    stop_checks: Arc<StopChecks>,
}

impl HttpState {
    pub(crate) fn new(metrics: MetricsRegistry, config: &BrokerConfig, clock: &Clock) -> Self {
        let health = Health::default();
        Self {
            scraper: Arc::new(Scraper::new(&metrics, &health, config, clock)),
            detail: Detail::parse(&config.strandline.metrics_detail).unwrap_or_default(),
            stop_checks: Arc::new(StopChecks::new(&health, clock)),
            metrics,
            health,
            console: Mount::new(config.settings.is_broker()),
            node: Arc::default(),
            audit: Arc::default(),
        }
    }

    /// Exposes the node's metrics once it accepts connections.
    pub(crate) fn set_node(&self, node: &Arc<Node>) {
        let _ = self.node.set(Arc::clone(node));
    }

    /// Records failed logins from now on.
    pub(crate) fn set_audit(&self, audit: &AuditLog) {
        let _ = self.audit.set(audit.clone());
    }

    fn node(&self) -> Option<&Node> {
        self.node.get().map(|node| &**node)
    }
}

/// Serves until shutdown. With `tls`, the listener accepts only encrypted connections.
pub(crate) async fn serve(
    listener: ServerSocket,
    tls: Option<Arc<TlsContext>>,
    config: BrokerConfig,
    state: HttpState,
    clock: Clock,
    shutdown: Shutdown,
) {
    let audit = Arc::clone(&state.audit);
    let access = Arc::new(Access::new(&config.strandline, &state.metrics, audit));
    let app = Router::new()
        .route("/metrics", get(metrics))
        .route("/livez", get(|| async { "ok\n" }))
        .route("/readyz", get(readyz))
        .route("/may-stop", get(may_stop))
        .with_state(state.clone())
        .merge(state.console.router())
        .layer(axum::middleware::from_fn_with_state(access, access::check))
        .into_make_service_with_connect_info::<Connection>();
    let stop = async move { shutdown.cancelled().await };
    let opening = Opening { tls, config, clock };
    // Axum reports the client's address of a custom listener only through this wrapper.
    let listener = HttpListener::new(listener, opening).tap_io(|_| {});
    let served = axum::serve(listener, app)
        .with_graceful_shutdown(stop)
        .await;
    if let Err(e) = served {
        tracing::error!(error = %e, "the HTTP server failed: metrics and health checks are unavailable until a restart");
    }
}

/// Returns the values of a parameter. None of our parameters needs percent-encoding.
fn parameter<'q>(query: &'q RawQuery, name: &'q str) -> impl Iterator<Item = &'q str> {
    let pairs = query.0.iter().flat_map(|query| query.split('&'));
    pairs.filter_map(move |pair| pair.strip_prefix(name)?.strip_prefix('='))
}

async fn metrics(State(state): State<HttpState>, query: RawQuery) -> impl IntoResponse {
    let mut skip = Skip {
        below: state.detail,
        ..Skip::default()
    };
    for name in parameter(&query, "detail") {
        let Some(detail) = Detail::parse(name) else {
            return (
                StatusCode::BAD_REQUEST,
                "detail must be partition or topic\n",
            )
                .into_response();
        };
        skip.below = detail;
    }
    for part in parameter(&query, "skip") {
        match part {
            "kafka" => skip.kafka = true,
            "groups" => skip.groups = true,
            _ => {
                return (StatusCode::BAD_REQUEST, "skip must be kafka or groups\n").into_response();
            }
        }
    }
    match state.scraper.scrape(state.node.get().cloned(), skip).await {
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

async fn readyz(
    State(state): State<HttpState>,
    Extension(IsTrusted(is_trusted)): Extension<IsTrusted>,
) -> impl IntoResponse {
    health::readyz(&state.health, state.node(), is_trusted)
}

async fn may_stop(
    State(state): State<HttpState>,
    Extension(IsTrusted(is_trusted)): Extension<IsTrusted>,
    query: RawQuery,
) -> impl IntoResponse {
    let wait = parameter(&query, "wait").next();
    let checks = &state.stop_checks;
    checks.respond(|| state.node(), wait, is_trusted).await
}
