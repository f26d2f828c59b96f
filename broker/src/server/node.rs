//! A node of either role, from its start to its end. A process or a simulation can have several.

use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_telemetry::MetricsRegistry;

use super::controller::{Controller, ControllerParts};
use super::error::ServerError;
use super::listeners::{announce, bind, bind_controller, serve_http};
use super::open::{Sockets, open};
use super::running::{finish, run_until_stopped, start_tasks};
use super::start::Start;
use super::{hanging_disks, tls};
use crate::broker::Broker;
use crate::observability::health;
use crate::observability::http::HttpState;

/// A node whose listeners are open, and whose background work has begun.
pub(crate) enum Node {
    Broker(BrokerNode),
    Controller(Box<Controller>),
}

/// A node with the role `broker`. It may be a voter too.
pub(crate) struct BrokerNode {
    pub(crate) broker: Arc<Broker>,
    checked: Arc<health::Node>,
    http: HttpState,
    shutdown: Shutdown,
}

impl Node {
    /// This may wait a long time for the quorum. Returns `None` if `stop` completes before a client can
    /// connect, which is equivalent to a crash.
    pub(crate) async fn start(
        clock: Clock,
        config: BrokerConfig,
        start: Start,
        stop: impl Future<Output = ()>,
    ) -> Result<Option<Self>, ServerError> {
        let started = clock.instant();
        let shutdown = Shutdown::new();
        let tasks = Tasks::new();
        let registry = MetricsRegistry::new();
        // Bind the sockets first, because an address in use is the most common startup failure.
        let clients = bind(&config).await?;
        let controller = bind_controller(&config).await?;
        let http = HttpState::new(registry.clone(), &config, &clock);
        let tls = tls::open_tls(&config, &registry, &clock, &tasks, &shutdown)?;
        let http_address = serve_http(&config, &http, &tls, &clock, &tasks, &shutdown).await?;
        if !config.settings.is_broker() {
            let parts = ControllerParts {
                config,
                socket: controller,
                tls,
                http,
                http_address,
                clock,
                tasks,
                shutdown,
            };
            return tokio::select! {
                started = parts.start(&registry) => Ok(Some(Self::Controller(Box::new(started?)))),
                () = stop => Ok(None),
            };
        }
        let sockets = Sockets {
            clients: &clients,
            controller,
            tls,
        };
        let health = &http.health;
        let opened = async {
            let setup = (start.prepare(&config, &clients, &registry, health, &clock)).await?;
            open(
                setup,
                sockets,
                &registry,
                health,
                clock.clone(),
                tasks,
                &shutdown,
            )
            .await
        };
        let broker = tokio::select! {
            broker = opened => broker?,
            never = hanging_disks::log(&config, &clock) => never,
            () = stop => return Ok(None),
        };
        http.set_audit(&broker.authorization.audit);
        let console = start_tasks(&broker, &registry, &shutdown);
        broker.cleaner.start().map_err(ServerError::Runtime)?;
        broker.listeners.follow_settings(&broker, clients).await;
        http.console.fill(console);
        announce(&broker, &http_address, clock.since(started));
        let checked = health::Node::new(
            &broker.config.get(),
            &broker.metadata,
            Some(&broker),
            Arc::clone(broker.links()),
        );
        http.set_node(&checked);
        Ok(Some(Self::Broker(BrokerNode {
            broker,
            checked,
            http,
            shutdown,
        })))
    }

    /// Serves until `stop` completes or a fatal error occurs, and then shuts down.
    pub(crate) async fn run(self, stop: impl Future<Output = ()>) -> Result<(), ServerError> {
        let node = match self {
            Self::Broker(node) => node,
            Self::Controller(controller) => return controller.run(stop).await,
        };
        let failure = run_until_stopped(&node.broker, &node.checked, &node.http.health, stop).await;
        finish(&node.broker, &node.shutdown, failure.is_none()).await;
        failure.map_or(Ok(()), Err)
    }
}
