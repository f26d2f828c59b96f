//! Tests of the undo window, from the request to the image.

use strandline_config::testing::removing_changes;
use strandline_config::{RemovalKind, Scope, settings_of};
use strandline_types::{BrokerId, Retention, TopicName};
use uuid::Uuid;

use super::*;
use crate::controller::{ConfigValidator, ReplicaRules};
use crate::image::{ConfigMap, ConfigsImage};
use crate::record::{
    BrokerDefaultsRecord, BrokerRetentionRecord, BucketRecord, RegisterBrokerRecord,
    RemoveTopicRecord, UndoWindow, decode_records, encode_records,
};

const ID: TopicId = TopicId(Uuid::from_u128(7 << 64));
const NODE: BrokerId = BrokerId(1);
const NODE_RETENTION: Retention = Retention {
    ms: 1000,
    bytes: -1,
};

#[derive(Debug)]
struct WithWindow;

impl ConfigValidator for WithWindow {
    fn validate(
        &self,
        _: &ConfigResource,
        own: &ConfigMap,
        _: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError> {
        Ok(own.clone())
    }

    fn list_default(&self, _: &ConfigResource, _: &str) -> Option<String> {
        None
    }

    fn replica_rules(&self) -> ReplicaRules {
        ReplicaRules {
            min_in_sync: 1,
            allows_unclean_election: false,
        }
    }

    fn undo_window(&self) -> Option<UndoWindow> {
        Some(UndoWindow {
            since_ms: 1,
            until_ms: 2,
            is_purging: false,
        })
    }
}

fn default(broker: i32, ms: i64) -> Record {
    Record::BrokerRetention(BrokerRetentionRecord {
        broker_id: BrokerId(broker),
        retention: Retention { ms, bytes: -1 },
    })
}

fn topic(name: &str, topic_id: TopicId) -> [Record; 2] {
    let name = TopicName::new(name).unwrap();
    let one = || vec![BrokerId(1)].into();
    let partition = PartitionRecord::new(topic_id, 0, one(), one());
    [
        Record::Topic(TopicRecord { name, topic_id }),
        Record::Partition(partition),
    ]
}

/// Two brokers that keep records for 1,000 ms, and the topic `t`.
fn cluster() -> Image {
    let mut records = vec![Record::Bucket(BucketRecord {
        id: Uuid::nil(),
        url: String::new(),
    })];
    for id in [1, 2] {
        records.push(Record::RegisterBroker(RegisterBrokerRecord {
            broker_id: BrokerId(id),
            broker_epoch: 1,
            incarnation_id: Uuid::nil(),
            listeners: Vec::new(),
            rack: None,
            fenced: false,
            log_dirs: Vec::new(),
            features: Vec::new(),
        }));
        records.push(default(id, 1000));
    }
    records.extend(topic("t", ID));
    Image::empty("c").after(&records).unwrap()
}

/// Applies a decision, and returns the image as a snapshot would restore it.
fn change(image: &Image, records: Vec<Record>) -> Image {
    let (records, ()) = keep(image, &WithWindow, "User:a", Ok((records, ()))).unwrap();
    let bytes = encode_records(&image.after(&records).unwrap().records());
    Image::empty("c")
        .after(&decode_records(&bytes).unwrap())
        .unwrap()
}

fn undo(image: &Image, request: Undo) -> Result<Image, RequestError> {
    Ok(change(image, decide(image, &request, &WithWindow)?.0))
}

fn delete(image: &Image) -> Image {
    change(
        image,
        vec![Record::RemoveTopic(RemoveTopicRecord { topic_id: ID })],
    )
}

fn hide(image: &Image, offset: i64) -> Image {
    let record = HideRecordsRecord {
        topic_id: ID,
        partition: 0,
        offset,
    };
    undo(image, Undo::Hide(vec![record])).unwrap()
}

// H-2
#[test]
fn the_default_falls_only_with_the_last_broker_and_can_then_be_undone() {
    let image = change(&cluster(), vec![default(1, 10)]);
    assert_eq!(image.default_retention().unwrap().ms, 1000);
    assert!(image.undo().hold(ID).is_none());
    let image = hide(&hide(&change(&image, vec![default(2, 10)]), 50), 40);
    assert_eq!(image.default_retention().unwrap().ms, 10);
    assert_eq!(image.undo().hold(ID).unwrap().hidden[&0], 50);
    let image = undo(&image, Undo::RestoreRetention(ID)).unwrap();
    assert!(image.undo().hold(ID).is_none());
    assert_eq!(image.configs().topic("t").unwrap()["retention.ms"], "1000");
}

#[test]
fn a_second_lowering_keeps_the_first_retention_and_a_purge_is_final() {
    let lower =
        |image: &Image, ms: &str| change(image, vec![set("t", "retention.ms", ms.to_owned())]);
    let image = hide(&lower(&lower(&cluster(), "100"), "10"), 5);
    assert_eq!(image.undo().hold(ID).unwrap().record.previous.ms, 1000);
    let keys = vec![UndoKey::Retention(ID)];
    let early = undo(&image, Undo::Purged(keys.clone())).unwrap();
    assert!(early.undo().hold(ID).is_some());
    let image = undo(&image, Undo::Purge(keys.clone())).unwrap();
    assert!(undo(&image, Undo::RestoreRetention(ID)).is_err());
    assert!(
        undo(&image, Undo::Purged(keys))
            .unwrap()
            .undo()
            .hold(ID)
            .is_none()
    );
}

// OC-60
#[test]
fn undoing_a_compaction_opens_no_window_and_keeps_the_retention() {
    let name = TopicName::new("t").unwrap();
    let policy = |value: &str| set(&name, POLICY, value.to_owned());
    let tiered = set(
        &name,
        strandline_types::TIERED_COMPACTION,
        "true".to_owned(),
    );
    let compacted = change(&cluster(), vec![policy("compact"), tiered]);
    let settings =
        |image: &Image| Undo::restored_settings(image, "t", image.undo().hold(ID).unwrap());
    assert_eq!(settings(&compacted), [(POLICY, "delete".to_owned())]);
    let restored = undo(&compacted, Undo::RestoreRetention(ID)).unwrap();
    assert!(restored.undo().hold(ID).is_none());
    let own = restored.configs().topic("t").unwrap();
    assert!(!own.contains_key("retention.ms"));
    // The same change by hand may be a mistake, so its window keeps all records.
    let by_hand = change(&compacted, vec![policy("delete")]);
    assert_eq!(settings(&by_hand), [("retention.ms", "-1".to_owned())]);
}

#[test]
fn a_topic_under_another_name_loses_the_name_of_its_table() {
    let setting = "strandline.table.iceberg.name";
    let image = delete(&change(
        &cluster(),
        vec![set("t", setting, "orders".to_owned())],
    ));
    for (name, has_name) in [("t", true), ("back", false)] {
        let request = Undo::RestoreTopic {
            topic_id: ID,
            name: name.to_owned(),
        };
        let image = undo(&image, request).unwrap();
        let settings = image.configs().topic(name);
        assert_eq!(
            settings.is_some_and(|all| all.contains_key(setting)),
            has_name
        );
    }
}

#[test]
fn a_deleted_topic_returns_with_its_id_and_settings_under_a_free_name() {
    let image = delete(&change(
        &cluster(),
        vec![set("t", "segment.ms", "5".to_owned())],
    ));
    let image = change(&image, topic("t", TopicId::random()).into());
    let restore = |name: &str| Undo::RestoreTopic {
        topic_id: ID,
        name: name.to_owned(),
    };
    assert!(matches!(
        undo(&image, restore("t")),
        Err(RequestError::TopicAlreadyExists(_))
    ));
    let image = undo(&image, restore("back")).unwrap();
    let topic = image.topics().by_name("back").unwrap();
    assert_eq!((topic.id(), topic.partitions()[0].leader_epoch), (ID, 1));
    assert_eq!(image.configs().topic("back").unwrap()["segment.ms"], "5");
    assert!(!image.topics().was_removed(ID) && image.undo().topic(ID).is_none());
}

#[test]
fn a_compacted_topic_is_kept_as_a_copy() {
    let policy = |text: &str| vec![set("t", "cleanup.policy", text.to_owned())];
    let image = change(
        &change(&cluster(), policy("compact")),
        policy("compact,delete"),
    );
    let copy = image.undo().topics().next().unwrap();
    assert_eq!(copy.source, Some(ID));
    assert!(
        copy.configs
            .contains(&("retention.ms".to_owned(), "-1".to_owned()))
    );
}

fn rewind(image: &Image, end_offset: i64, report: Option<strandline_types::RewindReport>) -> Image {
    let leader_epoch = image.topics().by_id(ID).unwrap().partitions()[0].leader_epoch;
    let record = crate::RewindRecord {
        topic_id: ID,
        leader_epoch,
        end_offset,
        report,
        ..Default::default()
    };
    let request = crate::controller::rewinds::Rewind(vec![record]);
    change(
        image,
        crate::controller::rewinds::rewind(image, &request, &WithWindow)
            .unwrap()
            .0,
    )
}

// H-10
#[test]
fn a_rewind_applies_to_older_progress_until_its_topic_is_purged() {
    let image = rewind(&cluster(), 10, None);
    // The leader's markers have extended the log.
    let image = delete(&rewind(&image, 12, Some(Default::default())));
    let kept = image.undo().topic(ID).unwrap();
    assert_eq!(
        (&kept.holders[..], &*kept.deleted_by),
        (&[vec![BrokerId(1)]][..], "User:a")
    );
    let name = "t".to_owned();
    let image = rewind(
        &undo(&image, Undo::RestoreTopic { topic_id: ID, name }).unwrap(),
        30,
        None,
    );
    let ends = [0, 2, 3].map(|stamp| image.rewind_history().lowest_end_after(ID, 0, stamp));
    assert_eq!(ends, [Some(10), Some(30), None]);
    let keys = vec![UndoKey::Topic(ID)];
    let image = undo(&delete(&image), Undo::Purge(keys.clone())).unwrap();
    assert_eq!(
        undo(&image, Undo::Purged(keys))
            .unwrap()
            .rewind_history()
            .last_rewind(ID, 0),
        None
    );
}

fn newest(image: &Image) -> CutMetadata<'_> {
    CutMetadata {
        image,
        taken_ms: i64::MAX,
    }
}

// H-1
#[test]
fn older_metadata_keeps_what_newer_metadata_has_kept() {
    let with =
        |image: &Image, ms: &str| change(image, vec![set("t", "retention.ms", ms.to_owned())]);
    let merged = |older: &Image, newer: &Image| {
        let found = SaferSettings::find(older, &newest(newer), NODE, NODE_RETENTION).pop()?;
        let image = older.after(&found.records(older)).unwrap();
        assert!(image.undo().hold(ID).is_none());
        assert_eq!(
            SaferSettings::find(&image, &newest(newer), NODE, NODE_RETENTION),
            []
        );
        image.configs().topic("t")?["retention.ms"].parse().ok()
    };
    let first = cluster();
    let raised = with(&first, "5000");
    let lowered = with(&first, "10");
    assert_eq!(merged(&first, &raised), Some(5000));
    assert_eq!(merged(&first, &delete(&raised)), Some(5000));
    assert_eq!(merged(&first, &with(&raised, "10")), Some(5000));
    assert_eq!(merged(&first, &lowered), None);
    assert_eq!(merged(&lowered, &lowered), None);
    let restored = undo(&lowered, Undo::RestoreRetention(ID)).unwrap();
    assert_eq!(merged(&lowered, &restored), Some(1000));
    let purged = undo(&lowered, Undo::Purge(vec![UndoKey::Retention(ID)])).unwrap();
    assert_eq!(merged(&lowered, &purged), None);
}

/// Returns the settings that `older` needs to keep what `newer` keeps, and checks that they suffice.
fn corrections(older: &Image, newer: &Image) -> ConfigMap {
    let Some(found) = SaferSettings::find(older, &newest(newer), NODE, NODE_RETENTION).pop() else {
        return ConfigMap::new();
    };
    let corrected = older.after(&found.records(older)).unwrap();
    assert_eq!(
        SaferSettings::find(&corrected, &newest(newer), NODE, NODE_RETENTION),
        []
    );
    let settings = ConfigMap::from_iter(found.settings.iter().cloned());
    assert_eq!(settings.len(), found.settings.len(), "{found:?}");
    settings
}

/// Returns a cluster with `record`, in which the topic `t` is exposed to this kind of removal.
fn exposed_to(kind: RemovalKind, record: Record) -> Image {
    let needed = match kind {
        RemovalKind::Compaction => vec![set("t", POLICY, "compact".to_owned())],
        RemovalKind::EndOfTiering => vec![
            set("t", "remote.storage.enable", "false".to_owned()),
            set("t", "remote.log.delete.on.disable", "true".to_owned()),
        ],
        _ => Vec::new(),
    };
    let exposed = cluster().after(&needed).unwrap();
    exposed.after(&[record]).unwrap()
}

fn cluster_default(name: &str, value: &str) -> Record {
    Record::Config(ConfigRecord {
        resource: ConfigResource::default_broker(),
        name: name.to_owned(),
        value: Some(value.to_owned()),
    })
}

fn file_default(name: &str, value: &str) -> Record {
    Record::BrokerDefaults(Box::new(BrokerDefaultsRecord {
        broker_id: BrokerId(2),
        defaults: vec![(name.to_owned(), value.to_owned())],
    }))
}

// H-1
#[test]
fn older_metadata_takes_back_every_defined_removal() {
    let changes = removing_changes(settings_of(Scope::Topic));
    assert!(!changes.is_empty());
    for change in changes {
        let name = change.setting.name;
        let image = |value: &str| exposed_to(change.removal.kind, set("t", name, value.to_owned()));
        let safe = image(&change.safe);
        let lossy = image(&change.lossy);
        let found = corrections(&lossy, &safe);
        match change.removal.kind {
            RemovalKind::EndOfOutput => assert!(found.is_empty(), "{change}"),
            // A recovered quorum can be ahead of the cut, so its value may be the later one.
            _ if !change.is_one_way() => assert!(found.is_empty(), "{change}"),
            // The policy `delete` stays, but loses its limits.
            RemovalKind::Expiry if name == POLICY => {
                assert_eq!(found["retention.ms"], "-1", "{change}")
            }
            _ => assert_eq!(found[name], change.safe, "{change}"),
        }
        assert!(corrections(&safe, &lossy).is_empty(), "{change}");
        // A backup can be from before the last raise of the level. A refused correction would end the start.
        for (name, value) in found {
            assert_eq!(set("t", &name, value).required_level(), 0, "{change}");
        }
    }
}

// H-1
#[test]
fn older_metadata_takes_back_the_removals_of_inherited_defaults() {
    for change in removing_changes(settings_of(Scope::Topic)) {
        let name = change.setting.name;
        let Some(default) = change.setting.default_name() else {
            continue;
        };
        // A default neither ends tiering nor compacts a tiered topic.
        if change.removal.kind == RemovalKind::EndOfTiering || name == POLICY {
            continue;
        }
        let mut sources: Vec<fn(&str, &str) -> Record> = vec![cluster_default];
        // The node's own file gives the default retention.
        if !name.starts_with("retention.") {
            sources.push(file_default);
        }
        for source in sources {
            let safe = exposed_to(change.removal.kind, source(default, &change.safe));
            let lossy = exposed_to(change.removal.kind, source(default, &change.lossy));
            assert_eq!(corrections(&lossy, &safe)[name], change.safe, "{change}");
            assert!(corrections(&safe, &lossy).is_empty(), "{change}");
        }
    }
}

#[test]
fn a_longer_minimum_lag_takes_the_maximum_along_only_if_it_must() {
    let lags = |min: &str, max: &str| {
        let records = [
            set("t", POLICY, "compact".to_owned()),
            set("t", "min.compaction.lag.ms", min.to_owned()),
            set("t", "max.compaction.lag.ms", max.to_owned()),
        ];
        cluster().after(&records).unwrap()
    };
    let older = lags("0", "50");
    let max_after = |newer| corrections(&older, &newer).remove("max.compaction.lag.ms");
    assert_eq!(max_after(lags("50", "90")), None);
    assert_eq!(max_after(lags("60", "90")).as_deref(), Some("90"));
}

#[test]
fn a_topic_without_compaction_needs_no_later_compaction_settings() {
    let newer = cluster().after(&[cluster_default("log.cleaner.min.compaction.lag.ms", "5")]);
    assert!(corrections(&cluster(), &newer.unwrap()).is_empty());
}
