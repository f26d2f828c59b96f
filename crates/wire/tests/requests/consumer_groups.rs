//! Builds test requests for consumer groups and their settings.

use strandline_wire::messages::{
    ConsumerGroupDescribeRequest, ListConfigResourcesRequest,
    consumer_group_heartbeat_request as heartbeat,
};

use crate::filler::Filler;

pub(crate) fn consumer_heartbeat(f: &mut Filler<'_>) -> heartbeat::ConsumerGroupHeartbeatRequest {
    let partitions = |f: &mut Filler<'_>| {
        fill!(heartbeat::TopicPartitions {
            topic_id => f.uuid(),
            partitions => f.list(Filler::int32),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(heartbeat::ConsumerGroupHeartbeatRequest {
        group_id => f.text().into(),
        member_id => f.text(),
        member_epoch => f.int32(),
        instance_id => f.some_text(),
        rack_id => f.some_text(),
        rebalance_timeout_ms => f.int32(),
        subscribed_topic_names => f.some_list(|f| f.text().into()),
        subscribed_topic_regex if f.version >= 1 => f.some_text(),
        server_assignor => f.some_text(),
        topic_partitions => f.some_list(partitions),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn consumer_describe(f: &mut Filler<'_>) -> ConsumerGroupDescribeRequest {
    fill!(ConsumerGroupDescribeRequest {
        group_ids => f.list(|f| f.text().into()),
        include_authorized_operations => f.bool(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn list_config_resources(f: &mut Filler<'_>) -> ListConfigResourcesRequest {
    fill!(ListConfigResourcesRequest {
        resource_types if f.version >= 1 => f.list(Filler::int8),
        unknown_tagged_fields => f.tags(),
    })
}
