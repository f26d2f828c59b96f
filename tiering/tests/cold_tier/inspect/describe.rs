//! Tests of the description of a topic's tiered data.

use std::sync::Arc;

use strandline_bucket::{Bucket, Op};
use strandline_tiering::{
    CutTopic, CutTopics, InspectError, PartitionKeys, RemotePartitionId, describe_topic,
};
use strandline_types::TopicId;
use uuid::Uuid;

use super::{fill, keys, objects, put, verify};
use crate::released;
use crate::support::{Log, bucket, faulty, id, lead, small, tier};

#[tokio::test]
async fn ranges_begin_at_the_log_start_and_show_gaps() {
    let bucket = bucket("memory:");
    let none = CutTopics::new();
    released::write(&bucket).await;
    let topic = describe_topic(&bucket, "flights", false, &none)
        .await
        .unwrap();
    let [stored, gap] = &topic.partitions[0].ranges[..] else {
        panic!("{topic:?}");
    };
    assert_eq!((stored.first_offset, stored.last_offset), (25, 199));
    assert_eq!(stored.min_timestamp_ms, Some(200));
    assert_eq!(stored.max_timestamp_ms, Some(1909));
    assert_eq!(
        (stored.segments, stored.bytes),
        (9, verify(&bucket).await.bytes)
    );
    assert_eq!(
        (gap.first_offset, gap.last_offset, &gap.location),
        (200, 209, &None)
    );
    let topic = describe_topic(&bucket, "flights", true, &none)
        .await
        .unwrap();
    let ranges = topic.partitions[0].ranges.iter();
    let keys: Vec<_> = ranges.filter_map(|range| range.location.clone()).collect();
    assert_eq!(keys, objects(&bucket, 0, "0").await[1..]);
}

#[tokio::test]
async fn topics_are_selected_by_name_and_damage_affects_only_its_topic() {
    let bucket = bucket("memory:");
    let none = CutTopics::new();
    let describe = |name| describe_topic(&bucket, name, false, &none);
    assert!(matches!(describe("x").await, Err(InspectError::Empty)));
    fill(&bucket, 0).await;
    fill(&bucket, 1).await;
    for number in [1, 2] {
        let id = RemotePartitionId {
            topic_id: TopicId(Uuid::from_u128(number << 8)),
            topic: "recreated".into(),
            partition: 0,
        };
        let leader = lead(&tier(small(&bucket)), id, 1).await;
        Log::regular(1, 1).upload(&leader).await;
    }
    let newest = objects(&bucket, 0, "manifest").await.pop().unwrap();
    put(&bucket, &newest, b"garbage").await;
    for (name, expected) in [("flights", (1, 1)), ("recreated", (2, 0))] {
        let topic = describe(name).await.unwrap();
        assert_eq!((topic.partitions.len(), topic.findings.problems), expected);
    }
    assert!(matches!(
        describe("x").await,
        Err(InspectError::UnknownTopic(_))
    ));
}

async fn add_topic(bucket: &Arc<Bucket>, name: &str, topic_id: TopicId) {
    let id = RemotePartitionId {
        topic_id,
        topic: name.to_owned(),
        partition: 0,
    };
    let leader = lead(&tier(small(bucket)), id, 1).await;
    Log::regular(1, 1).upload(&leader).await;
}

fn names(topics: impl IntoIterator<Item = (TopicId, &'static str)>) -> CutTopics {
    let topics = topics.into_iter().map(|(id, name)| {
        (
            id,
            CutTopic {
                name: name.to_owned(),
                partitions: 1,
            },
        )
    });
    CutTopics::from([("cluster".to_owned(), topics.collect())])
}

#[tokio::test]
async fn topics_with_other_names_are_not_read() {
    let (store, bucket) = faulty();
    fill(&bucket, 0).await;
    let count_reads = async |names: &CutTopics| {
        let before = store.gets();
        let topic = describe_topic(&bucket, "flights", false, names).await;
        assert_eq!(topic.unwrap().partitions.len(), 1);
        store.gets() - before
    };
    let alone = count_reads(&names([])).await;
    let others = [1, 2, 3].map(|number| (TopicId(Uuid::from_u128(number)), "other"));
    for (topic_id, name) in others {
        add_topic(&bucket, name, topic_id).await;
    }
    assert_eq!(count_reads(&names(others)).await, alone);
    assert_eq!(count_reads(&names([])).await, alone + 3);
}

#[tokio::test]
async fn a_topic_that_no_cut_lists_is_found_under_the_hash_of_another() {
    let directory = tempfile::tempdir().unwrap();
    let hash = |keys: PartitionKeys| keys.prefix()[..4].to_owned();
    let shared = hash(keys(0));
    let mut ids = (1 << 20..).map(|number| TopicId(Uuid::from_u128(number)));
    let other = ids.find(|other| hash(PartitionKeys::new("cluster", *other, 0).unwrap()) == shared);
    let other = other.unwrap();
    let earlier = TopicId(Uuid::from_u128(1));
    // The first bucket is listed whole, and the second level by level.
    for url in ["memory:", &format!("file://{}", directory.path().display())] {
        let bucket = bucket(url);
        fill(&bucket, 0).await;
        add_topic(&bucket, "other", other).await;
        add_topic(&bucket, "flights", earlier).await;
        let names = names([(other, "other"), (earlier, "flights")]);
        let topic = describe_topic(&bucket, "flights", false, &names).await;
        assert_eq!(topic.unwrap().partitions.len(), 2, "{url}");
    }
}

#[tokio::test]
async fn a_large_bucket_is_listed_only_if_the_cuts_cannot_name_the_partitions() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    let others = Vec::from_iter((1..=100).map(|number| TopicId(Uuid::from_u128(number))));
    for topic_id in &others {
        let keys = PartitionKeys::new("cluster", *topic_id, 0).unwrap();
        for number in 0..120 {
            put(&bucket, &keys.absolute(&number.to_string()), b"x").await;
        }
    }
    let mut cuts = names(
        others
            .iter()
            .map(|id| (*id, "other"))
            .chain([(id(0).topic_id, "flights")]),
    );
    let listings = || bucket.metrics().requests(Op::List, "ok");
    let describe = async |cuts: &CutTopics| {
        let before = listings();
        let topic = describe_topic(&bucket, "flights", false, cuts)
            .await
            .unwrap();
        assert_eq!(topic.partitions.len(), 1);
        assert_eq!(topic.is_from_cuts, listings() - before < 20);
        topic.is_from_cuts
    };
    assert!(describe(&cuts).await);
    assert!(!describe(&names([(others[0], "other")])).await);
    let former = TopicId(Uuid::from_u128(1000));
    assert!(!describe(&names([(former, "flights")])).await);
    cuts.insert("unreadable".to_owned(), Default::default());
    assert!(!describe(&cuts).await);
}

#[tokio::test]
async fn a_restored_topic_has_its_new_name() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    let names = names([(id(0).topic_id, "flights-old")]);
    let describe = |name| describe_topic(&bucket, name, false, &names);
    assert_eq!(describe("flights-old").await.unwrap().partitions.len(), 1);
    assert!(matches!(
        describe("flights").await,
        Err(InspectError::UnknownTopic(_))
    ));
}
