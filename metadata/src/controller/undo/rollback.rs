//! Keeps older metadata from removing the records that newer metadata has kept. Rules: H-1.

use std::sync::Arc;

use strandline_types::{BrokerId, Retention, TIERED_COMPACTION, TopicId, TopicName};

use crate::image::retention::{self, POLICY};
use crate::image::{ConfigMap, Image, TopicImage};
use crate::record::{ConfigRecord, ConfigResource, Record, UndoKey};

const TIERING: &str = "remote.storage.enable";
const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";

/// The changes with which a topic keeps all records that either of two images keeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaferSettings {
    /// The topic.
    pub topic_id: TopicId,
    /// Its name in the older image.
    pub name: TopicName,
    /// Its new settings.
    pub settings: Vec<(&'static str, String)>,
    /// Whether its undo window must end with a restore.
    pub ends_hold: bool,
}

impl SaferSettings {
    /// Returns the changes for the `older` image. `node` has the default retention of its own file.
    pub fn find(older: &Image, newer: &Image, node: (BrokerId, Retention)) -> Vec<Self> {
        let topics = older.topics().iter();
        topics
            .filter(|it| !it.name().is_internal())
            .filter_map(|it| Self::of(it, older, newer, node))
            .collect()
    }

    /// Returns the changes as records.
    pub fn records(&self) -> impl Iterator<Item = Record> {
        let settings = self.settings.iter().map(|(name, value)| {
            Record::Config(ConfigRecord {
                resource: ConfigResource::topic(self.name.as_str()),
                name: (*name).to_owned(),
                value: Some(value.clone()),
            })
        });
        let end = Record::EndUndo(UndoKey::Retention(self.topic_id));
        settings.chain(self.ends_hold.then_some(end))
    }

    fn of(
        topic: &TopicImage,
        older: &Image,
        newer: &Image,
        node: (BrokerId, Retention),
    ) -> Option<Self> {
        let (topic_id, name) = (topic.id(), topic.name());
        let old = older.configs().topic(name);
        let new = match newer.topics().by_id(topic_id) {
            Some(it) => newer.configs().topic(it.name()).cloned(),
            None => Some(Arc::new(
                newer
                    .undo()
                    .topic(topic_id)?
                    .configs
                    .iter()
                    .cloned()
                    .collect(),
            )),
        };
        let new = new.as_ref();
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
        let keeps_less = ends_compaction || current.is_shorter_than(wanted);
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
            name: name.clone(),
            settings,
            ends_hold: keeps_less && old_hold.is_some(),
        })
    }
}

fn has(own: Option<&Arc<ConfigMap>>, name: &str, value: &str) -> bool {
    own.and_then(|it| it.get(name))
        .is_some_and(|it| it.trim().eq_ignore_ascii_case(value))
}
