//! Keeps the tables of earlier topics out of the folder of a topic that has their name now.
//!
//! The broker that gives a topic its name starts that work in `guard.rs`.
//! The cut coordinator looks at each new topic too, and at all topics when it takes over and once per survey.
//! A leader also does before its partition's table gets a first file. Several brokers can safely clear one folder.
//! Each of them also blocks queries until the topic's own files are back.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::{Backoff, BackoffOptions, Shutdown};
use strandline_hosting::Host;
use strandline_metadata::{Image, Metadata, TABLE_MOVES_LEVEL};
use strandline_tiering::{FormerTopic, RemoteTier, TableKeys, TieringError};
use strandline_types::{METADATA_VERSION, TopicId, TopicName};
use tokio::sync::{OnceCell, Semaphore, watch};

const INTERVAL: Duration = Duration::from_secs(1);
const PARALLEL_FOLDERS: usize = 16;
/// The first attempts often meet another broker, or a leader that still moves its files.
const QUIET_ATTEMPTS: u32 = 8;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(200),
    max: Duration::from_secs(30),
    jitter: 0.5,
};

/// Queries fail for at most this long after the last files are back.
const RETURN_BACKOFF: BackoffOptions = BackoffOptions {
    max: Duration::from_secs(3),
    ..BACKOFF
};
const RETURN_WARNING_MS: i64 = 600_000;

/// A broker's work on the folders of tables.
#[derive(Debug)]
pub(super) struct Folders {
    host: Host,
    metadata: Metadata,
    shutdown: Shutdown,
    /// Whether the cluster has its own root for tables.
    is_copy: OnceCell<bool>,
    running: Mutex<HashMap<TableKeys, Clearing>>,
    /// The tables whose blockers this broker will remove once their files are back.
    returning: Mutex<HashSet<TableKeys>>,
    /// Blockers have their own turns, so that they wait for no other folder's move.
    blocking_turns: Semaphore,
    moving_turns: Semaphore,
}

/// How far the work on a folder has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Started,
    /// Queries fail, unless they would have the right rows.
    Blocked,
    /// The files of earlier topics have left.
    Clear,
}

/// The progress of a folder. Its sender ends before [`Stage::Clear`] if the topic has lost the name.
pub(super) type Clearing = watch::Receiver<Stage>;

/// The tables of earlier topics in a folder.
struct Blocked {
    former: BTreeSet<TableKeys>,
    /// Whether all of them have their blockers.
    is_whole: bool,
}

impl Folders {
    pub(super) fn new(host: &Host, metadata: &Metadata, shutdown: &Shutdown) -> Arc<Self> {
        Arc::new(Self {
            host: host.clone(),
            metadata: metadata.clone(),
            shutdown: shutdown.clone(),
            is_copy: OnceCell::new(),
            running: Mutex::default(),
            returning: Mutex::default(),
            blocking_turns: Semaphore::new(PARALLEL_FOLDERS),
            moving_turns: Semaphore::new(PARALLEL_FOLDERS),
        })
    }

    /// Returns `true` if the metadata's level allows moves.
    pub(super) fn may_move(&self) -> bool {
        self.metadata.image().features().level(METADATA_VERSION) >= TABLE_MOVES_LEVEL
    }

    /// Returns the result of [`Folders::is_copy`], if that has succeeded.
    pub(super) fn is_known_copy(&self) -> Option<bool> {
        self.is_copy.get().copied()
    }

    /// Returns `true` if the cluster has its own root for tables.
    pub(super) async fn is_copy(&self) -> Result<bool, TieringError> {
        let read = async || self.tier()?.has_separate_tables().await;
        self.is_copy.get_or_try_init(read).await.copied()
    }

    /// Starts to clear the folder of a topic, unless this broker already does.
    pub(super) fn clear(self: &Arc<Self>, keys: TableKeys) -> Clearing {
        let mut running = self.running.lock();
        if let Some(clearing) = running.get(&keys) {
            return clearing.clone();
        }
        let (stage, clearing) = watch::channel(Stage::Started);
        running.insert(keys.clone(), clearing.clone());
        drop(running);
        let folders = Arc::clone(self);
        let work = async move {
            let away = folders.clear_with_retries(&keys, &stage).await;
            folders.running.lock().remove(&keys);
            if away.is_some() {
                stage.send_replace(Stage::Clear);
            }
            drop(stage);
            let away = away.unwrap_or_default();
            if !away.is_empty() && folders.returning.lock().insert(keys.clone()) {
                folders.await_return(&keys, away).await;
                folders.returning.lock().remove(&keys);
            }
            // This broker may have added blockers after the name's next topic has cleared the folder.
            if !has_name(&folders.metadata.image(), &keys) {
                folders.clear_again(&keys);
            }
        };
        let tasks = &self.host.tasks;
        tasks.spawn_until("clear a table's folder", &self.shutdown, work);
        clearing
    }

    /// Starts to clear the folder of these keys for the topic that has its name now, if there is one.
    pub(super) fn clear_again(self: &Arc<Self>, keys: &TableKeys) {
        let image = self.metadata.image();
        if let Some(topic) = image
            .topics()
            .by_name(&keys.topic)
            .filter(|_| self.may_move())
        {
            self.clear(TableKeys {
                topic_id: topic.id(),
                ..keys.clone()
            });
        }
    }

    /// Makes sure that the blockers of a table are removed once its files are back.
    pub(super) fn check_blockers(self: &Arc<Self>, keys: TableKeys) {
        let is_awaited = self.returning.lock().contains(&keys);
        if !is_awaited {
            self.clear(keys);
        }
    }

    /// Clears the folders of new topics while this broker is the cut coordinator.
    pub(super) async fn follow_topics(self: Arc<Self>) {
        let host = &self.host;
        let node_id = host.node_id();
        let mut known = HashMap::<TopicId, TopicName>::new();
        let mut seen_offset = None;
        let mut all_seen_ms = host.clock.monotonic_ms();
        loop {
            host.clock.tick(INTERVAL).await;
            let image = self.metadata.image();
            let now_ms = host.clock.monotonic_ms();
            let is_in_charge =
                image.cluster().cut_coordinator() == Some(node_id) && self.may_move();
            // A late request can have added an object since.
            if !is_in_charge || now_ms - all_seen_ms >= host.config.survey_interval_ms() {
                known.clear();
                seen_offset = None;
                all_seen_ms = now_ms;
            }
            if !is_in_charge || seen_offset == Some(image.offset()) {
                continue;
            }
            match self.clear_new(&image, &mut known).await {
                Ok(()) => seen_offset = Some(image.offset()),
                Err(error) => tracing::debug!(%error, "cannot list the folders of the tables"),
            }
        }
    }

    async fn clear_new(
        self: &Arc<Self>,
        image: &Image,
        known: &mut HashMap<TopicId, TopicName>,
    ) -> Result<(), TieringError> {
        let topics = image.topics();
        known.retain(|id, name| topics.by_id(*id).is_some_and(|topic| topic.name() == name));
        if known.len() == topics.len() {
            return Ok(());
        }
        let tier = self.tier()?;
        let is_copy = self.is_copy().await?;
        let folders = HashSet::<String>::from_iter(tier.table_folders(is_copy).await?);
        for topic in topics.iter() {
            let name = topic.name();
            if known.insert(topic.id(), name.clone()).is_none() && folders.contains(name.as_str()) {
                self.clear(TableKeys {
                    topic: name.to_string(),
                    topic_id: topic.id(),
                    cluster_id: tier.cluster_id().to_owned(),
                    is_copy,
                });
            }
        }
        Ok(())
    }

    /// Returns the partitions whose files have yet to return, or `None` if the topic has lost its name first.
    async fn clear_with_retries(
        &self,
        own: &TableKeys,
        stage: &watch::Sender<Stage>,
    ) -> Option<Vec<i32>> {
        let mut backoff = Backoff::new(BACKOFF);
        while has_name(&self.metadata.image(), own) {
            let turn = self.blocking_turns.acquire().await;
            let (blocked, away) = futures::join!(self.block_once(own), self.guard_return(own));
            drop(turn);
            let remaining = match blocked {
                Ok(Blocked { former, is_whole }) => {
                    if is_whole && away.is_ok() {
                        stage.send_replace(Stage::Blocked);
                    }
                    self.clear_once(own, former).await
                }
                Err(error) => Err(error),
            };
            let error = match (remaining, away) {
                (Ok(None), Ok(away)) => return Some(away),
                (Ok(Some(former)), _) => waiting_reason(&self.metadata.image(), former),
                (Err(error), _) | (_, Err(error)) => error.to_string(),
            };
            let attempts = backoff.attempts();
            if attempts >= QUIET_ATTEMPTS && attempts.is_power_of_two() {
                tracing::warn!(
                    topic = own.topic,
                    error,
                    "the table's folder may still have the rows of an earlier topic, so a new table waits, will try again"
                );
            }
            self.host.clock.sleep(backoff.next_delay()).await;
        }
        None
    }

    /// Waits for the files of these partitions, and removes the blockers. Ends early if the topic loses its name.
    async fn await_return(&self, own: &TableKeys, mut away: Vec<i32>) {
        let clock = &self.host.clock;
        let mut backoff = Backoff::new(RETURN_BACKOFF);
        let mut warned_ms = clock.monotonic_ms();
        while has_name(&self.metadata.image(), own) {
            let error = match self.follow_return(own, &mut away).await {
                Ok(None) => {
                    tracing::info!(
                        topic = own.topic,
                        "all files of the table are back, so queries succeed again"
                    );
                    return;
                }
                Ok(Some(partition)) => format!("it waits for the leader of partition {partition}"),
                Err(error) => error.to_string(),
            };
            if clock.monotonic_ms() - warned_ms >= RETURN_WARNING_MS {
                warned_ms = clock.monotonic_ms();
                tracing::warn!(
                    topic = own.topic,
                    error,
                    "the table's files are still returning, so queries of them fail"
                );
            }
            clock.sleep(backoff.next_delay()).await;
        }
    }

    /// Returns a partition whose files are still away. Until the end, each call reads few chains.
    async fn follow_return(
        &self,
        own: &TableKeys,
        away: &mut Vec<i32>,
    ) -> Result<Option<i32>, TieringError> {
        while let Some(&partition) = away.last() {
            if !self.tier()?.days_away(own, partition).await?.is_empty() {
                return Ok(Some(partition));
            }
            away.pop();
        }
        *away = self.guard_return(own).await?;
        Ok(away.last().copied())
    }

    async fn guard_return(&self, own: &TableKeys) -> Result<Vec<i32>, TieringError> {
        let image = self.metadata.image();
        let Some(topic) = image.topics().by_id(own.topic_id) else {
            return Ok(Vec::new());
        };
        let restored = image.rewind_history().restored(own.topic_id);
        let stamp = restored.map_or(0, |restored| restored.stamp);
        let has_its_name = || async {
            self.host.controller.has_newest_metadata().await
                && has_name(&self.metadata.image(), own)
        };
        self.tier()?
            .guard_return(own, topic.partitions().len(), stamp, has_its_name)
            .await
    }

    async fn block_once(&self, own: &TableKeys) -> Result<Blocked, TieringError> {
        let tier = self.tier()?;
        let former = BTreeSet::from_iter(tier.former_tables(own).await?);
        let mut is_whole = true;
        for keys in &former {
            let ask = || self.former_topic(keys);
            is_whole &= tier.block_former_table(keys, ask).await?;
        }
        Ok(Blocked { former, is_whole })
    }

    /// Returns a former topic whose files are still in the folder.
    async fn clear_once(
        &self,
        own: &TableKeys,
        mut former: BTreeSet<TableKeys>,
    ) -> Result<Option<TopicId>, TieringError> {
        let tier = self.tier()?;
        let _turn = self.moving_turns.acquire().await;
        let mut remaining = None;
        // Its leader may be about to publish a first file.
        former.extend(last_deleted(&self.metadata.image(), own));
        for keys in former {
            let now_ms = self.host.clock.now_ms();
            let ask = || self.former_topic(&keys);
            if !tier.clear_former_table(&keys, ask, now_ms).await? {
                remaining = Some(keys.topic_id);
            }
        }
        // A partition without files must not give the ids of the moved columns another meaning.
        own.restore_descriptions(tier.bucket()).await?;
        Ok(remaining)
    }

    async fn former_topic(&self, keys: &TableKeys) -> Option<FormerTopic> {
        // After a rebuild, the old cluster's metadata says nothing about the bucket.
        if !self.host.owns_bucket().await || !self.host.controller.has_newest_metadata().await {
            return None;
        }
        let image = self.metadata.image();
        if image.topics().by_id(keys.topic_id).is_some() {
            return (!has_name(&image, keys)).then_some(FormerTopic::Renamed);
        }
        Some(match image.undo().topic(keys.topic_id) {
            Some(kept) if kept.window.is_purging => FormerTopic::Purged,
            Some(kept) => FormerTopic::Deleted(kept.leader_epochs.clone()),
            None if image.topics().was_removed(keys.topic_id) => FormerTopic::Purged,
            // The metadata may come from an old backup.
            None => FormerTopic::Deleted(Vec::new()),
        })
    }

    pub(super) fn tier(&self) -> Result<&RemoteTier, TieringError> {
        let tier = self.host.replicas.tier().filter(|tier| !tier.is_locked());
        tier.map(AsRef::as_ref).ok_or(TieringError::Locked)
    }
}

fn waiting_reason(image: &Image, former: TopicId) -> String {
    match image.topics().by_id(former) {
        Some(topic) => format!(
            "the earlier topic was restored as '{}', and its leaders have yet to move its files",
            topic.name()
        ),
        None => "the controller has not confirmed that the earlier topic is deleted".to_owned(),
    }
}

/// Returns the keys of the topic that had the name before `own`, if it is in its undo window.
fn last_deleted(image: &Image, own: &TableKeys) -> Option<TableKeys> {
    // The last one may be `own` itself by now, whose files must stay.
    if !has_name(image, own) {
        return None;
    }
    let kept = image.undo().topics();
    let last = kept
        .filter(|kept| kept.name.as_str() == own.topic && kept.source.is_none())
        .max_by_key(|kept| kept.window.since_ms)?;
    Some(TableKeys {
        topic_id: last.topic_id,
        ..own.clone()
    })
}

fn has_name(image: &Image, keys: &TableKeys) -> bool {
    let topic = image.topics().by_name(&keys.topic);
    topic.is_some_and(|topic| topic.id() == keys.topic_id)
}
