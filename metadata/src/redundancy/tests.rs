use strandline_types::CONSUMER_OFFSETS_TOPIC;

use super::*;
use crate::controller::features::{FeatureUpdate, gate, update};
use crate::controller::topics::NewTopic;
use crate::record::{FeatureLevelRecord, SupportedFeature, UndoWindow};
use crate::tests::fixtures::{CLUSTER, apply, new_topic, register, with_topic};

fn topic(name: &str, replicas: i16, minimum: Option<&str>) -> NewTopic {
    let configs = minimum.map(|value| (MIN_IN_SYNC.to_owned(), Some(value.to_owned())));
    NewTopic {
        configs: Vec::from_iter(configs),
        ..new_topic(name, 2, replicas)
    }
}

fn deleted(name: &str, replication_factor: i32) -> Record {
    Record::KeptTopic(Box::new(KeptTopicRecord {
        topic_id: TopicId::random(),
        name: TopicName::new(name).unwrap(),
        source: None,
        window: UndoWindow {
            since_ms: 0,
            until_ms: 1,
            is_purging: false,
        },
        configs: vec![(MIN_IN_SYNC.to_owned(), "1".to_owned())],
        replication_factor,
        leader_epochs: Vec::new(),
        holders: Vec::new(),
        deleted_by: String::new(),
        import: None,
        had_acls: false,
    }))
}

/// Returns a cluster one level below `TWO_COPIES_LEVEL`, whose brokers support that level.
fn upgraded_cluster() -> Image {
    let registrations = (1..=3).map(|id| {
        let mut record = register(id, false);
        if let Record::RegisterBroker(broker) = &mut record {
            broker.features = vec![SupportedFeature {
                name: METADATA_VERSION.to_owned(),
                min: 0,
                max: TWO_COPIES_LEVEL,
            }];
        }
        record
    });
    let level = Record::FeatureLevel(FeatureLevelRecord {
        name: METADATA_VERSION.to_owned(),
        level: TWO_COPIES_LEVEL - 1,
    });
    let others = [level, deleted("deleted", 2), deleted("deleted-three", 3)];
    let records = Vec::from_iter(registrations.chain(others));
    let image = apply(&Image::empty(CLUSTER), &records);
    let topics = [
        topic("lowered", 2, Some("1")),
        topic("strict", 2, Some("2")),
        topic("plain", 2, None),
        topic("three", 3, Some("1")),
        topic("single", 1, Some("1")),
        topic(CONSUMER_OFFSETS_TOPIC, 1, Some("1")),
    ];
    topics
        .into_iter()
        .fold(image, |image, topic| with_topic(&image, topic))
}

fn raise(image: &Image) -> Image {
    let level = FeatureUpdate {
        name: METADATA_VERSION.to_owned(),
        level: TWO_COPIES_LEVEL,
        allow_downgrade: false,
    };
    let (records, ()) = gate(image, update(image, &[level], false)).unwrap();
    apply(image, &records)
}

fn sorted<'a>(names: impl Iterator<Item = &'a TopicName>) -> Vec<&'a str> {
    let mut names = Vec::from_iter(names.map(TopicName::as_str));
    names.sort_unstable();
    names
}

fn own_minimum(image: &Image, topic: &str) -> Option<usize> {
    image.configs().topic(topic)?.get(MIN_IN_SYNC)?.parse().ok()
}

fn with_own_minimum(image: &Image) -> Vec<&str> {
    let live = image.topics().iter().map(|topic| topic.name());
    let live = live.filter(|name| own_minimum(image, name).is_some());
    let kept = image.undo().topics();
    let kept = kept.filter(|kept| !kept.configs.is_empty());
    sorted(live.chain(kept.map(|kept| &kept.name)))
}

// D-17
#[test]
fn raising_the_level_removes_exactly_the_listed_minimums() {
    let image = upgraded_cluster();
    assert_eq!(
        sorted(with_lowered_minimum(&image)),
        [CONSUMER_OFFSETS_TOPIC, "deleted", "lowered"]
    );
    assert_eq!(
        with_own_minimum(&raise(&image)),
        ["deleted-three", "single", "strict", "three"]
    );
}

// D-17
#[test]
fn a_minimum_that_is_chosen_after_the_raise_stays() {
    let image = with_topic(&raise(&upgraded_cluster()), topic("chosen", 2, Some("1")));
    assert_eq!(with_lowered_minimum(&image).count(), 0);
    assert_eq!(own_minimum(&raise(&image), "chosen"), Some(1));
}

#[test]
fn only_replicated_topics_count_as_acknowledging_one_copy() {
    let image = upgraded_cluster();
    let named = |default| {
        let minimum = |topic: &str| own_minimum(&image, topic).unwrap_or(default);
        sorted(acknowledging_one_copy(&image, minimum))
    };
    assert_eq!(named(2), ["lowered", "three"]);
    assert_eq!(named(1), ["lowered", "plain", "three"]);
}
