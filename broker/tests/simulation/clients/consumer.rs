//! The member of a consumer group. It follows one partition, and commits its position.

use std::convert::Infallible;

use strandline_wire::messages as m;
use strandline_wire::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use strandline_wire::messages::offset_fetch_response::OffsetFetchResponsePartition;

use super::Workload;
use super::client::{Client, KeyType, succeeded, text};
use super::member::joining;
use super::reader::Reader;
use crate::oracle::topics::{EVENTS, Place};
use crate::world::pause;

const GROUP: &str = "readers";
const PLACE: Place = EVENTS.place(0);

pub(super) async fn consume(workload: &Workload) {
    let mut reader = Reader::new(workload);
    loop {
        run_member(workload, &mut reader).await;
        reader.client.back_off().await;
    }
}

/// Joins, and works until the first failure.
async fn run_member(workload: &Workload, reader: &mut Reader<'_>) -> Option<Infallible> {
    let coordinator = reader.client.coordinator(GROUP, KeyType::Group).await?;
    let mut heartbeat = joining(GROUP);
    let mut position = None;
    loop {
        let response = reader.client.call(coordinator, 1, &heartbeat).await?;
        succeeded(response.error_code)?;
        heartbeat.member_epoch = response.member_epoch;
        let from = match position {
            Some(position) => position,
            None => {
                // The join has proved that this coordinator is not a deposed one.
                let commit = committed(&mut reader.client, coordinator, GROUP, PLACE).await?;
                let committed = commit.committed_offset;
                workload.commits.borrow().check(committed);
                let offsets = reader.offsets(PLACE).await?;
                committed.max(offsets.start).min(offsets.end)
            }
        };
        let leader = reader.client.leader(PLACE).await?;
        let next = reader.fetch(leader, PLACE, from, None).await?.offsets.end;
        position = Some(next);
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(PLACE.partition)
            .with_committed_offset(next);
        let topic = OffsetCommitRequestTopic::default().with_name(text(PLACE.topic.name).into());
        let commit = m::OffsetCommitRequest::default()
            .with_group_id(text(GROUP).into())
            .with_member_id(heartbeat.member_id.clone())
            .with_generation_id_or_member_epoch(heartbeat.member_epoch)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        workload.commits.borrow_mut().send(next);
        let response = reader.client.call(coordinator, 9, &commit).await?;
        succeeded(response.topics[0].partitions[0].error_code)?;
        workload.commits.borrow_mut().acknowledge_last();
        pause(0..2000).await;
    }
}

/// Returns a group's stable commit. Without one, its offset is -1.
pub(crate) async fn committed(
    client: &mut Client,
    coordinator: i32,
    group: &str,
    place: Place,
) -> Option<OffsetFetchResponsePartition> {
    let topic = OffsetFetchRequestTopic::default()
        .with_name(text(place.topic.name).into())
        .with_partition_indexes(vec![place.partition]);
    let request = m::OffsetFetchRequest::default()
        .with_group_id(text(group).into())
        .with_require_stable(true)
        .with_topics(Some(vec![topic]));
    let mut response = client.call(coordinator, 7, &request).await?;
    succeeded(response.error_code)?;
    let partition = response.topics[0].partitions.remove(0);
    succeeded(partition.error_code).map(|()| partition)
}
