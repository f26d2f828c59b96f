//! Keeps older metadata from removing the records that newer metadata has kept. Rules: H-1.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, Retention, TIERED_COMPACTION, TopicId};

use crate::image::retention::{self, POLICY};
use crate::image::{ConfigMap, Image};
use crate::record::{
    ConfigRecord, ConfigResource, HISTORY_LEVEL, METADATA_VERSION, Record, RetentionHoldRecord,
    UndoKey, UndoWindow,
};

const TIERING: &str = "remote.storage.enable";
const DELETES_ON_DISABLE: &str = "remote.log.delete.on.disable";
const OUTAGE_POLICY: &str = "strandline.tier.outage.policy";
/// The names of a topic's setting and of its default, and the value without them.
type Period = ([&'static str; 2], i64);
const TABLE_RETENTION: Period = (["strandline.table.retention.ms", ""], -2);
const SNAPSHOT_RETENTION: Period = (
    ["strandline.table.iceberg.snapshot.retention.ms", ""],
    3_600_000,
);
const TOMBSTONES: Period = (
    ["delete.retention.ms", "log.cleaner.delete.retention.ms"],
    86_400_000,
);
const MIN_LAG: Period = (
    ["min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"],
    0,
);
const MAX_LAG: Period = (
    ["max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"],
    i64::MAX,
);

/// An image, and a topic's own settings in it.
type Side<'a> = (&'a Image, Option<&'a Arc<ConfigMap>>);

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
        let old = configs_of(older, topic_id)?;
        let new = configs_of(newer, topic_id)?;
        let old = Some(&old);
        let new = Some(&new);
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
        let ends_compaction =
            retention::has_policy(old, "compact") && !retention::has_policy(new, "compact");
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
        let sides = [(older, old), (newer, new)];
        settings.extend(longer_periods(sides, node.0));
        let in_bucket =
            |own: Option<&Arc<ConfigMap>>| own.is_some_and(|it| it.contains_key(TIERED_COMPACTION));
        // The cleaner of a disk would drop the tombstones of the records in the bucket.
        if retention::has_policy(old, "compact")
            && !in_bucket(old)
            && in_bucket(new)
            && !has(new, TIERING, "false")
            && older.features().level(METADATA_VERSION) >= HISTORY_LEVEL
        {
            settings.retain(|it| it.0 != TIERING);
            settings.extend([TIERING, TIERED_COMPACTION].map(|name| (name, "true".to_owned())));
        }
        let drops = sides.map(|side| {
            dynamic(side, node.0, [OUTAGE_POLICY; 2])
                .is_some_and(|it| it.eq_ignore_ascii_case("drop"))
        });
        settings.extend((drops == [true, false]).then(|| (OUTAGE_POLICY, "refuse".to_owned())));
        (!settings.is_empty()).then(|| Self {
            topic_id,
            name: name.to_owned(),
            is_deleted: older.topics().by_id(topic_id).is_none(),
            settings: Vec::from_iter(settings.into_iter().map(|it| (it.0.to_owned(), it.1))),
            ends_hold: keeps_less && old_hold.is_some(),
        })
    }
}

/// Returns the periods of tables and of compaction that are longer on the second side.
fn longer_periods(sides: [Side<'_>; 2], node: BrokerId) -> Vec<(&'static str, String)> {
    let [(older, own), _] = sides;
    let values = |(names, default): Period| {
        let files = older.cluster().brokers().flat_map(|it| &it.defaults);
        let file = files
            .filter(|it| it.0 == names[1])
            .filter_map(|it| it.1.trim().parse().ok())
            .max();
        sides.map(|side| {
            dynamic(side, node, names)
                .and_then(|it| it.parse().ok())
                .or(file)
                .unwrap_or(default)
        })
    };
    let mut periods = vec![TABLE_RETENTION, SNAPSHOT_RETENTION];
    if retention::has_policy(own, "compact") {
        periods.extend([TOMBSTONES, MIN_LAG]);
        periods.extend((values(MIN_LAG)[1] > values(MAX_LAG)[0]).then_some(MAX_LAG));
    }
    let longer = periods.into_iter().filter_map(|period| {
        let [old, new] = values(period);
        (old != -1 && (new == -1 || new > old)).then(|| (period.0[0], new.to_string()))
    });
    longer.collect()
}

/// Returns a topic's own value, or else the dynamic default.
fn dynamic<'a>(
    (image, own): Side<'a>,
    node: BrokerId,
    [name, default]: [&str; 2],
) -> Option<&'a str> {
    let configs = image.configs();
    let layers = [
        (own, name),
        (configs.broker(node), default),
        (configs.default_broker(), default),
    ];
    layers
        .into_iter()
        .find_map(|(layer, name)| Some(layer?.get(name)?.trim()))
}

/// Returns the records that open an undo window for each limited retention.
pub(super) fn hold_all(image: &Image, window: UndoWindow) -> Vec<Record> {
    let default = image.default_retention().unwrap_or_default();
    let limited = image.topics().iter().filter(|it| {
        let limits = retention::of_topic(image.configs().topic(it.name()), default);
        !it.name().is_internal() && limits.is_shorter_than(Retention::UNLIMITED)
    });
    let holds = limited.filter_map(|topic| {
        let earlier = image.undo().hold(topic.id()).map(|it| it.record);
        earlier.is_none_or(|it| !it.window.is_purging).then(|| {
            Record::RetentionHold(RetentionHoldRecord {
                topic_id: topic.id(),
                previous: Retention::UNLIMITED,
                window,
                delays_compaction: earlier.is_some_and(|it| it.delays_compaction),
            })
        })
    });
    let can_hold = image.features().level(METADATA_VERSION) >= HISTORY_LEVEL;
    holds.filter(|_| can_hold).collect()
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
