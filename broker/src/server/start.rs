//! What a broker does before it opens its own metadata.

use strandline_commands::NotRebuilt;
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_net::BoundListener;
use strandline_replay::ReplayOptions;
use strandline_telemetry::MetricsRegistry;

use crate::observability::health::{Health, Phase};
use crate::server::error::ServerError;
use crate::server::open::Setup;
use crate::server::replay::open_source;

pub(crate) enum Start {
    Plain,
    /// Rebuilds this cluster, or the one of an unfinished rebuild.
    Rebuild(Option<String>),
    Replay(ReplayOptions),
}

impl Start {
    pub(super) async fn prepare(
        self,
        config: &BrokerConfig,
        sockets: &[BoundListener],
        registry: &MetricsRegistry,
        health: &Health,
        clock: &Clock,
    ) -> Result<Setup, ServerError> {
        let mut setup = Setup::from(config.clone());
        match self {
            Self::Plain => {}
            Self::Rebuild(cluster) => rebuild(config.clone(), cluster, health).await?,
            Self::Replay(options) => {
                setup.replay =
                    Some(open_source(config, &options, sockets, registry, health, clock).await?)
            }
        }
        Ok(setup)
    }
}

async fn rebuild(
    config: BrokerConfig,
    cluster: Option<String>,
    health: &Health,
) -> Result<(), ServerError> {
    health.set(Phase::Starting("rebuilding the cluster from the bucket"));
    tracing::warn!(
        cluster,
        "the voters have lost their metadata: rebuilding the cluster from the bucket (strandline.instance.disks.enable)"
    );
    let rebuilt =
        strandline_env::spawn_blocking(|| strandline_commands::rebuild_at_start(config, cluster));
    match rebuilt.await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(NotRebuilt::OlderCluster)) => Err(ServerError::OlderCluster),
        Ok(Err(NotRebuilt::Failed(why))) => Err(ServerError::Rebuild(why)),
        Err(error) => Err(ServerError::Rebuild(error.to_string())),
    }
}
