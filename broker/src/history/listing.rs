//! Lists what can be undone, and the kept cuts.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_calls::history::{Cause, KeptCut, Undoable};
use strandline_calls::{Refusal, unavailable};
use strandline_cut::{ChainRange, Cut, CutLog, KeptCuts, Layout};
use strandline_metadata::{Image, Undo};
use strandline_tiering::{Leadership, ManifestView, RemotePartitionId};
use strandline_types::{Offset, TopicId, UndoKey};

use crate::broker::Broker;

/// How long a listing waits for the bucket.
const MAX_WAIT: Duration = Duration::from_secs(15);
const PARALLEL: usize = 16;

/// Returns the changes that can be undone, oldest first and without their offsets.
pub(crate) fn undoable(image: &Image) -> Vec<Undoable> {
    let entries = image.undo().windows().filter_map(|(key, window)| {
        let (topic_id, name, cause) = match key {
            UndoKey::Topic(id) => {
                let kept = image.undo().topic(id)?;
                (
                    id,
                    &kept.name,
                    kept.source
                        .map_or(Cause::Deletion, |_| Cause::LoweredRetentionOfCompacted),
                )
            }
            UndoKey::Retention(id) => (
                id,
                image.topics().by_id(id)?.name(),
                Cause::LoweredRetention,
            ),
        };
        let hold = image.undo().hold(topic_id);
        let hold = hold.filter(|_| cause == Cause::LoweredRetention);
        let settings = hold
            .into_iter()
            .flat_map(|hold| Undo::restored_settings(image, name, hold));
        let settings = BTreeMap::from_iter(settings.map(|(name, value)| (name.to_owned(), value)));
        Some(Undoable {
            key,
            topic: name.to_string(),
            topic_id,
            cause,
            since_ms: window.since_ms,
            until_ms: window.until_ms,
            is_purging: window.is_purging,
            offsets: None,
            unexported: None,
            starts_compaction: settings.contains_key("cleanup.policy"),
            is_compacted: false,
            groups: Vec::new(),
            restored_settings: settings,
        })
    });
    let mut entries: Vec<_> = entries.collect();
    entries.sort_by_key(|entry| entry.since_ms);
    entries
}

/// Adds the offsets to as many entries as the bucket allows in time.
pub(crate) async fn add_offsets(broker: &Broker, image: &Image, entries: &mut [Undoable]) {
    let add = async {
        let cut = newest_cut(broker).await?;
        for entry in entries.iter_mut().filter(|entry| !entry.is_purging) {
            entry.offsets = offsets(broker, image, &cut, entry).await.ok();
            let partitions = entry
                .offsets
                .as_ref()
                .filter(|_| entry.starts_compaction)
                .map_or(0, Vec::len);
            for index in (0..).take(partitions) {
                let view = chain(broker, entry, entry.topic_id, index).await?;
                if view.manifest().cleaned_end() > view.log_start_offset() {
                    entry.is_compacted = true;
                    break;
                }
            }
        }
        Ok::<_, Refusal>(())
    };
    let _ = broker.clock.timeout(MAX_WAIT, add).await;
}

/// Returns the newest cut, or an empty one.
pub(crate) async fn newest_cut(broker: &Broker) -> Result<Cut, Refusal> {
    let Some(cut_store) = broker.cuts.cut_store() else {
        return Ok(Cut::default());
    };
    match cut_store.numbers().await.map_err(unavailable)?.pop() {
        Some(number) => cut_store.read(number).await.map_err(unavailable),
        None => Ok(Cut::default()),
    }
}

/// Returns the offsets of each partition that can return. Fails if a chain is deleted.
pub(crate) async fn offsets(
    broker: &Broker,
    image: &Image,
    cut: &Cut,
    entry: &Undoable,
) -> Result<Vec<Range<Offset>>, Refusal> {
    let id = entry.topic_id;
    let kept = image
        .undo()
        .topic(id)
        .filter(|_| entry.cause != Cause::LoweredRetention);
    let live = image
        .topics()
        .by_id(id)
        .map_or(0, |topic| topic.partitions().len());
    let partitions = (0..).take(kept.map_or(live, |topic| topic.leader_epochs.len()));
    let ranges = stream::iter(partitions).map(|index| async move {
        let view = chain(broker, entry, id, index).await?;
        let none = CutLog::default();
        let Some(kept) = kept else {
            let hidden = image
                .undo()
                .hold(id)
                .and_then(|hold| hold.hidden.get(&index).copied());
            return Ok(view.log_start_offset()..hidden.unwrap_or(0).max(view.log_start_offset()));
        };
        let log = cut
            .log(id, index)
            .or_else(|| cut.log(kept.source?, index))
            .unwrap_or(&none);
        let layout = Layout::of(log, ChainRange::of(&view, log), |_| false);
        Ok(layout.log_start_offset..layout.end_offset)
    });
    ranges.buffered(PARALLEL).try_collect().await
}

async fn chain(
    broker: &Broker,
    entry: &Undoable,
    topic_id: TopicId,
    partition: i32,
) -> Result<ManifestView, Refusal> {
    let tier = broker
        .replicas
        .tier()
        .ok_or_else(|| unavailable("this broker has no cold tier"))?;
    let id = RemotePartitionId {
        topic_id,
        topic: entry.topic.clone(),
        partition,
    };
    let view = tier
        .open_partition(id, Leadership::default())
        .await
        .map_err(unavailable)?
        .view();
    if view.manifest().deleted {
        return Err(Refusal::Invalid(
            "the records are already purged".to_owned(),
        ));
    }
    Ok(view)
}

/// Returns the kept cuts, oldest first.
pub(crate) async fn kept_cuts(broker: &Broker) -> Result<Vec<KeptCut>, Refusal> {
    let Some(kept) = broker.cuts.cut_store().map(KeptCuts) else {
        return Ok(Vec::new());
    };
    let mut all = Vec::new();
    for number in kept.numbers().await.map_err(unavailable)? {
        let cut = match kept.read(number).await {
            Err(error) if error.is_loss() => None,
            read => Some(read.map_err(unavailable)?),
        };
        let bytes = cut
            .iter()
            .flat_map(Cut::all_objects)
            .map(|object| object.bytes)
            .sum();
        all.push(KeptCut {
            number,
            taken_ms: cut.map(|cut| cut.taken_ms),
            bytes,
        });
    }
    Ok(all)
}
