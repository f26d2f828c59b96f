//! Delays the response to the creation or the restore of a topic until no query of its table's folder can count the wrong rows.
//!
//! An outage of the store must not stop these requests, so the wait has a limit. The cut coordinator then adds the blockers later.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use strandline_config::TableFormat;
use strandline_hosting::{Host, topic_config};
use strandline_metadata::{CreatedTopic, Metadata};
use strandline_tiering::{TableKeys, TieringError};
use strandline_types::{TopicId, TopicName};

use crate::folders::{Folders, Stage};

const TIMEOUT: Duration = Duration::from_secs(10);
/// After a listing has timed out, no request waits for this long.
const OUTAGE_MS: i64 = 60_000;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits for the blockers of the tables' folders.
#[derive(Debug)]
pub struct FolderGuard {
    host: Host,
    metadata: Metadata,
    folders: Arc<Folders>,
    /// Until this monotonic time, the store counts as unavailable.
    outage_until_ms: AtomicI64,
}

/// A topic that has just got its name.
struct NamedTopic<'a> {
    name: &'a TopicName,
    id: TopicId,
    /// Whether it is restored, and its table may be elsewhere.
    has_returning_files: bool,
    /// The name under which it was deleted, if that is another one.
    former_name: Option<&'a str>,
}

impl FolderGuard {
    pub(super) fn new(host: &Host, metadata: &Metadata, folders: &Arc<Folders>) -> Self {
        Self {
            host: host.clone(),
            metadata: metadata.clone(),
            folders: Arc::clone(folders),
            outage_until_ms: i64::MIN.into(),
        }
    }

    /// Waits until no query of these new topics' folders can count the rows of an earlier topic, or for `timeout`.
    pub async fn await_created(&self, created: &[&CreatedTopic], timeout: Duration) {
        let image = self.metadata.image();
        let kept: HashSet<_> = image.undo().topics().map(|kept| &kept.name).collect();
        // Without an undo window, the metadata forgets the name before the files are deleted.
        let has_forgotten = self.host.config.get().undo_window_ms() == 0
            && image.topics().removed().next().is_some();
        let reused = created
            .iter()
            .filter(|topic| has_forgotten || kept.contains(&topic.name));
        let topics = Vec::from_iter(reused.map(|topic| NamedTopic {
            name: &topic.name,
            id: topic.topic_id,
            has_returning_files: false,
            former_name: None,
        }));
        self.wait(&topics, timeout.min(TIMEOUT)).await;
    }

    /// Waits until no query of a restored topic's folder can count other rows or lack its own, and none finds them under `former_name`.
    pub async fn await_restored(&self, id: TopicId, former_name: &str) {
        let image = self.metadata.image();
        let Some(name) = image.topics().by_id(id).map(|topic| topic.name()) else {
            return;
        };
        let config = topic_config(&image, name, &self.host.config.get());
        let topic = NamedTopic {
            name,
            id,
            has_returning_files: config.strandline_table_format != TableFormat::None,
            former_name: Some(former_name).filter(|former| *former != name.as_str()),
        };
        self.wait(&[topic], TIMEOUT).await;
    }

    async fn wait(&self, topics: &[NamedTopic<'_>], timeout: Duration) {
        let clock = &self.host.clock;
        let is_in_outage = clock.monotonic_ms() < self.outage_until_ms.load(Relaxed);
        if topics.is_empty() || timeout.is_zero() || is_in_outage || !self.folders.may_move() {
            return;
        }
        let deadline = clock.after(timeout);
        let names = match clock.timeout_at(deadline, self.list_folders()).await {
            Ok(Ok(names)) => names,
            Ok(Err(error)) => {
                return tracing::debug!(%error, "cannot list the folders of the tables");
            }
            Err(_) => {
                let end_ms = clock.monotonic_ms() + OUTAGE_MS;
                return self.outage_until_ms.store(end_ms, Relaxed);
            }
        };
        let blocked = clock.timeout_at(deadline, self.block(topics, &names)).await;
        if !matches!(blocked, Ok(Ok(()))) {
            tracing::info!(
                topic = topics.first().map(|topic| topic.name.as_str()),
                "the table's folder has no blockers yet, so a query may still count the rows of an earlier topic"
            );
        }
    }

    async fn list_folders(&self) -> Result<HashSet<String>, TieringError> {
        let is_copy = self.folders.is_copy().await?;
        let names = self.folders.tier()?.table_folders(is_copy).await?;
        Ok(HashSet::from_iter(names))
    }

    /// `names` are the folders that exist.
    async fn block(
        &self,
        topics: &[NamedTopic<'_>],
        names: &HashSet<String>,
    ) -> Result<(), TieringError> {
        let tier = self.folders.tier()?;
        let is_copy = self.folders.is_copy().await?;
        let keys = |name: &str, topic_id| TableKeys {
            topic: name.to_owned(),
            topic_id,
            cluster_id: tier.cluster_id().to_owned(),
            is_copy,
        };
        let affected = topics
            .iter()
            .filter(|topic| topic.has_returning_files || names.contains(topic.name.as_str()));
        let clearings =
            affected.map(|topic| self.folders.clear(keys(topic.name.as_str(), topic.id)));
        for mut clearing in Vec::from_iter(clearings) {
            // An error means that the topic has lost its name again.
            let _ = clearing.wait_for(|stage| *stage >= Stage::Blocked).await;
        }
        for topic in topics {
            // The topic's leaders add these blockers. The next topic with that name cannot know of the restore.
            while let Some(former) = topic.former_name.filter(|former| names.contains(*former))
                && !tier.is_table_blocked(&keys(former, topic.id)).await?
            {
                self.host.clock.sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }
}
