//! Tests of the offsets that a group gets for added partitions (G-65).

use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::StrBytes;
use strandline_wire::messages as m;

use crate::tests::model::late_commits::{GROUP, commit, commit_as, world};
use crate::tests::model::world::World;

fn name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str("t"))
}

async fn grow(world: &World, count: i32) {
    let topic = m::create_partitions_request::CreatePartitionsTopic::default()
        .with_name(name())
        .with_count(count)
        .with_assignments(None);
    let request = m::CreatePartitionsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(60_000);
    let response: m::CreatePartitionsResponse = world.call(3, &request).await;
    assert_eq!(response.results[0].error_code, 0);
}

/// Writes three records to a partition, and deletes the first two.
async fn write_and_trim(world: &World, index: i32) {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    for _ in 0..3 {
        builder
            .append(world.now_ms(), None, Some(b"x"), &[])
            .unwrap();
    }
    let partition = m::produce_request::PartitionProduceData::default()
        .with_index(index)
        .with_records(Some(builder.build().unwrap().to_bytes()));
    let topic = m::produce_request::TopicProduceData::default()
        .with_name(name())
        .with_partition_data(vec![partition]);
    let request = m::ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![topic]);
    let _: m::ProduceResponse = world.call(9, &request).await;
    let partition = m::delete_records_request::DeleteRecordsPartition::default()
        .with_partition_index(index)
        .with_offset(2);
    let topic = m::delete_records_request::DeleteRecordsTopic::default()
        .with_name(name())
        .with_partitions(vec![partition]);
    let request = m::DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(30_000);
    let response: m::DeleteRecordsResponse = world.call(2, &request).await;
    assert_eq!(response.topics[0].partitions[0].low_watermark, 2);
}

/// Without `indexes`, asks for all offsets.
async fn offsets(world: &World, group: &'static str, indexes: Option<&[i32]>) -> Vec<i64> {
    let topic = |indexes: &[i32]| {
        let topic = m::offset_fetch_request::OffsetFetchRequestTopic::default();
        vec![
            topic
                .with_name(name())
                .with_partition_indexes(indexes.to_vec()),
        ]
    };
    let request = m::OffsetFetchRequest::default()
        .with_group_id(StrBytes::from_static_str(group).into())
        .with_topics(indexes.map(topic));
    let response: m::OffsetFetchResponse = world.call(7, &request).await;
    assert_eq!(response.error_code, 0);
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|it| it.committed_offset).collect()
}

#[tokio::test]
async fn an_earlier_group_starts_at_the_first_remaining_record() {
    let mut world = world().await;
    assert_eq!(commit(&world, 5).await, 0);
    grow(&world, 3).await;
    assert_eq!(commit_as(&world, "later", 5).await, 0);
    write_and_trim(&world, 1).await;
    for _ in 0..2 {
        let named = Some(&[0, 1, 2, 3][..]);
        assert_eq!(offsets(&world, GROUP, named).await, [5, 2, 0, -1]);
        assert_eq!(offsets(&world, GROUP, None).await, [5, 2, 0]);
        assert_eq!(offsets(&world, "later", named).await, [5, -1, -1, -1]);
        world.restart().await;
        world.wait_for_group_coordinator(GROUP).await;
    }
}
