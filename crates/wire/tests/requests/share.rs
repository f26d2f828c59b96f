//! Builds test requests for share groups.

use strandline_wire::messages::{
    self as m, alter_share_group_offsets_request as alter,
    delete_share_group_offsets_request as delete, describe_share_group_offsets_request as describe,
    share_acknowledge_request as acknowledge, share_fetch_request as fetch,
};

use crate::filler::Filler;

pub(crate) fn share_heartbeat(f: &mut Filler<'_>) -> m::ShareGroupHeartbeatRequest {
    fill!(m::ShareGroupHeartbeatRequest {
        group_id => f.text().into(),
        member_id => f.text(),
        member_epoch => f.int32(),
        rack_id => f.some_text(),
        subscribed_topic_names => f.some_list(|f| f.text().into()),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_describe(f: &mut Filler<'_>) -> m::ShareGroupDescribeRequest {
    fill!(m::ShareGroupDescribeRequest {
        group_ids => f.list(|f| f.text().into()),
        include_authorized_operations => f.bool(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_fetch(f: &mut Filler<'_>) -> m::ShareFetchRequest {
    let batch = |f: &mut Filler<'_>| {
        fill!(fetch::AcknowledgementBatch {
            first_offset => f.int64(),
            last_offset => f.int64(),
            acknowledge_types => f.list(Filler::int8),
            unknown_tagged_fields => f.tags(),
        })
    };
    let partition = |f: &mut Filler<'_>| {
        fill!(fetch::FetchPartition {
            partition_index => f.int32(),
            acknowledgement_batches => f.list(batch),
            unknown_tagged_fields => f.tags(),
        })
    };
    let topic = |f: &mut Filler<'_>| {
        fill!(fetch::FetchTopic {
            topic_id => f.uuid(),
            partitions => f.list(partition),
            unknown_tagged_fields => f.tags(),
        })
    };
    let forgotten = |f: &mut Filler<'_>| {
        fill!(fetch::ForgottenTopic {
            topic_id => f.uuid(),
            partitions => f.list(Filler::int32),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(m::ShareFetchRequest {
        group_id => f.some_text().map(Into::into),
        member_id => f.some_text(),
        share_session_epoch => f.int32(),
        is_renew_ack if f.version >= 2 => f.bool(),
        topics => f.list(topic),
        max_wait_ms => f.int32(),
        min_bytes => f.int32(),
        max_bytes => f.int32(),
        max_records => f.int32(),
        batch_size => f.int32(),
        share_acquire_mode if f.version >= 2 => f.int8(),
        forgotten_topics_data => f.list(forgotten),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_acknowledge(f: &mut Filler<'_>) -> m::ShareAcknowledgeRequest {
    let batch = |f: &mut Filler<'_>| {
        fill!(acknowledge::AcknowledgementBatch {
            first_offset => f.int64(),
            last_offset => f.int64(),
            acknowledge_types => f.list(Filler::int8),
            unknown_tagged_fields => f.tags(),
        })
    };
    let partition = |f: &mut Filler<'_>| {
        fill!(acknowledge::AcknowledgePartition {
            partition_index => f.int32(),
            acknowledgement_batches => f.list(batch),
            unknown_tagged_fields => f.tags(),
        })
    };
    let topic = |f: &mut Filler<'_>| {
        fill!(acknowledge::AcknowledgeTopic {
            topic_id => f.uuid(),
            partitions => f.list(partition),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(m::ShareAcknowledgeRequest {
        group_id => f.some_text().map(Into::into),
        member_id => f.some_text(),
        share_session_epoch => f.int32(),
        is_renew_ack if f.version >= 2 => f.bool(),
        topics => f.list(topic),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_describe_offsets(f: &mut Filler<'_>) -> m::DescribeShareGroupOffsetsRequest {
    let topic = |f: &mut Filler<'_>| {
        fill!(describe::DescribeShareGroupOffsetsRequestTopic {
            topic_name => f.text().into(),
            partitions => f.list(Filler::int32),
            unknown_tagged_fields => f.tags(),
        })
    };
    let group = |f: &mut Filler<'_>| {
        fill!(describe::DescribeShareGroupOffsetsRequestGroup {
            group_id => f.text().into(),
            topics => f.some_list(topic),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(m::DescribeShareGroupOffsetsRequest {
        groups => f.list(group),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_alter_offsets(f: &mut Filler<'_>) -> m::AlterShareGroupOffsetsRequest {
    let partition = |f: &mut Filler<'_>| {
        fill!(alter::AlterShareGroupOffsetsRequestPartition {
            partition_index => f.int32(),
            start_offset => f.int64(),
            unknown_tagged_fields => f.tags(),
        })
    };
    let topic = |f: &mut Filler<'_>| {
        fill!(alter::AlterShareGroupOffsetsRequestTopic {
            topic_name => f.text().into(),
            partitions => f.list(partition),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(m::AlterShareGroupOffsetsRequest {
        group_id => f.text().into(),
        topics => f.list(topic),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn share_delete_offsets(f: &mut Filler<'_>) -> m::DeleteShareGroupOffsetsRequest {
    let topic = |f: &mut Filler<'_>| {
        fill!(delete::DeleteShareGroupOffsetsRequestTopic {
            topic_name => f.text().into(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(m::DeleteShareGroupOffsetsRequest {
        group_id => f.text().into(),
        topics => f.list(topic),
        unknown_tagged_fields => f.tags(),
    })
}
