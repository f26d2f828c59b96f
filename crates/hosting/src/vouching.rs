//! Whether the log directories vouch for their records, at a start and after the bucket was asked.
//!
//! A process that is killed loses nothing that it acknowledged: the page cache stays. A machine that goes down loses
//! what was not flushed. A restored backup or a copied disk lacks everything since the copy. In these cases the bucket
//! may have newer records than the disk, and appending without them would give their offsets to other records. So a
//! log directory that cannot vouch for its records is compared with the bucket before it takes any.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use strandline_log::{Log, LogDir};
use strandline_metadata::{Metadata, RequestError};
use strandline_tiering::LastRun;
use strandline_types::{BrokerId, TopicId};

use crate::host::Host;
use crate::log_dirs::LogDirs;

/// The replicas that have all that they had, by topic: they may go on in sync. The arguments are those of [`begin_run`], which has
/// to come after it. What was on a disk that is lost, replaced or no longer named is not among them.
pub fn vouched(
    dirs: &LogDirs,
    last_epoch: Option<i64>,
    has_ended: bool,
) -> Vec<(TopicId, Vec<i32>)> {
    let mut vouched: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    let sound = dirs.all().iter();
    let sound = sound.filter(|dir| vouches(dir, last_epoch, has_ended));
    for log in sound.flat_map(|dir| dir.logs()) {
        let indexes = vouched.entry(log.topic_id()).or_default();
        indexes.push(log.partition().partition);
    }
    vouched.into_iter().collect()
}

fn vouches(dir: &LogDir, last_epoch: Option<i64>, has_ended: bool) -> bool {
    // A snapshot of the run does not know its end.
    let knows_end = !has_ended || dir.was_closed_cleanly();
    dir.vouches(last_epoch) && knows_end
}

/// Begins a run of the broker in its log directories. `last_epoch` is the epoch of the run before, which `has_ended`
/// cleanly or not. Returns those that do not vouch for their records: the bucket must be asked about their logs first.
pub fn begin_run(
    dirs: &LogDirs,
    last_epoch: Option<i64>,
    has_ended: bool,
    broker_epoch: i64,
) -> Vec<PathBuf> {
    let mut doubtful = Vec::new();
    for dir in dirs.all() {
        let vouches = vouches(dir, last_epoch, has_ended);
        if !vouches {
            doubtful.push(dir.path().to_owned());
            let dir = dir.path().display();
            tracing::warn!(%dir, "the log directory may lack records (copied, restored, or the machine went down): \
                                  comparing it with the bucket");
        }
        if let Err(error) = dir.begin_run(broker_epoch, vouches) {
            let dir = dir.path().display();
            tracing::warn!(%dir, %error, "the next start compares the log directory with the bucket");
        }
    }
    doubtful
}

/// Compares the log directories with the last run that the bucket knows, after a start without the bucket. Returns false if one was
/// rolled back to a snapshot. That one no longer vouches for its records.
pub async fn confirm(host: &Host, run: LastRun) -> bool {
    let (dirs, broker_epoch) = (Arc::clone(&host.log_dirs), host.controller.broker_epoch());
    let compare = move || {
        let has_ended = run.has_ended && run.broker_epoch >= dirs.last_broker_epoch();
        // A new directory has no earlier run to be rolled back to.
        let mut used = dirs
            .all()
            .iter()
            .filter(|dir| !dir.is_offline() && dir.last_broker_epoch() >= 0);
        used.all(|dir| vouches(dir, Some(run.broker_epoch), has_ended))
            || begin_run(&dirs, Some(run.broker_epoch), has_ended, broker_epoch).is_empty()
    };
    host.io.run(compare).await.unwrap_or(false)
}

/// Raises the leader epochs above those that the local logs have seen: otherwise, after older metadata were restored,
/// new records would look like old ones.
pub async fn outrank_logs(
    metadata: &Metadata,
    dirs: &LogDirs,
    node_id: BrokerId,
    broker_epoch: i64,
) -> Result<(), RequestError> {
    let image = metadata.image();
    let behind = |log: &Arc<Log>| {
        let topic = image.topics().by_name(&log.partition().topic)?;
        let partition = topic.partition(log.partition().partition)?;
        let is_led_here = topic.id() == log.topic_id() && partition.leader == Some(node_id);
        let missing = log.latest_epoch()?.saturating_sub(partition.leader_epoch);
        is_led_here.then_some(missing.saturating_add(1))
    };
    let logs = dirs.all().iter().flat_map(|dir| dir.logs());
    let most = logs.filter_map(|log| behind(&log)).max().unwrap_or(0);
    let by = u32::try_from(most).unwrap_or(0);
    if by > 0 {
        tracing::warn!(
            by,
            "the metadata are older than the logs (a restored backup?): raising the leader epochs"
        );
        metadata
            .raise_leader_epochs(node_id, broker_epoch, by)
            .await?;
    }
    Ok(())
}

/// Raises the leader epochs of a single node that starts without its bucket by a random number.
///
/// Its file system may have been rolled back, metadata included. With the next epochs, its new records would then pass for those that
/// the lost run uploaded, and their local copies would be deleted.
pub async fn leave_lost_epochs(
    metadata: &Metadata,
    node_id: BrokerId,
    broker_epoch: i64,
) -> Result<(), RequestError> {
    let by = 256 + u32::from(strandline_env::random::<u8>());
    metadata
        .raise_leader_epochs(node_id, broker_epoch, by)
        .await
}

/// The bucket was asked about everything that it has, so all log directories vouch for their records again.
pub(super) async fn vouch_again(host: &Host) {
    // In a cluster the controller knows of the doubts, and others lead until this broker has everything.
    let is_settled = host.replicas.tier().is_some() || host.config.get().is_in_cluster();
    // A partition that cannot be opened was not compared with the bucket.
    if !is_settled || host.replicas.has_broken() {
        return;
    }
    let (log_dirs, broker_epoch) = (Arc::clone(&host.log_dirs), host.controller.broker_epoch());
    let begin = move || {
        for dir in log_dirs.all() {
            if let Err(error) = dir.begin_run(broker_epoch, true) {
                let dir = dir.path().display();
                tracing::warn!(%dir, %error, "the next start compares the log directory with the bucket");
            }
        }
    };
    // Errors: the pool is closed, as at the end; the next start asks again.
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
    fn a_broker_vouches_for_what_is_on_its_sound_disks() {
        let folder = tempfile::tempdir().unwrap();
        let paths = ["a", "b"].map(|name| folder.path().join(name));
        let (topic_id, topic) = (TopicId::random(), TopicName::new("t").unwrap());
        let dirs = open(&paths);
        assert!(begin_run(&dirs, None, false, 5).is_empty());
        for (index, dir) in (0..).zip(dirs.all()) {
            let partition = TopicPartition::new(topic.clone(), index);
            let log = dir.create_log(partition, topic_id, LogConfig::default());
            log.unwrap();
        }
        dirs.close();
        drop(dirs);
        let vouched_in = |paths: &[PathBuf], last_epoch| {
            let mut dirs = open(paths);
            dirs.load(&|_, _| Some(LogConfig::default())).unwrap();
            vouched(&dirs, Some(last_epoch), false)
        };
        assert_eq!(vouched_in(&paths, 5), [(topic_id, vec![0, 1])]);
        // Other directories were used since.
        assert_eq!(vouched_in(&paths, 6), []);
        // One was taken out of the settings.
        assert_eq!(vouched_in(&paths[1..], 5), [(topic_id, vec![1])]);
        // A new disk is in the place of the other.
        std::fs::remove_dir_all(&paths[0]).unwrap();
        assert_eq!(vouched_in(&paths, 5), [(topic_id, vec![1])]);
    }
}
