//! The member of a share group. It accepts each record that it gets.

use std::convert::Infallible;

use strandline_env::random_uuid;
use strandline_records::AbortedBatches;
use strandline_wire::messages as m;
use strandline_wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use strandline_wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use strandline_wire::messages::share_fetch_response::AcquiredRecords;

use super::Workload;
use super::client::{KeyType, succeeded, text};
use super::reader::Reader;
use crate::oracle::topics::{EVENTS, Place};
use crate::world::pause;

pub(super) const QUEUE: &str = "workers";
pub(crate) const QUEUE_PLACE: Place = EVENTS.place(1);
const ACCEPT: i8 = 1;

pub(super) async fn work_off(workload: &Workload) {
    let mut reader = Reader::new(workload);
    loop {
        run_member(workload, &mut reader).await;
        reader.client.back_off().await;
    }
}

/// Joins, and works until the first failure.
async fn run_member(workload: &Workload, reader: &mut Reader<'_>) -> Option<Infallible> {
    let topic_id = reader.client.topic(QUEUE_PLACE.topic.name).await?.topic_id;
    let coordinator = reader.client.coordinator(QUEUE, KeyType::Group).await?;
    let leader = reader.client.leader(QUEUE_PLACE).await?;
    let member = text(&random_uuid().to_string());
    let mut heartbeat = m::ShareGroupHeartbeatRequest::default()
        .with_group_id(text(QUEUE).into())
        .with_member_id(member.clone())
        .with_subscribed_topic_names(Some(vec![text(QUEUE_PLACE.topic.name).into()]));
    let partition = FetchPartition::default().with_partition_index(QUEUE_PLACE.partition);
    let topic = FetchTopic::default().with_topic_id(topic_id);
    let mut fetch = m::ShareFetchRequest::default()
        .with_group_id(Some(text(QUEUE).into()))
        .with_member_id(Some(member.clone()))
        .with_max_wait_ms(500)
        .with_min_bytes(1)
        .with_max_records(100)
        .with_batch_size(100)
        .with_topics(vec![topic.with_partitions(vec![partition])]);
    loop {
        pause(0..2000).await;
        let response = reader.client.call(coordinator, 1, &heartbeat).await?;
        succeeded(response.error_code)?;
        heartbeat.member_epoch = response.member_epoch;

        let mut response = reader.client.call(leader, 1, &fetch).await?;
        succeeded(response.error_code)?;
        fetch.share_session_epoch += 1;
        let Some(partition) = response
            .responses
            .pop()
            .and_then(|mut it| it.partitions.pop())
        else {
            continue;
        };
        succeeded(partition.error_code)?;
        let acquired = partition.acquired_records;
        let bytes = partition.records.unwrap_or_default();
        let mut records = reader
            .decode(QUEUE_PLACE, 0, bytes, AbortedBatches::new([]))
            .records;
        records.retain(|offset, _| {
            (acquired.iter()).any(|range| (range.first_offset..=range.last_offset).contains(offset))
        });
        for (offset, number) in &records {
            workload
                .ledger
                .borrow_mut()
                .locate(*number, QUEUE_PLACE, *offset);
            workload.deliveries.borrow_mut().deliver(*offset, *number);
        }
        if acquired.is_empty() {
            continue;
        }

        let topic = AcknowledgeTopic::default().with_topic_id(topic_id);
        let acknowledge = m::ShareAcknowledgeRequest::default()
            .with_group_id(Some(text(QUEUE).into()))
            .with_member_id(Some(member.clone()))
            .with_share_session_epoch(fetch.share_session_epoch)
            .with_topics(vec![topic.with_partitions(vec![accepting(&acquired)])]);
        let response = reader.client.call(leader, 1, &acknowledge).await?;
        succeeded(response.error_code)?;
        succeeded(response.responses[0].partitions[0].error_code)?;
        fetch.share_session_epoch += 1;
        for (offset, number) in records {
            workload.deliveries.borrow_mut().accept(offset, number);
        }
    }
}

fn accepting(acquired: &[AcquiredRecords]) -> AcknowledgePartition {
    let batches = acquired.iter().map(|range| {
        AcknowledgementBatch::default()
            .with_first_offset(range.first_offset)
            .with_last_offset(range.last_offset)
            .with_acknowledge_types(vec![ACCEPT])
    });
    AcknowledgePartition::default()
        .with_partition_index(QUEUE_PLACE.partition)
        .with_acknowledgement_batches(batches.collect())
}
