//! DescribeProducers (61): the producer state of partitions. Rules: T-53.

use strandline_log::ProducerEntry;
use strandline_types::AclOperation::Read;
use strandline_types::Resource;
use strandline_wire::messages::describe_producers_request::DescribeProducersRequest;
use strandline_wire::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};

use crate::api::context::{RequestContext, some_text};
use crate::api::distinct::distinct;
use crate::api::security::access::DENIED;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeProducersRequest,
) -> DescribeProducersResponse {
    let topics = distinct(&request.topics, |topic| topic.name.clone());
    let topics = topics.map(|topic| {
        let access = context.require(Read, Resource::topic(&topic.name));
        let indexes = distinct(&topic.partition_indexes, |index| **index);
        let partitions = indexes.map(|index| {
            let out = PartitionResponse::default().with_partition_index(*index);
            if let Err(code) = access {
                return out
                    .with_error_code(code.code())
                    .with_error_message(some_text(DENIED));
            }
            let found = context.broker.replicas.by_name(&topic.name, *index);
            match found.and_then(|partition| partition.check_online().map(|()| partition)) {
                Ok(partition) => {
                    let mut producers: Vec<_> =
                        partition.log.producers().entries().into_iter().collect();
                    producers.sort_unstable_by_key(|(id, _)| *id);
                    let producers = producers.iter().map(|(id, entry)| state(*id, entry));
                    out.with_active_producers(producers.collect())
                }
                Err(error) => out.with_error_code(error_codes::for_partition(error).code()),
            }
        });
        TopicResponse::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    DescribeProducersResponse::default().with_topics(topics.collect())
}

fn state(id: i64, entry: &ProducerEntry) -> ProducerState {
    ProducerState::default()
        .with_producer_id(id.into())
        .with_producer_epoch(i32::from(entry.epoch))
        .with_last_sequence(entry.last_sequence())
        .with_last_timestamp(entry.last_timestamp)
        .with_coordinator_epoch(entry.coordinator_epoch)
        .with_current_txn_start_offset(entry.current_txn_first_offset)
}
