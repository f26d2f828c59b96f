//! Ends undo windows, and deletes their records from the bucket.
//!
//! The cut coordinator does this for the cluster. **Crash safety**: an entry is marked
//! as purging before the first deletion, and leaves the metadata after the last one.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_env::files;
use strandline_hosting::tier_state::lowered_retention;
use strandline_hosting::{Host, ReplicaManager};
use strandline_metadata::{Image, Metadata, Undo, UndoWindow};
use strandline_partition::Now;
use strandline_telemetry::data_log::{self, Event};
use strandline_tiering::{Leadership, RemotePartitionId, RemoteTier, TieringError};
use strandline_types::{TopicId, UndoKey};

use crate::undeleted::Undeleted;

const INTERVAL: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(30);
const PARALLEL: usize = 16;
/// The cluster keeps at most this many deleted topics. See [`excess`].
const MAX_KEPT_TOPICS: usize = 10_000;
/// A disk above its watermark counts as full if it has less free space than this.
const LOW_SPACE_BYTES: u64 = 1 << 30;

/// When this process first saw a window.
#[derive(Debug, Clone, Copy)]
struct Seen {
    since_ms: i64,
    monotonic_ms: i64,
    /// Whether the window began while this process was running.
    is_from_start: bool,
}

/// Returns `true` if the window is over. The controller's clock may have been wrong, so its times
/// count only for a window that began before this process.
fn is_over(window: UndoWindow, seen: Seen, monotonic_ms: i64, confirmed_ms: Option<i64>) -> bool {
    monotonic_ms - seen.monotonic_ms >= window.until_ms.saturating_sub(window.since_ms)
        || !seen.is_from_start && confirmed_ms >= Some(window.until_ms)
}

fn is_in_charge(host: &Host, image: &Image) -> bool {
    image.cluster().cut_coordinator() == Some(host.node_id())
}

fn topic_of(image: &Image, key: UndoKey) -> (TopicId, String) {
    let (UndoKey::Topic(id) | UndoKey::Retention(id)) = key;
    let name = image.topics().by_id(id).map(|topic| topic.name());
    let name = name.or_else(|| image.undo().topic(id).map(|kept| &kept.name));
    (id, name.map_or_else(|| id.to_string(), ToString::to_string))
}

fn since_ms(image: &Image, key: UndoKey) -> Option<i64> {
    match key {
        UndoKey::Topic(id) => image.undo().topic(id).map(|kept| kept.window.since_ms),
        UndoKey::Retention(id) => image
            .undo()
            .hold(id)
            .map(|hold| hold.record.window.since_ms),
    }
}

/// Makes the changes final whose window is over.
pub(super) async fn end_windows(host: &Host, metadata: &Metadata, tier: &RemoteTier) {
    let mut returned = Undeleted::default();
    let mut known = HashMap::<UndoKey, Seen>::new();
    let mut is_from_start = false;
    loop {
        let image = metadata.image();
        let now = host.now();
        let open: Vec<_> = image
            .undo()
            .windows()
            .filter(|entry| !entry.1.is_purging && !returned.contains(&image, entry.0))
            .collect();
        let seen = |(key, window): &(UndoKey, UndoWindow)| {
            let since_ms = window.since_ms;
            let Now { monotonic_ms, .. } = now;
            let earlier = known
                .get(key)
                .filter(|earlier| earlier.since_ms == since_ms)
                .copied();
            (
                *key,
                earlier.unwrap_or(Seen {
                    since_ms,
                    monotonic_ms,
                    is_from_start,
                }),
            )
        };
        known = open.iter().map(seen).collect();
        is_from_start = true;
        let confirmed_ms = host.confirmed_ms(now);
        let is_due = |(key, window): &&(UndoKey, UndoWindow)| {
            known
                .get(key)
                .is_some_and(|seen| is_over(*window, *seen, now.monotonic_ms, confirmed_ms))
        };
        let mut due = Vec::new();
        // Until the tier is unlocked, the metadata may be a backup whose changes were undone.
        if is_in_charge(host, &image) && !tier.is_locked() {
            due.extend(open.iter().filter(is_due).map(|entry| entry.0));
        }
        if due.is_empty() && !open.is_empty() {
            due = early(host, &image, open).await;
        }
        let mut due = returned.filter(tier, &image, due).await;
        // A new window may have begun during those requests.
        due.retain(|key| since_ms(&metadata.image(), *key) == since_ms(&image, *key));
        if !due.is_empty()
            && let Err(error) = metadata.undo(Undo::Purge(due)).await
        {
            tracing::debug!(%error, "cannot end an undo window");
        }
        host.clock.tick(INTERVAL).await;
    }
}

/// Returns the windows that must end early, and logs why.
async fn early(host: &Host, image: &Image, mut open: Vec<(UndoKey, UndoWindow)>) -> Vec<UndoKey> {
    let why = if is_store_full(host).await {
        "the bucket is a directory on a full disk"
    } else {
        open.retain(|entry| matches!(entry.0, UndoKey::Topic(_)) && is_in_charge(host, image));
        open.sort_by_key(|entry| entry.1.since_ms);
        let deleter = |entry: &(UndoKey, UndoWindow)| {
            let (UndoKey::Topic(id) | UndoKey::Retention(id)) = entry.0;
            image.undo().topic(id).map_or("", |kept| &kept.deleted_by)
        };
        open = excess(open, MAX_KEPT_TOPICS, deleter);
        "the cluster keeps at most 10,000 deleted topics"
    };
    if !open.is_empty() {
        let first: Vec<_> = open
            .iter()
            .take(10)
            .map(|entry| topic_of(image, entry.0).1)
            .collect();
        tracing::warn!(
            topics = open.len(),
            ?first,
            why,
            "purging records before the end of their undo window"
        );
    }
    open.into_iter().map(|entry| entry.0).collect()
}

/// Returns the entries beyond `limit`: each time the first of the principal that has the most. A
/// principal that deletes many topics therefore ends only its own windows.
fn excess<'a, T>(oldest_first: Vec<T>, limit: usize, principal: impl Fn(&T) -> &'a str) -> Vec<T> {
    let count = oldest_first.len().saturating_sub(limit);
    let mut later = HashMap::<_, usize>::new();
    let mut ranked = Vec::new();
    for entry in oldest_first.into_iter().rev().filter(|_| count > 0) {
        let rank = later.entry(principal(&entry)).or_default();
        *rank += 1;
        ranked.push((*rank, entry));
    }
    // Among equal ranks, the oldest entry ends first.
    ranked.sort_by_key(|ranked| ranked.0);
    ranked
        .into_iter()
        .rev()
        .take(count)
        .map(|ranked| ranked.1)
        .collect()
}

async fn is_store_full(host: &Host) -> bool {
    let Some(folder) = host.store_folder().map(ToOwned::to_owned) else {
        return false;
    };
    let Ok(Ok(disk)) = host.io.run(move || files::disk_space(&folder)).await else {
        return false;
    };
    // Producers are refused before the last percent is used.
    let percent = host.config.get().strandline.disk_watermark_percent.min(98);
    disk.available < LOW_SPACE_BYTES && disk.used * 100 >= (disk.used + disk.available) * percent
}

/// Deletes the records of the changes that are final.
pub(super) async fn delete_records(host: &Host, metadata: &Metadata, tier: &RemoteTier) {
    let mut pause = INTERVAL;
    let mut earlier = HashSet::new();
    loop {
        host.clock.tick(pause).await;
        let image = metadata.image();
        let keys = image
            .undo()
            .windows()
            .filter(|entry| entry.1.is_purging)
            .map(|entry| entry.0);
        let keys: Vec<_> = keys
            .filter(|_| is_in_charge(host, &image) && !tier.is_locked())
            .collect();
        let mut done = Vec::new();
        let count = keys.len();
        let waited = std::mem::replace(&mut earlier, keys.iter().copied().collect());
        for key in keys {
            if has_hidden_nothing(&image, key) {
                // H-16: the leaders get one round to see this purge.
                done.extend(waited.contains(&key).then_some(key));
                continue;
            }
            let (topic_id, topic) = topic_of(&image, key);
            match delete(host, &image, tier, key).await {
                Ok(true) => done.push(key),
                Ok(false) => continue,
                Err(error) => {
                    tracing::warn!(topic, %error, "a deleted partition is still in the bucket, will retry the deletion");
                    continue;
                }
            }
            if data_log::admit(Event::TopicDeleted, &topic, "the undo window") {
                tracing::info!(topic, %topic_id, "purged the records that the undo window has kept");
            }
        }
        pause = if done.is_empty() && count > 0 {
            (pause + INTERVAL).min(MAX_PAUSE)
        } else {
            INTERVAL
        };
        if !done.is_empty()
            && let Err(error) = metadata.undo(Undo::Purged(done)).await
        {
            tracing::debug!(%error, "cannot record a purge");
        }
    }
}

/// Ends the grace of a local compacted topic's records, if the copy from before its lowered retention is being purged (H-16).
pub fn follow_purged_copies(replicas: &ReplicaManager, image: &Image) {
    let purged = image.undo().topics().filter(|kept| kept.window.is_purging);
    for (kept, source) in purged.filter_map(|kept| Some((kept, kept.source?))) {
        for index in (0..).take(kept.leader_epochs.len()) {
            let led = replicas.by_id(source, index).ok();
            if let Some(partition) =
                led.or_else(|| replicas.follower(kept.name.as_str(), source, index))
            {
                lowered_retention::end_grace(&partition, kept.window.since_ms);
            }
        }
    }
}

fn has_hidden_nothing(image: &Image, key: UndoKey) -> bool {
    let UndoKey::Retention(id) = key else {
        return false;
    };
    let hold = image.undo().hold(id);
    image.topics().by_id(id).is_some() && hold.is_some_and(|hold| hold.hidden.is_empty())
}

/// Returns `true` once the chains no longer have the records.
async fn delete(
    host: &Host,
    image: &Image,
    tier: &RemoteTier,
    key: UndoKey,
) -> Result<bool, TieringError> {
    let (topic_id, topic) = topic_of(image, key);
    let id = |partition| RemotePartitionId {
        topic_id,
        topic: topic.clone(),
        partition,
    };
    if let UndoKey::Topic(_) = key {
        // The copy of a compacted topic has no chains.
        let kept = image
            .undo()
            .topic(topic_id)
            .filter(|kept| kept.source.is_none());
        let partitions = (0..).take(kept.map_or(0, |kept| kept.leader_epochs.len()));
        let ids: Vec<_> = partitions.map(id).collect();
        let deleted = stream::iter(ids).map(|id| tier.delete_unled(id, host.clock.now_ms()));
        deleted
            .buffer_unordered(PARALLEL)
            .try_collect::<()>()
            .await?;
        return Ok(true);
    }
    if image.topics().by_id(topic_id).is_none() {
        // The hold of a kept topic ends with that topic, or after its return.
        return Ok(image.undo().topic(topic_id).is_none());
    }
    // The leaders expire these records.
    for (partition, offset) in image
        .undo()
        .hold(topic_id)
        .iter()
        .flat_map(|hold| &hold.hidden)
    {
        let view = tier
            .open_partition(id(*partition), Leadership::default())
            .await?
            .view();
        if view.end_offset().is_some() && view.log_start_offset() < *offset {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_principal_that_deletes_many_topics_ends_only_its_own_windows() {
        let entries = vec![
            ("owner", 1),
            ("busy", 2),
            ("other", 3),
            ("busy", 4),
            ("busy", 5),
            ("busy", 6),
        ];
        assert_eq!(
            excess(entries.clone(), 4, |entry| entry.0),
            [("busy", 2), ("busy", 4)]
        );
        assert_eq!(excess(entries, 6, |entry| entry.0), []);
    }

    #[test]
    fn a_wrong_clock_on_the_controller_does_not_change_a_window_that_was_seen_to_begin() {
        let window = UndoWindow {
            since_ms: 0,
            until_ms: 100,
            is_purging: false,
        };
        let seen = |is_from_start| Seen {
            since_ms: 0,
            monotonic_ms: 0,
            is_from_start,
        };
        assert!(!is_over(window, seen(true), 99, Some(i64::MAX)));
        assert!(is_over(window, seen(true), 100, Some(-5)));
        assert!(is_over(window, seen(false), 1, Some(100)));
        assert!(
            !is_over(window, seen(false), 1, Some(99)) && !is_over(window, seen(false), 1, None)
        );
    }
}
