//! Keeps older metadata from removing the records that newer metadata has kept. Rules: H-1.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_config::{DataRemoval, RemovalKind, Scope, Setting, settings_of, topic_setting};
use strandline_types::{BrokerId, Retention, TIERED_COMPACTION, TopicId, UndoKey};

use crate::image::retention::{self, POLICY};
use crate::image::{ConfigMap, Image};
use crate::record::{ConfigRecord, ConfigResource, Record, RetentionHoldRecord, UndoWindow};

const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const TIERING: &str = "remote.storage.enable";
const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";
/// The settings whose correction also depends on undo windows or on each other.
const CORRECTED_TOGETHER: [&str; 4] = [POLICY, RETENTION_MS, RETENTION_BYTES, TIERING];

/// The names and new values of a topic's settings.
type Changes = Vec<(&'static str, String)>;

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

/// The metadata in a cut.
#[derive(Debug, Clone, Copy)]
pub struct CutMetadata<'a> {
    /// The metadata.
    pub image: &'a Image,
    /// When the cut was taken, in ms since the Unix epoch.
    pub taken_ms: i64,
}

impl SaferSettings {
    /// Returns the changes for the `older` image. `own_retention` is the default in the file of `node`.
    pub fn find(
        older: &Image,
        newer: &CutMetadata<'_>,
        node: BrokerId,
        own_retention: Retention,
    ) -> Vec<Self> {
        let topics = older.topics().iter();
        let live = topics.map(|topic| (topic.id(), topic.name()));
        let deleted = older.undo().topics().filter(|kept| !kept.window.is_purging);
        live.chain(deleted.map(|kept| (kept.topic_id, &kept.name)))
            .filter(|(_, name)| !name.is_internal())
            .filter_map(|(topic_id, name)| {
                let comparison = Comparison {
                    older: TopicInImage::find(older, topic_id)?,
                    newer: TopicInImage::find(newer.image, topic_id)?,
                    taken_ms: newer.taken_ms,
                    node,
                    own_retention,
                };
                let mut changes = comparison.retention_changes();
                let ends_hold = !changes.is_empty() && comparison.older.hold.is_some();
                changes.extend(comparison.tiering_changes());
                for (name, value) in comparison.other_changes() {
                    if changes.iter().all(|(changed, _)| *changed != name) {
                        changes.push((name, value));
                    }
                }
                let owned = |(name, value): (&str, String)| (name.to_owned(), value);
                (!changes.is_empty()).then(|| Self {
                    topic_id,
                    name: name.as_str().to_owned(),
                    is_deleted: older.topics().by_id(topic_id).is_none(),
                    settings: changes.into_iter().map(owned).collect(),
                    ends_hold,
                })
            })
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
}

/// One topic in the older and in the newer image.
struct Comparison<'a> {
    older: TopicInImage<'a>,
    newer: TopicInImage<'a>,
    /// The time of the newer image's cut.
    taken_ms: i64,
    node: BrokerId,
    /// The default in the node's own file.
    own_retention: Retention,
}

impl Comparison<'_> {
    /// Returns the policy and the limits, if the older ones keep less.
    fn retention_changes(&self) -> Changes {
        let old_hold = self.older.hold;
        let current = self.retention_of(&self.older);
        let mut wanted = self.retention_of(&self.newer);
        // A later lowering can still be undone.
        if let Some(hold) = self.newer.hold
            && old_hold.is_none_or(|old| old.previous != hold.previous)
        {
            wanted = wanted.longest(hold.previous);
        }
        let ends_compaction = self.older.is_compacted() && !self.newer.is_compacted();
        // A recovered quorum can also be ahead of the cut. Such a change has its own undo window.
        let is_later_change = old_hold.is_some_and(|hold| {
            hold.window.since_ms > self.taken_ms
                && !hold.previous.is_shorter_than(wanted)
                && (hold.delays_compaction || !ends_compaction)
        });
        let keeps_less = !is_later_change && (ends_compaction || current.is_shorter_than(wanted));
        if !keeps_less {
            return Vec::new();
        }
        // An undone compaction returns to the earlier limits.
        if !(ends_compaction && old_hold.is_some_and(|hold| hold.delays_compaction)) {
            wanted = wanted.longest(current);
        }
        wanted = old_hold.map_or(wanted, |hold| wanted.longest(hold.previous));
        let mut changes = Vec::from_iter(ends_compaction.then(|| (POLICY, "delete".to_owned())));
        changes.push((RETENTION_MS, wanted.ms.to_string()));
        changes.push((RETENTION_BYTES, wanted.bytes.to_string()));
        changes
    }

    /// Returns the changes that keep the records in the bucket.
    fn tiering_changes(&self) -> Changes {
        let Self { older, newer, .. } = self;
        if newer.has(TIERING, "false") {
            return Vec::new();
        }
        // Without the confirmation, the end of tiering deletes no record.
        let deletes = older.has(TIERING, "false") && older.has(DELETES_ON_DISABLE, "true");
        // The cleaner of a disk would drop the tombstones of the records in the bucket.
        let compacts_in_wrong_place = older.is_compacted()
            && !older.own.contains_key(TIERED_COMPACTION)
            && newer.own.contains_key(TIERED_COMPACTION);
        let mut changes = Vec::new();
        if deletes || compacts_in_wrong_place {
            changes.push((TIERING, "true".to_owned()));
        }
        if deletes {
            changes.push((DELETES_ON_DISABLE, "false".to_owned()));
        }
        if compacts_in_wrong_place {
            changes.push((TIERED_COMPACTION, "true".to_owned()));
        }
        changes
    }

    /// Returns the newer value of each other setting whose older value removes more.
    fn other_changes(&self) -> Changes {
        let settings = settings_of(Scope::Topic).into_iter();
        settings
            .filter(|setting| !CORRECTED_TOGETHER.contains(&setting.name))
            .filter_map(|setting| Some((setting.name, self.safer_value(setting)?)))
            .collect()
    }

    fn safer_value(&self, setting: &Setting) -> Option<String> {
        match setting.data_removal {
            DataRemoval::Never => None,
            DataRemoval::When(_) => {
                let old = self.older_value(setting)?;
                let new = self.newer_value(setting)?;
                let applies = (setting.data_removal)
                    .of_change(Some(&new), Some(&old))
                    .any(|removal| self.must_prevent(removal.kind));
                let safer = setting.data_removal.safer(&old, &new);
                (applies && safer != old).then_some(safer)
            }
            // The controller refuses a delay that is longer than its deadline.
            DataRemoval::Deadline { not_before } => {
                let number = |value: String| value.parse::<i64>().ok();
                let delay = number(self.safer_value(topic_setting(not_before)?)?)?;
                let old = number(self.older_value(setting)?)?;
                let new = number(self.newer_value(setting)?)?;
                (delay > old && new > old).then(|| new.max(delay).to_string())
            }
        }
    }

    fn must_prevent(&self, kind: RemovalKind) -> bool {
        match kind {
            RemovalKind::Expiry
            | RemovalKind::EndOfTiering
            | RemovalKind::Failover
            | RemovalKind::Election
            | RemovalKind::Table => true,
            RemovalKind::Compaction => self.older.is_compacted(),
            // An output needs further settings, of the topic and in the brokers' files. Without them it
            // would be written wrongly, or the controller would refuse all changes of this topic.
            RemovalKind::EndOfOutput => false,
        }
    }

    fn older_value(&self, setting: &Setting) -> Option<String> {
        self.older.value(setting, self.node, self.newer.image)
    }

    fn newer_value(&self, setting: &Setting) -> Option<String> {
        self.newer.value(setting, self.node, self.older.image)
    }

    fn retention_of(&self, topic: &TopicInImage<'_>) -> Retention {
        let default = retention::of_broker(topic.image.configs(), self.node, self.own_retention);
        retention::of_topic(Some(&topic.own), default)
    }
}

/// A live or deleted topic in one image.
struct TopicInImage<'a> {
    image: &'a Image,
    /// The topic's own settings.
    own: Arc<ConfigMap>,
    /// The undo window of its retention, unless it is being purged.
    hold: Option<RetentionHoldRecord>,
}

impl<'a> TopicInImage<'a> {
    fn find(image: &'a Image, id: TopicId) -> Option<Self> {
        let own = match image.topics().by_id(id) {
            Some(topic) => {
                let own = image.configs().topic(topic.name());
                own.cloned().unwrap_or_default()
            }
            None => Arc::new(image.undo().topic(id)?.configs.iter().cloned().collect()),
        };
        let hold = image.undo().hold(id).map(|hold| hold.record);
        let hold = hold.filter(|hold| !hold.window.is_purging);
        Some(Self { image, own, hold })
    }

    /// Returns the value that applies on `node`. If no broker has registered its file's default in this
    /// image, those in `other` count.
    fn value(&self, setting: &Setting, node: BrokerId, other: &Image) -> Option<String> {
        let configs = self.image.configs();
        let dynamic_default = || {
            let name = setting.default_name()?;
            let layers = [configs.broker(node), configs.default_broker()];
            layers.into_iter().find_map(|layer| layer?.get(name))
        };
        let stored = self.own.get(setting.name).or_else(dynamic_default);
        stored
            .filter(|value| setting.parse(value).is_ok())
            .map(|value| value.trim().to_owned())
            .or_else(|| default_in_files(self.image, setting))
            .or_else(|| default_in_files(other, setting))
            .or_else(|| setting.default_text().map(str::to_owned))
    }

    fn is_compacted(&self) -> bool {
        retention::has_policy(Some(&self.own), "compact")
    }

    fn has(&self, name: &str, value: &str) -> bool {
        let own = self.own.get(name);
        own.is_some_and(|own| own.trim().eq_ignore_ascii_case(value))
    }
}

/// Returns the safest of the defaults that the brokers have registered for a topic setting (H-12).
fn default_in_files(image: &Image, setting: &Setting) -> Option<String> {
    let default_name = setting.default_name()?;
    let brokers = image.cluster().brokers();
    brokers
        .flat_map(|broker| &broker.defaults)
        .filter(|(name, value)| name == default_name && setting.parse(value).is_ok())
        .map(|(_, value)| value.trim().to_owned())
        .reduce(|safest, other| setting.data_removal.safer(&safest, &other))
}

/// Returns the records that open an undo window for each limited retention.
pub(super) fn hold_all(image: &Image, window: UndoWindow) -> Vec<Record> {
    let default = image.default_retention().unwrap_or_default();
    let limited = image.topics().iter().filter(|topic| {
        let limits = retention::of_topic(image.configs().topic(topic.name()), default);
        !topic.name().is_internal() && limits.is_shorter_than(Retention::UNLIMITED)
    });
    let holds = limited.filter_map(|topic| {
        let earlier = image.undo().hold(topic.id()).map(|hold| hold.record);
        earlier.is_none_or(|hold| !hold.window.is_purging).then(|| {
            Record::RetentionHold(RetentionHoldRecord {
                topic_id: topic.id(),
                previous: Retention::UNLIMITED,
                window,
                delays_compaction: earlier.is_some_and(|hold| hold.delays_compaction),
            })
        })
    });
    holds.collect()
}
