//! A controller-only node (`process.roles=controller`). It stores no records and serves no clients.

use std::io::Write;
use std::sync::Arc;

use strandline_config::{BrokerConfig, LiveConfig};
use strandline_env::sockets::ServerSocket;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::Metadata;
use strandline_security::TlsContexts;
use strandline_telemetry::MetricsRegistry;
use strandline_types::BrokerId;

use crate::cluster::configs;
use crate::cluster::leader_balance;
use crate::cluster::links::Links;
use crate::observability::health::Node;
use crate::observability::http::HttpState;
use crate::server::error::ServerError;
use crate::server::floor::OpenedNode;
use crate::server::formation::Gate;
use crate::server::joining_access;
use crate::server::metadata::{TaskContext, open_metadata};
use crate::server::security::{NodeSecurity, flush_audit, open_security};
use crate::server::stop::begin_stop;

/// The resources needed to start a controller-only node.
pub(super) struct ControllerParts {
    pub(super) config: BrokerConfig,
    pub(super) socket: Option<ServerSocket>,
    pub(super) tls: Arc<TlsContexts>,
    pub(super) http: HttpState,
    /// The URL of the HTTP listener.
    pub(super) http_address: String,
    pub(super) clock: Clock,
    pub(super) tasks: Tasks,
    pub(super) shutdown: Shutdown,
}

/// A controller-only node that has started.
pub(crate) struct Controller {
    metadata: Metadata,
    live: Arc<LiveConfig>,
    security: NodeSecurity,
    node: Arc<Node>,
    http: HttpState,
    clock: Clock,
    tasks: Tasks,
    shutdown: Shutdown,
}

impl ControllerParts {
    pub(super) async fn start(self, registry: &MetricsRegistry) -> Result<Controller, ServerError> {
        let address = self.config.controller_listener.clone();
        let data = self.config.metadata_log_dir.clone();
        let live = Arc::new(LiveConfig::new(self.config));

        let security = open_security(
            &live.get(),
            self.tls,
            registry,
            &self.clock,
            &self.tasks,
            &self.shutdown,
        )?;
        self.http.set_audit(&security.authorization.audit);
        let gate = Gate::new(live.get(), &self.clock);
        let context = TaskContext {
            clock: &self.clock,
            tasks: &self.tasks,
            shutdown: &self.shutdown,
        };
        let health = &self.http.health;
        let metadata = open_metadata(&live, self.socket, &security, &gate, health, context).await?;
        let opened = OpenedNode::new(&live, &metadata, health, &self.clock);
        opened.await_floor_as_controller().await?;
        joining_access::warn_of_open_controller(&metadata.image(), &live.get());
        leader_balance::start(
            &metadata,
            &live.get(),
            &self.clock,
            &self.tasks,
            &self.shutdown,
        );
        follow_settings(&metadata, &live, &self.tasks, &self.shutdown);
        let http_shown = self.http_address;
        let listens = address.map_or_else(String::new, |address| address.to_string());
        let cluster = metadata.cluster_id().to_owned();
        tracing::info!(cluster, controller = listens, http = http_shown, data = %data.display(), "ready");
        let text = format!(
            "strandline is ready: controller on {listens}, HTTP on {http_shown}, metadata in {}\n",
            data.display()
        );
        // Standard output may be closed: the controller works without it.
        let _ = std::io::stdout().write_all(text.as_bytes());
        let node = Node::new(
            &live.get(),
            &metadata,
            None,
            Links::start(&live.get(), &metadata, &security.tls, None, &self.clock),
        );
        self.http.set_node(&node);
        Ok(Controller {
            metadata,
            live,
            security,
            node,
            http: self.http,
            clock: self.clock,
            tasks: self.tasks,
            shutdown: self.shutdown,
        })
    }
}

impl Controller {
    /// Runs until `stop` completes or a fatal error occurs.
    pub(super) async fn run(self, stop: impl Future<Output = ()>) -> Result<(), ServerError> {
        let Self {
            metadata,
            live,
            security,
            node,
            http,
            ..
        } = &self;
        let become_ready = async {
            http.health.catch_up(node, &self.clock).await;
            std::future::pending().await
        };
        let failure = tokio::select! {
            () = stop => None,
            never = become_ready => never,
            why = metadata.stopped() => Some(ServerError::MetadataLost(why)),
            panic = self.tasks.panicked() => Some(ServerError::Panicked(panic)),
        };
        tracing::info!("stopping");
        begin_stop(
            &http.health,
            node,
            &live.get(),
            failure.is_none(),
            &self.clock,
        )
        .await;
        metadata.hand_over().await;
        self.shutdown.cancel();
        metadata.shutdown().await;
        flush_audit(&security.authorization.audit).await;
        tracing::info!("stopped");
        failure.map_or(Ok(()), Err)
    }
}

/// Applies dynamic settings as they change, because leader elections depend on the topic defaults.
fn follow_settings(
    metadata: &Metadata,
    live: &Arc<LiveConfig>,

    tasks: &Tasks,
    shutdown: &Shutdown,
) {
    let live = Arc::clone(live);
    let mut images = metadata.subscribe();
    let node_id = BrokerId(live.get().settings.node_id);
    tasks.spawn_until("follow the settings", shutdown, async move {
        while images.changed().await.is_ok() {
            let image = Arc::clone(&images.borrow_and_update());
            configs::follow(&live, &image, node_id);
        }
    });
}
