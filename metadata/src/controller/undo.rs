//! Controller logic for the undo window: keeps, restores and purges records.

mod growth;
mod keep;
mod rollback;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_types::{TopicId, UndoKey, size_or_zero};

use crate::controller::cluster::draft;
use crate::controller::topics::{auto_replicas, new_name};
use crate::controller::{ConfigValidator, Decision};
use crate::error::RequestError;
use crate::image::retention::{self, POLICY};
use crate::image::{Image, RetentionHold};
use crate::record::{
    ConfigRecord, ConfigResource, HideRecordsRecord, KeptTopicRecord, PartitionRecord, Record,
    RemoveTopicRecord, RestoredTopicRecord, TopicRecord,
};
use crate::redundancy::record_of_lack;

pub use growth::Growth;
pub use keep::is_copy_of;
pub(crate) use keep::keep;
pub use rollback::{CutMetadata, SaferSettings};

/// A table in an Iceberg catalogue has the name of its first topic, which another topic may have now.
/// A chosen name needs a permission, which the client that restores the topic may lack.
const ICEBERG: [&str; 2] = [
    "strandline.table.iceberg.enable",
    "strandline.table.iceberg.name",
];

/// A request about what can be undone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Undo {
    /// Hides records that the lowered retention has removed. Offsets never decrease.
    Hide(Vec<HideRecordsRecord>),
    /// Creates a deleted topic again, with its id.
    RestoreTopic {
        /// The kept topic.
        topic_id: TopicId,
        /// Its name from now on.
        name: String,
    },
    /// Like `RestoreTopic`, but first deletes the topic that has the name. That topic enters the undo window.
    ReplaceTopic {
        /// The kept topic.
        topic_id: TopicId,
        /// The topic whose name it takes.
        replaced: TopicId,
        /// The principal that deletes that topic.
        principal: String,
    },
    /// Shows a topic's hidden records again, and gives it the earlier retention and cleanup policy.
    RestoreRetention(TopicId),
    /// Makes the changes final. The brokers then delete the records.
    Purge(Vec<UndoKey>),
    /// Removes entries whose records are deleted.
    Purged(Vec<UndoKey>),
    /// Changes the settings with which a deleted topic returns.
    CorrectDeleted(SaferSettings),
    /// Adds the partitions that only the bucket knows.
    RestorePartitions(Growth),
    /// Treats every retention as just lowered, because lost metadata may have had a longer one.
    HoldRetentions,
}

impl Undo {
    /// Returns the metadata as it would be after this request.
    pub fn preview(
        &self,
        image: &Image,
        validator: &dyn ConfigValidator,
    ) -> Result<Image, RequestError> {
        let (records, ()) = decide(image, self, validator)?;
        draft(image, &records)
    }
}

impl Undo {
    /// Returns the names and values that [`Undo::RestoreRetention`] sets on the topic `name`.
    pub fn restored_settings(
        image: &Image,
        name: &str,
        hold: &RetentionHold,
    ) -> Vec<(&'static str, String)> {
        let default = image.default_retention().unwrap_or_default();
        let mut own = image.configs().topic(name).cloned();
        let ends_compaction =
            hold.record.delays_compaction && retention::has_policy(own.as_ref(), "compact");
        if let Some(own) = own.as_mut().filter(|_| ends_compaction) {
            Arc::make_mut(own).insert(POLICY.to_owned(), "delete".to_owned());
        }
        let policy = ends_compaction.then(|| (POLICY, "delete".to_owned()));
        let current = retention::of_topic(own.as_ref(), default);
        let wanted = current.longest(hold.record.previous);
        let limits = [
            ("retention.ms", current.ms, wanted.ms),
            ("retention.bytes", current.bytes, wanted.bytes),
        ];
        let changed = limits.into_iter().filter(|(_, now, wanted)| now != wanted);
        let settings = changed.map(|(setting, _, value)| (setting, value.to_string()));
        settings.chain(policy).collect()
    }
}

pub(crate) fn decide(
    image: &Image,
    request: &Undo,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let undo = image.undo();
    let records = match request {
        Undo::Hide(all) => {
            let is_news = |hide: &&HideRecordsRecord| {
                let hold = undo.hold(hide.topic_id);
                let hold = hold.filter(|hold| !hold.record.window.is_purging);
                hold.is_some_and(|hold| {
                    hide.offset > *hold.hidden.get(&hide.partition).unwrap_or(&0)
                })
            };
            let news = all.iter().filter(is_news);
            news.map(|hide| Record::HideRecords(*hide)).collect()
        }
        Undo::RestoreTopic { topic_id, name } => {
            let kept = undo.topic(*topic_id).filter(|kept| !kept.window.is_purging);
            restore_topic(image, kept.ok_or_else(too_late)?, name, validator)?
        }
        Undo::ReplaceTopic {
            topic_id, replaced, ..
        } => {
            let kept = undo.topic(*topic_id).filter(|kept| !kept.window.is_purging);
            replace_topic(image, kept.ok_or_else(too_late)?, *replaced, validator)?
        }
        Undo::RestoreRetention(id) => {
            let hold = undo.hold(*id).filter(|hold| !hold.record.window.is_purging);
            restore_retention(image, hold.ok_or_else(too_late)?)?
        }
        Undo::CorrectDeleted(change) => change.records(image),
        Undo::RestorePartitions(growth) => growth.records(image),
        Undo::HoldRetentions => validator
            .undo_window()
            .map(|window| rollback::hold_all(image, window))
            .unwrap_or_default(),
        Undo::Purge(keys) => keys
            .iter()
            .filter_map(|key| purge(image, *key, validator))
            .collect(),
        Undo::Purged(keys) => keys.iter().flat_map(|key| purged(image, *key)).collect(),
    };
    Ok((records, ()))
}

fn too_late() -> RequestError {
    RequestError::InvalidRequest("the records are already restored or purged".to_owned())
}

fn replace_topic(
    image: &Image,
    kept: &KeptTopicRecord,
    topic_id: TopicId,
    validator: &dyn ConfigValidator,
) -> Result<Vec<Record>, RequestError> {
    let replaced = image.topics().by_id(topic_id);
    let name = replaced
        .ok_or(RequestError::UnknownTopicId(topic_id))?
        .name();
    if validator.undo_window().is_none() || name.is_internal() {
        return Err(RequestError::PolicyViolation(format!(
            "replacing '{name}' would delete its records for good, because it gets no undo window: set strandline.undo.window.ms, or restore under another name"
        )));
    }
    let mut records = vec![Record::RemoveTopic(RemoveTopicRecord { topic_id })];
    records.extend(restore_topic(
        &draft(image, &records)?,
        kept,
        name,
        validator,
    )?);
    Ok(records)
}

fn restore_topic(
    image: &Image,
    kept: &KeptTopicRecord,
    name: &str,
    validator: &dyn ConfigValidator,
) -> Result<Vec<Record>, RequestError> {
    let name = new_name(image, name)?;
    let topic_id = kept.topic_id;
    let usable = image
        .cluster()
        .brokers()
        .filter(|broker| !image.is_cordoned(broker.id));
    let intended = size_or_zero(kept.replication_factor);
    let factor = intended.min(usable.count()).max(1);
    let assignment = auto_replicas(image, &name, kept.leader_epochs.len(), factor)?;
    let configs = kept.configs.iter();
    let configs =
        configs.filter(|(setting, _)| name == kept.name || !ICEBERG.contains(&setting.as_str()));
    let mut records = vec![Record::Topic(TopicRecord {
        name: name.clone(),
        topic_id,
    })];
    records.extend(configs.map(|(setting, value)| set(&name, setting, value.clone())));
    for ((index, replicas), epoch) in (0..).zip(assignment).zip(&kept.leader_epochs) {
        // The leader loads the records from the bucket, and the others copy them.
        let alive = replicas.iter().filter(|id| image.cluster().is_alive(**id));
        let isr = alive.take(1).copied().collect();
        let leader_epoch = epoch.saturating_add(1);
        records.push(Record::Partition(PartitionRecord {
            leader_epoch,
            partition_epoch: leader_epoch,
            unclean_epoch: Some(leader_epoch),
            ..PartitionRecord::new(topic_id, index, replicas, isr)
        }));
        records.extend(record_of_lack(topic_id, index, factor, intended));
    }
    records.push(Record::RestoredTopic(Box::new(RestoredTopicRecord {
        topic_id,
        former_name: kept.name.clone(),
        deleted_ms: kept.window.since_ms,
        stamp: image.rewind_history().next_stamp(validator.now_ms()),
        leader_epochs: kept
            .leader_epochs
            .iter()
            .map(|epoch| epoch.saturating_add(1))
            .collect(),
    })));
    // I-1: only a promotion opens a copy. Under another name, it has no topic at the source.
    if let Some(mut copy) = kept.import.clone().filter(|_| name == kept.name) {
        copy.is_cancelled |= !image.import().is_some_and(|import| {
            import.cluster_id == copy.cluster_id && !import.ended.contains(name.as_str())
        });
        records.push(Record::TopicImport(topic_id, Some(copy)));
    }
    records.push(Record::EndUndo(UndoKey::Topic(topic_id)));
    Ok(records)
}

fn restore_retention(image: &Image, hold: &RetentionHold) -> Result<Vec<Record>, RequestError> {
    let id = hold.record.topic_id;
    let topic = image.topics().by_id(id);
    let name = topic.ok_or(RequestError::UnknownTopicId(id))?.name();
    let settings = Undo::restored_settings(image, name, hold).into_iter();
    let settings = settings.map(|(setting, value)| set(name, setting, value));
    let end = Record::EndUndo(UndoKey::Retention(id));
    Ok(settings.chain([end]).collect())
}

fn set(topic: &str, name: &str, value: String) -> Record {
    Record::Config(ConfigRecord {
        resource: ConfigResource::topic(topic),
        name: name.to_owned(),
        value: Some(value),
    })
}

fn purge(image: &Image, key: UndoKey, validator: &dyn ConfigValidator) -> Option<Record> {
    match key {
        UndoKey::Topic(id) => {
            let kept = image
                .undo()
                .topic(id)
                .filter(|kept| !kept.window.is_purging)?;
            let mut kept = Box::new((**kept).clone());
            kept.window.is_purging = true;
            Some(Record::KeptTopic(kept))
        }
        UndoKey::Retention(id) => {
            let hold = image.undo().hold(id);
            let hold = hold.filter(|hold| !hold.record.window.is_purging)?;
            let mut record = hold.record;
            record.window.is_purging = true;
            // H-16: the leaders must learn that records which they have not hidden yet lose their grace.
            let ends_grace = validator.has_arrival_grace()
                && validator.now_ms() < record.window.until_ms
                && !record.delays_compaction;
            Some(match hold.hidden.is_empty() && !ends_grace {
                true => Record::EndUndo(key),
                false => Record::RetentionHold(record),
            })
        }
    }
}

fn purged(image: &Image, key: UndoKey) -> Vec<Record> {
    let undo = image.undo();
    let ended = match key {
        UndoKey::Topic(id) if undo.topic(id).is_some_and(|kept| kept.window.is_purging) => {
            vec![key, UndoKey::Retention(id)]
        }
        UndoKey::Retention(id)
            if undo
                .hold(id)
                .is_some_and(|hold| hold.record.window.is_purging) =>
        {
            vec![key]
        }
        _ => Vec::new(),
    };
    ended.into_iter().map(Record::EndUndo).collect()
}

#[cfg(test)]
mod tests;
