//! Looks in the bucket for a cluster that 0.3.3 or older created.
//!
//! With the meaning for new clusters, a node could miss its lost cluster, for example because a
//! variable that the cluster has always ignored names another cluster id. Errors count as "not found",
//! and are left to the start or the rebuild that follows.

use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::Bucket;
use strandline_config::{BrokerConfig, Semantics};
use strandline_env::Clock;
use strandline_node::{bucket_options, features};
use strandline_recovery::{Catalogue, LivenessCheck};

use crate::liveness;
use crate::rebuild::source::{self, Source};

const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `true` if the bucket holds an older cluster of this node that has topics, and has stopped.
pub async fn has_lost_older_cluster(config: &BrokerConfig) -> bool {
    let has_stopped = async {
        let found = find(config, config.strandline.cluster_id.as_deref()).await;
        let (catalogue, _) = found.filter(|found| !found.1.cut.topics.is_empty())?;
        liveness::has_stopped(&LivenessCheck::take(&catalogue, &[]).await.ok()?)
            .await
            .ok()
    };
    config.settings.remote_log_storage_system_enable && has_stopped.await == Some(true)
}

/// Returns `true` if the `wanted` cluster, or else the only one in the bucket, is an older one.
pub(crate) fn is_older_cluster(config: &BrokerConfig, wanted: Option<&str>) -> bool {
    let wanted = wanted.or(config.strandline.cluster_id.as_deref());
    tokio::runtime::Runtime::new()
        .is_ok_and(|runtime| runtime.block_on(find(config, wanted)).is_some())
}

async fn find(config: &BrokerConfig, wanted: Option<&str>) -> Option<(Catalogue, Source)> {
    let clock = Clock::system();
    let options = bucket_options(config, &clock);
    let bucket =
        Bucket::open_existing(&config.store_url, options, &mut Registry::default()).ok()?;
    let chosen = clock.timeout(LIST_TIMEOUT, source::choose_cluster(&bucket, wanted));
    let id = chosen.await.ok()?.ok()?;
    let catalogue = Catalogue::new(bucket, &id);
    let source = source::read(&catalogue, &id, None, config).await.ok()?;
    (features::semantics(&source.image) == Semantics::Legacy).then_some((catalogue, source))
}
