//! Looks in the bucket for a cluster that 0.3.3 or older created.
//!
//! An empty node could miss its lost cluster, for example because a variable that the cluster has ignored
//! names another cluster id. Errors count as "not found", and are left to the start that follows.

use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, bucket_options};
use strandline_config::BrokerConfig;
use strandline_cut::{CutStore, LivenessCheck};
use strandline_env::Clock;
use strandline_metadata::{Reading, retired};

use crate::liveness;
use crate::rebuild::source;

const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `true` if the bucket holds an older cluster of this node that has topics, and has stopped.
pub async fn has_lost_older_cluster(config: &BrokerConfig) -> bool {
    let has_stopped = async {
        let cut_store = find(config).await?;
        liveness::has_stopped(&LivenessCheck::take(&cut_store, &[]).await.ok()?)
            .await
            .ok()
    };
    config.settings.remote_log_storage_system_enable && has_stopped.await == Some(true)
}

async fn find(config: &BrokerConfig) -> Option<CutStore> {
    let wanted = config.strandline.cluster_id.as_deref();
    let clock = Clock::system();
    let options = bucket_options(config, &clock);
    let bucket =
        Bucket::open_existing(&config.store_url, options, &mut Registry::default()).ok()?;
    let chosen = clock.timeout(LIST_TIMEOUT, source::choose_cluster(&bucket, wanted));
    let id = chosen.await.ok()?.ok()?;
    let cut_store = CutStore::new(bucket, &id);
    let source = source::read(&cut_store, &id, None, config).await.ok()?;
    let is_older = retired::reading(&source.image) == Reading::Older;
    (is_older && !source.cut.topics.is_empty()).then_some(cut_store)
}
