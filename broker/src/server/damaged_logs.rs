//! Handles the logs that cannot be loaded at startup. Rules: H-14.
//!
//! The broker repairs such a log, and loads it again. If it is still damaged, the broker sets it aside.
//! The replica then counts as emptied: it copies its leader's log, or waits for `strandline restore`.

use std::collections::HashSet;
use std::sync::Arc;

use strandline_config::LiveConfig;
use strandline_env::Pool;
use strandline_hosting::{LogDirs, repair_unloaded, topic_config};
use strandline_log::{FailedLog, LogDir, LogError};
use strandline_metadata::{Image, PartitionImage};
use strandline_tiering::RemoteTier;
use strandline_types::TopicPartition;

use crate::server::logs::config_of;

/// The logs that are still not loaded.
#[derive(Debug, Default)]
pub(super) struct Unloaded {
    /// They stay offline until the next start.
    broken: HashSet<TopicPartition>,
    /// Nothing can repair their files.
    hopeless: Vec<(Arc<LogDir>, TopicPartition, LogError)>,
}

impl Unloaded {
    /// Repairs and loads the logs that have failed.
    pub(super) async fn after_repairs(
        dirs: &LogDirs,
        failed: Vec<FailedLog>,
        image: Arc<Image>,
        live: &Arc<LiveConfig>,
        tier: Option<&RemoteTier>,
        io: &Pool,
    ) -> Self {
        let mut left = Self::default();
        for FailedLog {
            partition,
            dir,
            error,
        } in failed
        {
            let dir = dirs
                .all()
                .iter()
                .find(|candidate| candidate.path() == &*dir);
            let Some(dir) = dir.filter(|_| matches!(error, LogError::Corrupt { .. })) else {
                left.keep_offline(partition, &error);
                continue;
            };
            let topic = image.topics().by_name(&partition.topic);
            let mut may_give_up = false;
            if let Some(topic) = topic {
                let is_dense = !topic_config(&image, &partition.topic, &live.get())
                    .cleanup_policy
                    .compact;
                let has_answers = repair_unloaded(dir, &partition, topic, is_dense, tier, io).await;
                let is_replicated = topic
                    .partition(partition.partition)
                    .is_some_and(has_other_copy);
                may_give_up = is_replicated || has_answers && tier.is_some();
            }
            let of = Arc::clone(dir);
            let id = partition.clone();
            let image = Arc::clone(&image);
            let live = Arc::clone(live);
            let load = move || {
                of.load_again(&id, &|partition, topic_id| {
                    config_of(&image, &live, partition, topic_id)
                })
            };
            match io.run(load).await.unwrap_or(Err(LogError::Closed)) {
                Ok(()) => {}
                Err(error @ LogError::Corrupt { .. }) if may_give_up => {
                    left.hopeless.push((Arc::clone(dir), partition, error))
                }
                Err(error) => left.keep_offline(partition, &error),
            }
        }
        left
    }

    fn keep_offline(&mut self, partition: TopicPartition, error: &LogError) {
        tracing::error!(%partition, %error, "the log cannot be opened: the partition is offline");
        self.broken.insert(partition);
    }

    /// Returns `true` if a log is about to be set aside.
    pub(super) fn has_hopeless(&self) -> bool {
        !self.hopeless.is_empty()
    }

    /// Sets the hopeless logs aside, once they are stored as unsettled. Returns the offline partitions. Blocks.
    pub(super) fn set_aside(mut self, log_dirs: &LogDirs) -> HashSet<TopicPartition> {
        let has_new_strays = self.has_hopeless();
        for (dir, partition, error) in std::mem::take(&mut self.hopeless) {
            match dir.set_unloaded_aside(&partition) {
                Ok(folder) => tracing::error!(
                    %partition, %error, folder = %folder.display(),
                    once = tracing::field::Empty,
                    "a damaged log is set aside: this replica copies its leader's log, or waits for 'strandline restore'"
                ),
                Err(_) => self.keep_offline(partition, &error),
            }
        }
        if has_new_strays {
            log_dirs.remove_strays(&|_| false);
        }
        self.broken
    }
}

/// A replica that a reassignment adds has no full copy until it is in sync.
fn has_other_copy(state: &PartitionImage) -> bool {
    let has_added_copy = state
        .reassignment()
        .is_some_and(|moving| state.isr.iter().any(|id| !moving.original.contains(id)));
    state.replication_factor() > 1 || has_added_copy
}
