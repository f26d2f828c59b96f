//! The logs of deleted topics, which their in-sync replicas keep until a cut has their last records. Rules: H-10.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_config::{BrokerConfig, TopicConfig, TopicKind};
use strandline_log::{KeptLog, Log, LogDir, LogError};
use strandline_metadata::{Image, KeptTopicRecord};
use strandline_types::{BrokerId, TopicId};
use tokio::sync::Notify;

use crate::disks::log_dirs::LogDirs;
use crate::host::Host;

const INTERVAL: Duration = Duration::from_secs(1);
/// A disk above its watermark gives the export this many intervals.
const SHORT_CHECKS: u32 = 30;

/// Returns the settings of a deleted topic if a cut takes its last records.
pub fn exported_config(kept: &KeptTopicRecord, broker: &BrokerConfig) -> Option<TopicConfig> {
    let overrides = kept.configs.iter().cloned().collect();
    let topic = TopicConfig::resolve_stored(&overrides, broker, TopicKind::User).0;
    let ours = &broker.strandline;
    let has_records = match topic.remote_storage_enable {
        true => ours.recovery_untiered_enable && !topic.remote_log_copy_disable,
        false => topic.cleanup_policy.compact,
    };
    let has_cuts = ours.remote_storage_enable && ours.recovery_interval_ms > 0;
    (has_records && has_cuts && !kept.holders.is_empty() && !kept.window.is_purging)
        .then_some(topic)
}

/// Returns the settings of a deleted partition if the broker must keep its log.
pub fn kept_config(
    image: &Image,
    (id, index): (TopicId, i32),
    broker: &BrokerConfig,
) -> Option<TopicConfig> {
    let kept = image.undo().topic(id)?;
    let holders = kept.holders.get(usize::try_from(index).ok()?)?;
    holders
        .contains(&BrokerId(broker.settings.node_id))
        .then(|| exported_config(kept, broker))?
}

/// This broker's kept logs.
#[derive(Debug, Default)]
pub struct Tails {
    /// An undelete that gives up a log, and a second deletion, can leave several of a partition.
    logs: Mutex<HashMap<(TopicId, i32), Vec<KeptLog>>>,
    added: Notify,
    /// Held while a log is open or being removed.
    pub(crate) in_use: tokio::sync::Mutex<()>,
}

impl Tails {
    /// Finds the logs that earlier runs have kept. Blocks.
    pub(crate) fn load(&self, dirs: &LogDirs) {
        for dir in dirs.online() {
            match dir.kept_logs() {
                Ok(all) => all.into_iter().for_each(|it| self.add(it)),
                Err(error) => tracing::warn!(%error, "cannot list the logs of deleted topics"),
            }
        }
    }

    /// Keeps the log of a deleted topic if the image asks for that, or else deletes it. Blocks.
    pub(crate) fn keep_or_delete(
        &self,
        log: &Log,
        image: &Image,
        config: &BrokerConfig,
    ) -> Result<(), LogError> {
        match kept_config(image, (log.topic_id(), log.partition().partition), config) {
            Some(_) => log.keep().map(|it| self.add(it)),
            None => log.delete(),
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

    pub(crate) fn of(&self, key: (TopicId, i32)) -> Vec<KeptLog> {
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
            .filter(|it| it.0 == id)
            .map(|it| it.1)
            .collect()
    }
}

pub(crate) fn dir_of<'a>(dirs: &'a LogDirs, log: &KeptLog) -> Option<&'a Arc<LogDir>> {
    dirs.online().find(|it| it.has_kept(log))
}

/// What happens to a kept log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It stays.
    Wait,
    /// It is deleted.
    Delete,
    /// It stays until an operator removes it.
    SetAside,
}

/// Removes the kept logs that `fate` chooses.
pub async fn release(host: &Host, fate: impl Fn(&KeptLog) -> Fate) {
    let tails = &host.replicas.tails;
    let all: Vec<_> = tails.logs.lock().values().flatten().cloned().collect();
    let chosen = all.into_iter().map(|it| (fate(&it), it));
    let chosen: Vec<_> = chosen.filter(|it| it.0 != Fate::Wait).collect();
    if chosen.is_empty() {
        return;
    }
    let _unused = tails.in_use.lock().await;
    for (fate, log) in chosen {
        let (dirs, key) = (Arc::clone(&host.log_dirs), (log.topic_id, log.index));
        let (mut all, is_unique) = (tails.of(key), fate == Fate::SetAside);
        let Some(at) = all.iter().position(|it| *it == log) else {
            continue;
        };
        all.remove(at);
        let remove =
            move || dir_of(&dirs, &log).map_or(Ok(()), |dir| dir.release_kept(&log, is_unique));
        if let Ok(Err(error)) = host.io.run(remove).await {
            tracing::warn!(%error, "cannot remove the log of a deleted topic: the next start tries again");
        }
        let mut logs = tails.logs.lock();
        logs.remove(&key);
        logs.extend((!all.is_empty()).then_some((key, all)));
    }
}

/// Removes the logs whose undo window has ended, and those for which a disk has no room.
pub(super) async fn run(host: &Host) {
    let mut short_checks = 0;
    loop {
        if host.replicas.tails.is_empty() {
            short_checks = 0;
            host.replicas.tails.added.notified().await;
        }
        host.clock.sleep(INTERVAL).await;
        let (dirs, percent) = (
            Arc::clone(&host.log_dirs),
            host.config.get().strandline.disk_watermark_percent,
        );
        let short = move || {
            Vec::from_iter(
                dirs.online()
                    .filter(|it| it.is_full() || it.bytes_above(percent) > 0)
                    .cloned(),
            )
        };
        let mut short = host.io.run(short).await.unwrap_or_default();
        short_checks = if short.is_empty() {
            0
        } else {
            short_checks + 1
        };
        short.retain(|dir| short_checks > SHORT_CHECKS || short_checks > 5 && dir.is_full());
        let image = host.controller.image();
        release(host, |log| match fate(&image, log) {
            Fate::Wait if short.iter().any(|dir| dir.has_kept(log)) => {
                tracing::warn!(topic_id = %log.topic_id, partition = log.index, "the disk is full: deleting the log of a deleted topic before a cut has its last records");
                Fate::Delete
            }
            Fate::SetAside => {
                tracing::warn!(topic_id = %log.topic_id, partition = log.index, "the topic has returned without the last records of its earlier log: that log is set aside");
                Fate::SetAside
            }
            fate => fate,
        })
        .await;
    }
}

fn fate(image: &Image, log: &KeptLog) -> Fate {
    let (id, past) = (log.topic_id, image.past());
    if image.topics().by_id(id).is_none() {
        return match image.undo().topic(id) {
            Some(kept) if !kept.window.is_purging => Fate::Wait,
            _ => Fate::Delete,
        };
    }
    let first_epoch = past
        .restored(id)
        .and_then(|it| it.leader_epochs.get(usize::try_from(log.index).ok()?));
    let rewind = past
        .last_rewind(id, log.index)
        .filter(|it| Some(&it.leader_epoch) >= first_epoch);
    match rewind.and_then(|it| it.report.as_ref()) {
        // The metadata is from before the deletion.
        _ if first_epoch.is_none() => Fate::SetAside,
        Some(report) if report.is_whole => Fate::Delete,
        Some(_) => Fate::SetAside,
        None => Fate::Wait,
    }
}
