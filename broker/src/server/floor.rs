//! Holds a node's start until its cluster has the floor of the metadata level. Rule: U-4.
//!
//! The node opens neither its logs nor the bucket until then, so it can return to its former release.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::LiveConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::floor::{self, FLOOR_METADATA_VERSION};
use strandline_metadata::{Image, Metadata, WaitingBroker, features};
use strandline_net::{BoundListener, Network, OpenListeners};
use strandline_types::{BrokerId, METADATA_VERSION};
use tokio::sync::Mutex;

use crate::api::below_floor::BelowFloor;
use crate::cluster::configs;
use crate::observability::health::{Health, Phase};
use crate::server::error::ServerError;
use crate::server::security::NodeSecurity;

/// A cluster whose nodes start together needs no explanation, and no listeners.
const USUAL_WAIT: Duration = Duration::from_secs(2);

const WAITING: &str = "waiting for a higher metadata level: run `strandline features upgrade strandline.metadata.version=4`; the log says what prevents it";

/// A node whose metadata is open.
pub(super) struct OpenedNode<'a> {
    live: &'a LiveConfig,
    metadata: &'a Metadata,
    health: &'a Health,
    clock: &'a Clock,
    node_id: BrokerId,
}

impl<'a> OpenedNode<'a> {
    pub(super) fn new(
        live: &'a LiveConfig,
        metadata: &'a Metadata,
        health: &'a Health,
        clock: &'a Clock,
    ) -> Self {
        Self {
            live,
            metadata,
            health,
            clock,
            node_id: BrokerId(live.get().settings.node_id),
        }
    }

    /// Returns once the cluster has reached the floor.
    pub(super) async fn await_floor_as_controller(&self) -> Result<(), ServerError> {
        self.await_floor(None, async { Ok(()) }).await
    }

    /// Returns once the cluster has reached the floor. Until then, [`BelowFloor`] serves on duplicates
    /// of the sockets, so that they stay bound for the broker.
    pub(super) async fn await_floor_as_broker(
        &self,
        sockets: &[BoundListener],
        network: &Arc<Network>,
        security: &NodeSecurity,
    ) -> Result<(), ServerError> {
        let own = WaitingBroker {
            id: self.node_id,
            features: features::registered(),
            is_standalone: !self.live.get().is_in_cluster(),
        };
        let tasks = Tasks::new();
        let shutdown = Shutdown::new();
        let service = Arc::new(BelowFloor {
            node_id: self.node_id,
            metadata: self.metadata.clone(),
            authorization: Arc::clone(&security.authorization),
            listeners: OpenListeners::new(Arc::clone(network), tasks.clone(), &shutdown),
            changing: Mutex::default(),
        });
        let listen = async {
            let sockets = sockets.iter().map(duplicate).collect::<Result<_, _>>()?;
            service.listeners.follow_settings(&service, sockets).await;
            Ok(())
        };
        let result = self.await_floor(Some(&own), listen).await;
        let _changing = service.changing.lock().await;
        shutdown.cancel();
        tasks.stop().await;
        result
    }

    async fn await_floor(
        &self,
        own: Option<&WaitingBroker>,
        listen: impl Future<Output = Result<(), ServerError>>,
    ) -> Result<(), ServerError> {
        if !floor::is_below(&self.metadata.image()) {
            return Ok(());
        }
        self.health.set(Phase::Starting(WAITING));
        let wait = async {
            self.clock.sleep(USUAL_WAIT).await;
            listen.await?;
            self.explain(own.map(|broker| broker.id)).await
        };
        tokio::select! {
            reached = self.metadata.reach_floor(own) => reached?,
            why = self.metadata.stopped() => return Err(ServerError::MetadataLost(why)),
            failed = wait => return failed,
        }
        configs::follow(self.live, &self.metadata.image(), self.node_id);
        Ok(())
    }

    /// Logs each new reason for the wait. Never returns.
    async fn explain<T>(&self, own_broker: Option<BrokerId>) -> T {
        let mut images = self.metadata.subscribe();
        let mut logged = None;
        loop {
            let image = Arc::clone(&images.borrow_and_update());
            let reason = floor::is_below(&image).then(|| reason(&image, own_broker));
            if let Some(reason) = reason.as_ref().filter(|_| reason != logged) {
                tracing::warn!("{reason}");
            }
            logged = reason;
            if images.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }
}

fn duplicate(socket: &BoundListener) -> Result<BoundListener, ServerError> {
    socket.try_clone().map_err(|source| ServerError::Listen {
        address: socket.address.to_string(),
        source,
    })
}

/// Says why the node waits, and names the ways out.
fn reason(image: &Image, own_broker: Option<BrokerId>) -> String {
    let level = image.features().level(METADATA_VERSION);
    let waits = format!(
        "this node waits, because the cluster has metadata level {level} and this release needs {FLOOR_METADATA_VERSION}"
    );
    let raise =
        format!("run `strandline features upgrade {METADATA_VERSION}={FLOOR_METADATA_VERSION}`");
    let older = floor::older_brokers(image).into_iter();
    let older = older.filter(|id| Some(*id) != own_broker);
    let older: Vec<_> = older.map(|id| id.to_string()).collect();
    if older.is_empty() {
        return format!("{waits}: once all nodes run 0.6.0 or this release, {raise}");
    }
    format!(
        "{waits}, which brokers {} do not support. For a rolling upgrade, return this node to its former release, upgrade all \
         nodes to 0.6.0, and {raise}. Or stop all nodes and start them with this release, which cannot be undone. If one of \
         these brokers is gone, start an empty node with its id, or run `strandline unregister` if it has no replicas",
        older.join(", ")
    )
}
