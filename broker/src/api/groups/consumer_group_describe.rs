//! ConsumerGroupDescribe (69). Rules: N-29.

use strandline_group_coordinator::{
    ConsumerGroupDescription, ConsumerMemberDescription, GroupError, TopicAssignment,
};
use strandline_metadata::features;
use strandline_types::AclOperation::Describe;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use strandline_wire::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};
use tokio::task::coop::consume_budget;

use crate::api::context::{RequestContext, some_text, text};
use crate::api::distinct::distinct;
use crate::api::security::authorized_operations;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for id in distinct(&request.group_ids, |id| id.as_str()) {
        // Yield to other tasks, because one request may list very many groups.
        consume_budget().await;
        let out = DescribedGroup::default().with_group_id(id.clone());
        groups.push(match describe(context, id) {
            Ok(group) if request.include_authorized_operations => described(out, group)
                .with_authorized_operations(authorized_operations::of_group(context, id)),
            Ok(group) => described(out, group),
            Err((code, message)) => out
                .with_error_code(code.code())
                .with_error_message(message.map(text)),
        });
    }
    ConsumerGroupDescribeResponse::default().with_groups(groups)
}

fn describe(
    context: &RequestContext,
    id: &str,
) -> Result<ConsumerGroupDescription, (ErrorCode, Option<&'static str>)> {
    // After this error, and after GROUP_ID_NOT_FOUND, an admin client tries DescribeGroups.
    let image = context.broker.image();
    let config = context.broker.config.get();
    if features::require_consumer_groups(&image, &config).is_err() {
        return Err((ErrorCode::UnsupportedVersion, None));
    }
    let access = context.require(Describe, Resource::group(id));
    access.map_err(|code| (code, None))?;
    let group = context.broker.groups.describe_consumer_group(id);
    let group = group.map_err(|error| {
        let why = "there is no consumer group with this id";
        let why = (error == GroupError::GroupIdNotFound).then_some(why);
        (error_codes::for_group(error), why)
    })?;
    let members = group.members.iter();
    for topic in
        members.flat_map(|member| member.assignment.iter().chain(&member.target_assignment))
    {
        let why = "the group reads a topic that the principal may not describe";
        let access = context.require(Describe, Resource::topic(&topic.name));
        access.map_err(|code| (code, Some(why)))?;
    }
    Ok(group)
}

fn described(out: DescribedGroup, group: ConsumerGroupDescription) -> DescribedGroup {
    out.with_group_state(text(group.state.as_str()))
        .with_group_epoch(group.group_epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(text(group.assignor))
        .with_members(group.members.into_iter().map(member).collect())
}

fn member(member: ConsumerMemberDescription) -> Member {
    let names = member.topic_names.into_iter().map(|name| text(name).into());
    Member::default()
        .with_member_id(text(member.member_id))
        .with_instance_id(member.instance_id.map(text))
        .with_rack_id(member.rack_id.map(text))
        .with_member_epoch(member.member_epoch)
        .with_client_id(text(member.client_id))
        .with_client_host(text(member.client_host))
        .with_subscribed_topic_names(names.collect())
        .with_subscribed_topic_regex(some_text(member.topic_regex))
        .with_assignment(assignment(member.assignment))
        .with_target_assignment(assignment(member.target_assignment))
        .with_member_type(i8::from(!member.is_classic))
}

fn assignment(topics: Vec<TopicAssignment>) -> Assignment {
    let topics = topics.into_iter().map(|topic| {
        TopicPartitions::default()
            .with_topic_id(topic.id.0)
            .with_topic_name(text(topic.name).into())
            .with_partitions(topic.partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
