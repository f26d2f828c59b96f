//! The `strandline metadata recover` command.

use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, bucket_options};
use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore, LivenessCheck};
use strandline_env::Clock;
use strandline_metadata::{OpenError, location, stored_cluster_id};
use strandline_types::BrokerId;

use crate::exit::{Output, print_error};
use crate::liveness;

const STORE_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub(crate) enum RecoverError {
    #[error(
        "the cluster is still alive and writes to the bucket: nothing was changed. Stop all its brokers first. For a drill, use \
         'strandline rebuild --as-copy'"
    )]
    Alive,
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Metadata(#[from] OpenError),
}

/// Makes the node the only voter, unless its cluster is alive.
pub(crate) fn run(config: &BrokerConfig) -> Result<Output, RecoverError> {
    let node_id = BrokerId(config.settings.node_id);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let found = runtime.block_on(async {
        match is_alive(config).await {
            Ok(true) => return Err(RecoverError::Alive),
            Ok(false) => {}
            Err(why) => print_error(&format!("cannot see whether the cluster is alive ({why}): the node checks before it uses the bucket")),
        }
        // This comes first, so that no crash leaves a recovered node that skips its check.
        if stored_cluster_id(&config.metadata_log_dir).is_some() {
            location::note_recovery(config)?;
        }
        Ok(strandline_metadata::recover(&config.metadata_log_dir, node_id).await?)
    })?;
    print_error(
        "the recovery cannot be undone: the changes that only the other voters had are lost",
    );
    let text = format!(
        "node {node_id} is the only voter now, with {} topics and the metadata log up to offset {}. Start it first; \
         the other nodes of controller.quorum.voters then join it.",
        found.topics, found.offset
    );
    Ok(Output {
        text,
        has_problems: false,
    })
}

async fn is_alive(config: &BrokerConfig) -> Result<bool, String> {
    let id = stored_cluster_id(&config.metadata_log_dir);
    let Some(id) = id.filter(|_| config.settings.remote_log_storage_system_enable) else {
        return Ok(false);
    };
    let clock = Clock::system();
    let bucket = Bucket::open_existing(
        &config.store_url,
        bucket_options(config, &clock),
        &mut Registry::default(),
    );
    let cut_store = CutStore::new(bucket.map_err(|error| error.to_string())?, &id);
    let take = async {
        if cut_store.heartbeat().await?.is_none() {
            return Ok(None);
        }
        Ok::<_, CutError>(Some(
            LivenessCheck::take(&cut_store, &cut_store.discover().await?.runs).await?,
        ))
    };
    let taken = clock
        .timeout(STORE_TIMEOUT, take)
        .await
        .map_err(|_| "the store does not respond")?;
    let Some(liveness_check) = taken.map_err(|error| error.to_string())? else {
        return Ok(false);
    };
    Ok(!liveness::has_stopped(&liveness_check)
        .await
        .map_err(|error| error.to_string())?)
}
