//! ShareAcknowledge (79).

use strandline_share::{Acknowledgements, CLOSE_EPOCH};
use strandline_types::TopicId;
use strandline_wire::messages::share_acknowledge_request::AcknowledgeTopic;
use strandline_wire::messages::share_acknowledge_response::{
    NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use strandline_wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use crate::api::context::{RequestContext, text};
use crate::api::records::leader_hints::LeaderHints;
use crate::api::records::share_member::{Applied, SAVE_TIMEOUT, ShareMember};
use crate::api::refusals::Refusal;
use crate::error_codes::{self, Failure};

pub(crate) async fn handle(
    context: &RequestContext,
    request: ShareAcknowledgeRequest,
) -> ShareAcknowledgeResponse {
    let served = serve(context, &request).await;
    served.unwrap_or_else(|(code, why)| request.refusal(context.version(), code, &why))
}

async fn serve(
    context: &RequestContext,
    request: &ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, Failure> {
    let group_id = request.group_id.as_ref().map(|id| id.as_str());
    let member = ShareMember::new(context, group_id, request.member_id.as_deref())?;
    let queues = &context.broker.queues;
    let epoch = request.share_session_epoch;
    queues
        .with_sessions(|sessions| sessions.advance(&member.id, epoch))
        .map_err(error_codes::for_share_session)?;
    let applied: Vec<_> = request
        .topics
        .iter()
        .map(|topic| apply(&member, topic, request.is_renew_ack))
        .collect();
    if epoch == CLOSE_EPOCH {
        queues.close_session(&member.id);
    }

    let mut response = ShareAcknowledgeResponse::default();
    let mut hints = LeaderHints::default();
    let deadline = context.broker.clock.after(SAVE_TIMEOUT);
    for (topic, applied) in request.topics.iter().zip(applied) {
        let mut out = ShareAcknowledgeTopicResponse::default().with_topic_id(topic.topic_id);
        for (index, applied) in applied {
            let mut data = PartitionData::default().with_partition_index(index);
            if let Err((code, why)) = member.confirm(applied, deadline).await {
                data.error_code = code.code();
                data.error_message = (!why.is_empty()).then(|| text(why));
                let leader = hints.leader(context, code, "", topic.topic_id, index);
                (
                    data.current_leader.leader_id,
                    data.current_leader.leader_epoch,
                ) = leader.map_or((-1, -1), |leader| (leader.leader_id, leader.leader_epoch));
            }
            out.partitions.push(data);
        }
        response.responses.push(out);
    }
    for broker in hints.endpoints(context) {
        let endpoint = NodeEndpoint::default()
            .with_node_id(broker.node_id.into())
            .with_rack(broker.rack.map(text));
        response
            .node_endpoints
            .push(endpoint.with_host(text(broker.host)).with_port(broker.port));
    }
    if context.version() >= 2 {
        response.acquisition_lock_timeout_ms = member.settings.record_lock_duration_ms;
    }
    Ok(response)
}

fn apply(
    member: &ShareMember<'_>,
    topic: &AcknowledgeTopic,
    is_renewal: bool,
) -> Vec<(i32, Applied)> {
    let applied = topic.partitions.iter().map(|partition| {
        let batches = partition.acknowledgement_batches.iter();
        let batches = batches.map(|batch| {
            (
                batch.first_offset,
                batch.last_offset,
                &*batch.acknowledge_types,
            )
        });
        let id = (TopicId(topic.topic_id), partition.partition_index);
        (
            id.1,
            member.acknowledge(id, Acknowledgements::parse(batches, is_renewal)),
        )
    });
    applied.collect()
}
