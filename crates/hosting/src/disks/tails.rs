//! The logs of deleted topics, which their in-sync replicas keep until a cut has their last records. Rules: H-10.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_config::{BrokerConfig, TopicConfig, TopicKind};
use strandline_log::{KeptLog, Log, LogDir, LogError};
use strandline_metadata::{Image, KeptTopicRecord};
use strandline_types::{BrokerId, Offset, TopicId};
use tokio::sync::Notify;

use crate::disks::log_dirs::LogDirs;

/// Returns the settings of a deleted topic if a cut takes its last records.
pub fn saved_config(kept: &KeptTopicRecord, broker: &BrokerConfig) -> Option<TopicConfig> {
    let overrides = kept.configs.iter().cloned().collect();
    let topic = TopicConfig::resolve_stored(&overrides, broker, TopicKind::User).0;
    (is_saved(&topic, broker) && !kept.holders.is_empty() && !kept.window.is_purging)
        .then_some(topic)
}

/// Returns `true` if all records of a topic with these settings can return after its deletion.
pub fn is_saved(topic: &TopicConfig, broker: &BrokerConfig) -> bool {
    let ours = &broker.strandline;
    let has_records = match topic.remote_storage_enable {
        true => ours.recovery_untiered_enable && !topic.remote_log_copy_disable,
        false => topic.cleanup_policy.compact,
    };
    has_records && ours.remote_storage_enable && ours.recovery_interval_ms > 0
}

/// Returns the settings of a deleted partition if the broker must keep its log.
pub fn kept_config(
    image: &Image,
    id: TopicId,
    index: i32,
    broker: &BrokerConfig,
) -> Option<TopicConfig> {
    let kept = image.undo().topic(id)?;
    let holders = kept.holders.get(usize::try_from(index).ok()?)?;
    holders
        .contains(&BrokerId(broker.settings.node_id))
        .then(|| saved_config(kept, broker))?
}

/// This broker's kept logs.
#[derive(Debug, Default)]
pub struct Tails {
    /// An undelete that gives up a log, and a second deletion, can leave several of a partition.
    logs: Mutex<HashMap<(TopicId, i32), Vec<KeptLog>>>,
    /// The offset from which a cut could not read a partition's log.
    pub damaged_at: Mutex<HashMap<(TopicId, i32), Offset>>,
    /// Notified when a log is kept.
    pub added: Notify,
    /// Held while a log is open or being removed.
    pub in_use: tokio::sync::Mutex<()>,
}

impl Tails {
    /// Finds the logs that earlier runs have kept. Blocks.
    pub(crate) fn load(&self, dirs: &LogDirs) {
        for dir in dirs.online() {
            match dir.kept_logs() {
                Ok(all) => all.into_iter().for_each(|log| self.add(log)),
                Err(error) => tracing::warn!(%error, "cannot list the logs of deleted topics"),
            }
        }
    }

    /// Keeps the log of a deleted topic if the image asks for that, or else deletes it. Blocks.
    pub(crate) fn keep_or_delete(
        &self,
        log: &Log,
        is_intact: bool,
        image: &Image,
        config: &BrokerConfig,
    ) -> Result<(), LogError> {
        match kept_config(image, log.topic_id(), log.partition().partition, config) {
            Some(_) => KeptLog::keep(log, is_intact).map(|kept| self.add(kept)),
            None => log.lifecycle().delete(),
        }
    }

    fn add(&self, log: KeptLog) {
        self.logs
            .lock()
            .entry((log.topic_id, log.index))
            .or_default()
            .push(log);
        self.added.notify_one();
    }

    pub(crate) fn all(&self) -> Vec<KeptLog> {
        self.logs.lock().values().flatten().cloned().collect()
    }

    /// Forgets a log. Returns `false` if it was unknown.
    pub(crate) fn remove(&self, log: &KeptLog) -> bool {
        let mut logs = self.logs.lock();
        let key = (log.topic_id, log.index);
        self.damaged_at.lock().remove(&key);
        let all = logs.remove(&key).unwrap_or_default();
        let (same, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|kept| kept == log);
        logs.extend((!others.is_empty()).then_some((key, others)));
        !same.is_empty()
    }

    /// Returns the kept logs of a partition.
    pub fn of(&self, key: (TopicId, i32)) -> Vec<KeptLog> {
        self.logs.lock().get(&key).cloned().unwrap_or_default()
    }

    /// Returns `true` if there are no logs.
    pub fn is_empty(&self) -> bool {
        self.logs.lock().is_empty()
    }

    /// Returns the topic's partitions that have a log here.
    pub fn partitions_of(&self, id: TopicId) -> Vec<i32> {
        self.logs
            .lock()
            .keys()
            .filter(|key| key.0 == id)
            .map(|key| key.1)
            .collect()
    }
}

/// Returns the online directory that has this log.
pub fn dir_of<'a>(dirs: &'a LogDirs, log: &KeptLog) -> Option<&'a Arc<LogDir>> {
    dirs.online().find(|dir| dir.has_kept(log))
}
