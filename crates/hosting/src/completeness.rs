//! Detects log directories that may have lost records since the broker's last run. A directory
//! is *complete* if it cannot have lost any.
//!
//! A killed process loses no acknowledged records, because the page cache survives. A machine crash
//! loses unflushed records. A restored backup or a copied disk lacks all records written after the
//! copy. In these cases the bucket may have newer records than the disk, and appending would reuse
//! their offsets. Such a directory is therefore compared with the bucket before it accepts appends.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use strandline_cut::Cut;
use strandline_log::Log;
use strandline_metadata::{Image, Metadata, RequestError};
use strandline_tiering::LastRun;
use strandline_types::{BrokerId, TopicId};

use crate::disks::log_dirs::LogDirs;
use crate::disks::unsettled_replicas::is_complete;
use crate::host::Host;

/// Returns the replicas that have lost no records and may stay in the ISR, grouped by topic.
/// Replicas on lost, replaced or unconfigured disks are not included.
///
/// Call this before [`begin_run`], with the same arguments.
pub fn complete_replicas(
    dirs: &LogDirs,
    last_epoch: Option<i64>,
    has_ended: bool,
) -> Vec<(TopicId, Vec<i32>)> {
    let mut complete_replicas: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    let intact = dirs.all().iter();
    let intact = intact.filter(|dir| is_complete(dir, last_epoch, has_ended));
    for log in intact.flat_map(|dir| dir.logs()) {
        let indexes = complete_replicas.entry(log.topic_id()).or_default();
        indexes.push(log.partition().partition);
    }
    complete_replicas.into_iter().collect()
}

/// Returns `true` if an in-sync replica ends before the records that `cut` shows as committed. A
/// killed process loses none of those, so its directory was rolled back to a snapshot.
pub fn is_before_cut(dirs: &LogDirs, image: &Image, node_id: BrokerId, cut: &Cut) -> bool {
    let mut logs = dirs.all().iter().flat_map(|dir| dir.logs());
    logs.any(|log| {
        let topic_id = log.topic_id();
        let index = log.partition().partition;
        let state = image
            .topics()
            .by_id(topic_id)
            .and_then(|topic| topic.partition(index));
        state.is_some_and(|state| state.isr.contains(&node_id))
            && cut
                .log(topic_id, index)
                .is_some_and(|saved| log.log_end_offset() < saved.end_offset.max(saved.tiered_end))
    })
}

/// Records a new run of the broker in its log directories. `last_epoch` is the broker epoch of the
/// previous run, and `has_ended` is whether that run shut down cleanly.
///
/// Returns the directories that may lack records. Their logs must be compared with the bucket.
pub fn begin_run(
    dirs: &LogDirs,
    last_epoch: Option<i64>,
    has_ended: bool,
    broker_epoch: i64,
) -> Vec<PathBuf> {
    let mut incomplete = Vec::new();
    for dir in dirs.all() {
        let is_complete = is_complete(dir, last_epoch, has_ended);
        if !is_complete {
            incomplete.push(dir.path().to_owned());
            let dir = dir.path().display();
            tracing::warn!(%dir, "the log directory may lack records (copied, restored, or the machine went down): \
                                  comparing it with the bucket");
        }
        if let Err(error) = dir.begin_run(broker_epoch, is_complete) {
            let dir = dir.path().display();
            tracing::warn!(%dir, %error, "failed to record the broker epoch: the next start compares the log directory with the bucket");
        }
    }
    incomplete
}

/// Checks the log directories after the broker had to start without access to the bucket. `run` is
/// the broker's last run as recorded in the bucket.
///
/// Returns `false` if a directory was rolled back to a snapshot. That directory no longer counts as complete
/// for its records.
pub async fn confirm(host: &Host, run: LastRun) -> bool {
    let dirs = Arc::clone(&host.log_dirs);
    let broker_epoch = host.controller.broker_epoch();
    let compare = move || {
        let has_ended = run.has_ended && run.broker_epoch >= dirs.last_broker_epoch();
        // A new directory has no earlier run to be rolled back to.
        let mut used = dirs.online().filter(|dir| dir.last_broker_epoch() >= 0);
        used.all(|dir| is_complete(dir, Some(run.broker_epoch), has_ended))
            || begin_run(&dirs, Some(run.broker_epoch), has_ended, broker_epoch).is_empty()
    };
    host.io.run(compare).await.unwrap_or(false)
}

/// Raises the leader epochs above the epochs in the local logs. Otherwise new records would reuse
/// old epochs after older metadata was restored.
pub async fn raise_epochs_above_logs(
    metadata: &Metadata,
    dirs: &LogDirs,
    node_id: BrokerId,
    broker_epoch: i64,
) -> Result<(), RequestError> {
    let image = metadata.image();
    let missing_epochs = |log: &Arc<Log>| {
        let topic = image.topics().by_name(&log.partition().topic)?;
        let partition = topic.partition(log.partition().partition)?;
        let is_led_here = topic.id() == log.topic_id() && partition.leader == Some(node_id);
        let missing = log
            .epochs()
            .latest()?
            .saturating_sub(partition.leader_epoch);
        is_led_here.then_some(missing.saturating_add(1))
    };
    let logs = dirs.all().iter().flat_map(|dir| dir.logs());
    let most = logs
        .filter_map(|log| missing_epochs(&log))
        .max()
        .unwrap_or(0);
    let by = u32::try_from(most).unwrap_or(0);
    if by > 0 {
        tracing::warn!(
            by,
            "the metadata is older than the logs (a restored backup?): raising the leader epochs"
        );
        metadata
            .raise_leader_epochs_at_startup(node_id, broker_epoch, by)
            .await?;
    }
    Ok(())
}

/// Raises the leader epochs by a random amount when a standalone node starts without its bucket.
///
/// The file system may have been rolled back, including the metadata. The bucket may then already
/// have records with the next few epochs. If the broker reused those epochs, it could mistake its
/// new records for uploaded records and delete them from the disk.
pub async fn skip_lost_epochs(
    metadata: &Metadata,
    node_id: BrokerId,
    broker_epoch: i64,
) -> Result<(), RequestError> {
    let by = 256 + u32::from(strandline_env::random::<u8>());
    metadata
        .raise_leader_epochs_at_startup(node_id, broker_epoch, by)
        .await
}

/// Marks all log directories as complete after their logs were compared with the bucket.
pub(crate) async fn mark_complete_again(host: &Host) {
    // A cluster is safe even without a bucket to compare with. The controller knows which replicas
    // may lack records, and does not elect them until they have caught up.
    let is_settled = host.replicas.tier().is_some() || host.config.get().is_in_cluster();
    // A partition that cannot be opened was not compared with the bucket.
    if !is_settled || host.replicas.has_broken() {
        return;
    }
    let log_dirs = Arc::clone(&host.log_dirs);
    let broker_epoch = host.controller.broker_epoch();
    let begin = move || {
        for dir in log_dirs.all() {
            if let Err(error) = dir.begin_run(broker_epoch, true) {
                let dir = dir.path().display();
                tracing::warn!(%dir, %error, "failed to record the broker epoch: the next start compares the log directory with the bucket");
            }
        }
    };
    // This fails if the broker is stopping. The next start then compares again.
    let _ = host.io.run(begin).await;
}

#[cfg(test)]
mod tests {
    use strandline_log::{LogConfig, LogDirOptions, TailBudget};
    use strandline_types::{TopicName, TopicPartition};

    use super::*;

    fn open(paths: &[PathBuf]) -> LogDirs {
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        LogDirs::open(paths, &options).unwrap()
    }

    #[test]
    fn only_replicas_on_intact_disks_are_complete() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| folder.path().join(name));
        let topic_id = TopicId::random();
        let topic = TopicName::new("t").unwrap();
        let dirs = open(&paths);
        assert!(begin_run(&dirs, None, false, 5).is_empty());
        for (index, dir) in (0..).zip(dirs.all()) {
            let partition = TopicPartition::new(topic.clone(), index);
            let log = dir.create_log(partition, topic_id, LogConfig::default());
            log.unwrap();
        }
        dirs.close();
        drop(dirs);
        let complete_in = |paths: &[PathBuf], last_epoch| {
            let mut dirs = open(paths);
            dirs.load(&|_, _| Some(LogConfig::default())).unwrap();
            complete_replicas(&dirs, Some(last_epoch), false)
        };
        assert_eq!(complete_in(&paths, 5), [(topic_id, vec![0, 1])]);
        // A later run used different directories.
        assert_eq!(complete_in(&paths, 6), []);
        // The first directory was removed from the settings.
        assert_eq!(complete_in(&paths[1..], 5), [(topic_id, vec![1])]);
        // The first directory was replaced by an empty disk.
        std::fs::remove_dir_all(&paths[0]).unwrap();
        assert_eq!(complete_in(&paths, 5), [(topic_id, vec![1])]);
    }
}
