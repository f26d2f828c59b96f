//! Derives a cut from its predecessor and the leaders' updates. This module does no I/O. Rules: H-4.

use std::collections::{BTreeMap, HashMap, HashSet};

use strandline_cut::invariants::{self, Violation};
use strandline_cut::{Content, Cut, CutLog, CutTopic, ObjectId, Update};
use strandline_metadata::{Image, KeptTopicRecord, PartitionImage, is_copy_of};
use strandline_types::{LeaderEpoch, TopicId};

use crate::messages::Reply;

/// The topics and objects of the next cut.
#[derive(Debug)]
pub(super) struct NextCut {
    pub(super) cut: Cut,
    /// The partitions and topics of which the predecessor has more, for none of the reasons of H-1.
    pub(super) set_back: Vec<String>,
    /// The partitions whose updates break an invariant. They keep their state.
    pub(super) refused: Vec<(String, Violation)>,
    /// Whether it drops records that must leave the bucket soon.
    pub(super) erases: bool,
}

/// Applies the updates. A partition without one keeps its state, which was current at `confirmed_ms`.
pub(super) fn combine(image: &Image, old: &Cut, confirmed_ms: i64, replies: Vec<Reply>) -> NextCut {
    let mut objects = old.objects.clone();
    let mut updates = HashMap::new();
    for reply in replies {
        objects.extend(reply.objects.iter().map(|object| (object.id, *object)));
        let all = reply.updates.into_iter();
        updates.extend(all.map(|(id, index, update)| ((id, index), update)));
    }
    let mut tail = |key, log: &CutLog| {
        let is_valid = |update: &Update| {
            invariants::check_received(log, update, &objects, old.number + 1).is_ok()
        };
        updates.remove(&key).filter(is_valid)
    };
    let mut topics = kept_topics(image, old, confirmed_ms, &mut tail);
    let none = CutLog::default();
    let mut set_back = Vec::new();
    let mut refused = Vec::new();
    let mut erased = HashSet::new();
    for topic in image.topics().iter() {
        let next = |(index, state): (i32, &PartitionImage)| {
            let log = old.log(topic.id(), index).unwrap_or(&none);
            let update = updates.remove(&(topic.id(), index)).filter(|update| {
                let checked = invariants::check_received(log, update, &objects, old.number + 1);
                let name = || format!("{}-{index}", topic.name());
                checked.map_err(|why| refused.push((name(), why))).is_ok()
            });
            let Some(mut update) = update else {
                let stale_since_ms = log.stale_since_ms.or(Some(confirmed_ms));
                return CutLog {
                    stale_since_ms,
                    ..log.clone()
                };
            };
            if log.is_better_than(&update) {
                set_back.push(format!("{}-{index}", topic.name()));
            }
            update.log.leader_epoch = Some(state.leader_epoch);
            apply(log, update, &mut erased)
        };
        let partitions = (0..).zip(topic.partitions()).map(next).collect();
        let name = topic.name().clone();
        topics.insert(topic.id(), CutTopic { name, partitions });
    }
    for (id, topic) in &old.topics {
        let count = topics.get(id).map(|saved| saved.partitions.len());
        let mut dropped = topic.partitions.iter().skip(count.unwrap_or(0));
        if count.is_none() && was_removed(image, *id) {
            erased.extend(dropped.flat_map(objects_of));
        } else if dropped
            .any(|log| log.content != Content::Nothing && log.end_offset > log.log_start_offset)
        {
            set_back.push(topic.name.to_string());
        }
    }
    let mut cut = Cut {
        objects,
        topics,
        ..Cut::default()
    };
    cut.drop_unused_objects();
    cut.mark_for_erasure(&erased);
    NextCut {
        cut,
        set_back,
        refused,
        erases: !erased.is_empty() || old.awaits_erasure(),
    }
}

/// Returns the new state, and adds the objects of the pieces that must leave the bucket soon to `erased`.
fn apply(log: &CutLog, update: Update, erased: &mut HashSet<ObjectId>) -> CutLog {
    if !update.must_erase {
        return log.updated(update);
    }
    let saved = [&log.pieces[..], &update.log.pieces].concat();
    let next = log.updated(update);
    let kept: HashSet<_> = next
        .pieces
        .iter()
        .map(|piece| (piece.object, piece.position))
        .collect();
    let dropped = saved
        .iter()
        .filter(|piece| !kept.contains(&(piece.object, piece.position)));
    erased.extend(dropped.map(|piece| piece.object));
    next
}

fn objects_of(log: &CutLog) -> impl Iterator<Item = ObjectId> {
    log.pieces.iter().map(|piece| piece.object)
}

/// Returns the topics in their undo window: the predecessor's state, and the last records that `tail` returns.
fn kept_topics(
    image: &Image,
    old: &Cut,
    confirmed_ms: i64,
    tail: &mut impl FnMut((TopicId, i32), &CutLog) -> Option<Update>,
) -> BTreeMap<TopicId, CutTopic> {
    let kept = image
        .undo()
        .topics()
        .filter(|topic| !topic.window.is_purging);
    let kept = kept.filter_map(|kept| {
        let source = || old.topics.get(&kept.source?);
        let found = old.topics.get(&kept.topic_id).or_else(source).cloned();
        let new = || CutTopic {
            name: kept.name.clone(),
            partitions: Vec::new(),
        };
        let mut topic = found.or_else(|| (!kept.holders.is_empty()).then(new))?;
        let count = topic.partitions.len().max(kept.holders.len());
        topic.partitions.resize_with(count, CutLog::default);
        let mut epochs = kept
            .leader_epochs
            .iter()
            .filter(|_| !kept.holders.is_empty());
        for (index, log) in (0..).zip(&mut topic.partitions) {
            let point_ms = log.stale_since_ms.take().unwrap_or(confirmed_ms);
            if let Some(epoch) = epochs.next() {
                log.complete_ms.get_or_insert(point_ms);
                let update = tail((kept.topic_id, index), log);
                finish(image, kept, index, *epoch, log, update);
            }
        }
        Some((kept.topic_id, topic))
    });
    kept.collect()
}

/// Makes a deleted partition final if no holder can add to it. Its `complete_ms` then says whether it is whole.
fn finish(
    image: &Image,
    kept: &KeptTopicRecord,
    index: i32,
    epoch: LeaderEpoch,
    log: &mut CutLog,
    update: Option<Update>,
) {
    let id = kept.topic_id;
    let rewind_history = image.rewind_history();
    let is_whole = if rewind_history
        .unserved_since(id, index)
        .is_some_and(|since_epoch| log.is_final_in(since_epoch))
    {
        // It was deleted again before its undelete had finished.
        log.complete_ms
            >= rewind_history
                .restored(id)
                .map(|restored| restored.deleted_ms)
    } else if let Some(update) = update {
        // A holder that has lost records must not replace those of the cut.
        let is_longer = !update.goes_back && update.log.end_offset >= log.end_offset;
        let is_whole = is_longer && update.log.is_final;
        let complete_ms = log.complete_ms;
        if is_longer {
            *log = CutLog {
                complete_ms,
                ..log.updated(update)
            };
        }
        is_whole
    } else {
        return;
    };
    let deleted_ms = kept.window.since_ms;
    log.leader_epoch = Some(epoch);
    log.is_final = true;
    log.complete_ms = if is_whole {
        Some(deleted_ms)
    } else {
        log.complete_ms.min(Some(deleted_ms - 1))
    };
}

/// Returns `true` if the metadata explains why a topic of `old` is gone.
fn was_removed(image: &Image, id: TopicId) -> bool {
    let is_known = image.topics().was_removed(id) || image.undo().topic(id).is_some();
    // The kept copy of a compacted topic has an id that no topic ever had.
    let live = image.topics().iter().map(|topic| topic.id());
    let deleted = image.undo().topics().map(|topic| topic.topic_id);
    let mut sources = live.chain(deleted).chain(image.topics().removed());
    is_known || sources.any(|source| is_copy_of(id, source))
}

/// Returns the topics that have records which the bucket lacks, each with the reason.
pub(super) fn unexported(cut: &Cut, image: &Image) -> Vec<(String, String)> {
    let why = |log: &CutLog| {
        let is_short = log.is_short();
        match log.content {
            _ if log.stale_since_ms.is_some() => Some(
                "a partition is offline (see 'strandline restore --dry-run'), or its part of the cut has failed",
            ),
            _ if log.has_hole() => {
                Some("the bucket lacks records that have left the disks (see 'strandline verify')")
            }
            Content::Nothing if is_short => Some("it is neither tiered nor compacted"),
            Content::OnlyTiered if is_short => Some(
                "remote.log.copy.disable or strandline.recovery.untiered.enable keeps its newest records on the disks",
            ),
            _ => None,
        }
    };
    let topics = image.topics().iter().filter_map(|topic| {
        let reason = cut
            .topics
            .get(&topic.id())?
            .partitions
            .iter()
            .find_map(why)?;
        Some((topic.name().to_string(), reason.to_owned()))
    });
    topics.collect()
}
