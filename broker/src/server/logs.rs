//! Opens the log directories at startup (L-20…L-27).

use std::path::Path;
use std::sync::Arc;

use strandline_config::{BrokerConfig, LiveConfig};
use strandline_env::{Clock, Pool, open_file_limit};
use strandline_hosting::kept_config;
use strandline_hosting::{LogDirs, LogDirsError, log_config, topic_config};
use strandline_log::{FailedLog, LogConfig, LogDirOptions, LogError, TailBudget};
use strandline_metadata::{Image, Metadata, has_no_metadata, stored_cluster_id};
use strandline_types::{BrokerId, TopicId, TopicPartition};

use crate::server::error::ServerError;

/// Space that each log directory reserves so that a full disk does not block manifests,
/// checkpoints, the metadata log or a restart.
const RESERVE_BYTES: u64 = 16 << 20;

/// Fails if a log directory belongs to a cluster but the metadata is missing. The broker would
/// otherwise create a new cluster and treat the existing partitions as strays. This check runs
/// before anything is written.
pub(super) fn reject_orphaned_logs(config: &BrokerConfig) -> Result<(), ServerError> {
    let is_there = |dir: &Path| dir.join("meta.properties").try_exists().unwrap_or(true);
    let orphan = config.log_dirs.iter().find(|dir| is_there(dir));
    if let Some(log_dir) = orphan.filter(|_| !is_there(&config.metadata_log_dir)) {
        return Err(ServerError::MetadataGone {
            log_dir: log_dir.clone(),
            metadata_dir: config.metadata_log_dir.clone(),
        });
    }
    Ok(())
}

/// Fails if the metadata directory is from another cluster than the log directories. A voter with a
/// damaged cluster id would otherwise wait for its quorum forever.
pub(super) fn reject_foreign_metadata(config: &BrokerConfig) -> Result<(), ServerError> {
    let metadata_dir = &config.metadata_log_dir;
    let Some(own) = stored_cluster_id(metadata_dir)
        .filter(|_| config.settings.is_broker() && !has_no_metadata(metadata_dir))
    else {
        return Ok(());
    };
    let ids = config
        .log_dirs
        .iter()
        .filter_map(|dir| Some((dir, stored_cluster_id(dir)?)));
    let ids: Vec<_> = ids.collect();
    match ids
        .first()
        .filter(|_| ids.iter().all(|stored| stored.1 != own))
    {
        Some((log_dir, found)) => Err(ServerError::OtherCluster {
            log_dir: log_dir.to_path_buf(),
            found: found.clone(),
            metadata_dir: metadata_dir.clone(),
            own,
        }),
        None => Ok(()),
    }
}

/// Opens the log directories and recovers their logs (L-20 … L-27). Also returns those that
/// could not be loaded.
pub(super) async fn open_logs(
    live: &Arc<LiveConfig>,
    metadata: &Metadata,
    node_id: BrokerId,
    io: &Pool,
    clock: &Clock,
) -> Result<(Arc<LogDirs>, Arc<TailBudget>, Vec<FailedLog>), ServerError> {
    let config = live.get();
    let tail = usize::try_from(config.strandline.tail_memory_bytes).unwrap_or(usize::MAX);
    let tail = TailBudget::new(tail);
    let mut options = LogDirOptions::new(metadata.cluster_id(), node_id, Arc::clone(&tail));
    let threads = usize::try_from(config.settings.num_recovery_threads_per_data_dir);
    options.recovery_threads = threads.unwrap_or(1);
    options.reserve_bytes = RESERVE_BYTES;
    options.spares_damaged_logs = true;
    options.clock = clock.clone();
    options.open_files = max_open_files(open_file_limit(), config.log_dirs.len());
    let image = metadata.image();
    let live = Arc::clone(live);
    let opened = io.run(move || {
        let mut dirs = LogDirs::open(&config.log_dirs, &options)?;
        let loaded = dirs.load(&|partition, id| config_of(&image, &live, partition, id))?;
        dirs.remove_strays(&|topic_id| image.topics().was_removed(topic_id));
        Ok((dirs, loaded))
    });
    let stopped = LogDirsError::Log(LogError::Closed);
    let opened: Result<_, LogDirsError> = opened.await.unwrap_or(Err(stopped));
    let (dirs, loaded) = opened?;
    let strays = dirs.strays();
    if strays.folders > 0 {
        tracing::warn!(
            folders = strays.folders,
            bytes = strays.bytes,
            "the log directories hold partitions that the metadata does not know: they are kept in directories that end \
             in -stray, which can be deleted by hand"
        );
    }
    Ok((Arc::new(dirs), tail, loaded.failed))
}

/// Returns `None` unless the broker keeps the logs of this topic.
pub(super) fn config_of(
    image: &Image,
    live: &LiveConfig,
    partition: &TopicPartition,
    topic_id: TopicId,
) -> Option<LogConfig> {
    let topic = image
        .topics()
        .by_name(&partition.topic)
        .filter(|topic| topic.id() == topic_id);
    let topic = match topic.and_then(|topic| topic.partition(partition.partition)) {
        Some(_) => topic_config(image, &partition.topic, &live.get()),
        None => kept_config(image, topic_id, partition.partition, &live.get())?,
    };
    Some(log_config(&topic, live.producer_id_expiration_ms()))
}

/// Returns how many files each log directory may keep open. Leaves most descriptors for
/// connections. The upper bound exists because more open files bring no benefit.
fn max_open_files(limit: u64, dirs: usize) -> usize {
    usize::try_from(limit / 4 / dirs.max(1) as u64)
        .unwrap_or(usize::MAX)
        .clamp(256, 16_384)
}
