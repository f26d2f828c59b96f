//! Keeps older metadata from removing the records that newer metadata has kept. Rules: H-1.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, Retention, TIERED_COMPACTION, TopicId};

use crate::image::retention::{self, POLICY};
use crate::image::{ConfigMap, Image};
use crate::record::{ConfigRecord, ConfigResource, Record, UndoKey};

const TIERING: &str = "remote.storage.enable";
const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";

/// The changes with which a topic keeps all records that either of two images keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaferSettings {
    /// The topic.
    pub topic_id: TopicId,
    /// Its name in the older image.
    pub name: String,
    /// Whether it is deleted there.
    pub is_deleted: bool,
    /// Its new settings.
    pub settings: Vec<(String, String)>,
    /// Whether its undo window must end with a restore.
    pub ends_hold: bool,
}

impl SaferSettings {
    /// Returns the changes for the `older` image. `newer` has the time of its cut, and `node` the default
    /// retention of its own file.
    pub fn find(older: &Image, newer: (&Image, i64), node: (BrokerId, Retention)) -> Vec<Self> {
        let live = older.topics().iter().map(|it| (it.id(), it.name()));
        let deleted = older.undo().topics().filter(|it| !it.window.is_purging);
        live.chain(deleted.map(|it| (it.topic_id, &it.name)))
            .filter(|(_, name)| !name.is_internal())
            .filter_map(|(id, name)| Self::of((id, name.as_str()), older, newer, node))
            .collect()
    }

    /// Returns the records that make the changes in `image`.
    pub fn records(&self, image: &Image) -> Vec<Record> {
        let settings = self.settings.iter().cloned();
        let mut records = Vec::new();
        if let Some(kept) = image.undo().topic(self.topic_id) {
            let mut kept = Box::new((**kept).clone());
            let configs: ConfigMap = kept.configs.drain(..).chain(settings).collect();
            kept.configs.extend(configs);
            records.push(Record::KeptTopic(kept));
        } else if let Some(topic) = image.topics().by_id(self.topic_id) {
            records.extend(settings.map(|(name, value)| {
                Record::Config(ConfigRecord {
                    resource: ConfigResource::topic(topic.name().as_str()),
                    name,
                    value: Some(value),
                })
            }));
        }
        let end = Record::EndUndo(UndoKey::Retention(self.topic_id));
        records.extend(self.ends_hold.then_some(end));
        records
    }

    fn of(
        (topic_id, name): (TopicId, &str),
        older: &Image,
        (newer, taken_ms): (&Image, i64),
        node: (BrokerId, Retention),
    ) -> Option<Self> {
        let (old, new) = (configs_of(older, topic_id)?, configs_of(newer, topic_id)?);
        let (old, new) = (Some(&old), Some(&new));
        let [old_hold, new_hold] = [older, newer].map(|image| {
            let hold = image.undo().hold(topic_id).map(|it| it.record);
            hold.filter(|it| !it.window.is_purging)
        });
        let current = retention::of_topic(old, retention::of_broker(older.configs(), node));
        let mut wanted = retention::of_topic(new, retention::of_broker(newer.configs(), node));
        // A later lowering can still be undone.
        if let Some(hold) =
            new_hold.filter(|it| old_hold.is_none_or(|old| old.previous != it.previous))
        {
            wanted = wanted.longest(hold.previous);
        }
        let mut settings = Vec::new();
        let ends_compaction = old.is_some_and(|it| it.contains_key(TIERED_COMPACTION))
            && retention::has_policy(old, "compact")
            && !retention::has_policy(new, "compact");
        // A recovered quorum can also be ahead of the cut. Such a change has its own undo window.
        let is_later_change = old_hold.is_some_and(|it| {
            it.window.since_ms > taken_ms
                && !it.previous.is_shorter_than(wanted)
                && (it.delays_compaction || !ends_compaction)
        });
        let keeps_less = !is_later_change && (ends_compaction || current.is_shorter_than(wanted));
        if keeps_less {
            // An undone compaction returns to the earlier limits.
            if !(ends_compaction && old_hold.is_some_and(|it| it.delays_compaction)) {
                wanted = wanted.longest(current);
            }
            wanted = old_hold.map_or(wanted, |it| wanted.longest(it.previous));
            settings.extend(ends_compaction.then(|| (POLICY, "delete".to_owned())));
            settings.push(("retention.ms", wanted.ms.to_string()));
            settings.push(("retention.bytes", wanted.bytes.to_string()));
        }
        if has(old, TIERING, "false")
            && has(old, DELETES_ON_DISABLE, "true")
            && !has(new, TIERING, "false")
        {
            settings.push((TIERING, "true".to_owned()));
            settings.push((DELETES_ON_DISABLE, "false".to_owned()));
        }
        (!settings.is_empty()).then(|| Self {
            topic_id,
            name: name.to_owned(),
            is_deleted: older.topics().by_id(topic_id).is_none(),
            settings: Vec::from_iter(settings.into_iter().map(|it| (it.0.to_owned(), it.1))),
            ends_hold: keeps_less && old_hold.is_some(),
        })
    }
}

/// Returns the own settings of a live or deleted topic.
fn configs_of(image: &Image, id: TopicId) -> Option<Arc<ConfigMap>> {
    Some(match image.topics().by_id(id) {
        Some(it) => image
            .configs()
            .topic(it.name())
            .cloned()
            .unwrap_or_default(),
        None => Arc::new(image.undo().topic(id)?.configs.iter().cloned().collect()),
    })
}

fn has(own: Option<&Arc<ConfigMap>>, name: &str, value: &str) -> bool {
    own.and_then(|it| it.get(name))
        .is_some_and(|it| it.trim().eq_ignore_ascii_case(value))
}
