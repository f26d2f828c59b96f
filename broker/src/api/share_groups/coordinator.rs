//! The steps that the APIs of share groups take on their way to the group coordinator.

use std::collections::BTreeSet;

use strandline_group_coordinator::{
    GroupError, Rejection, Reply, Request, ShareOffsetsChange, ShareOffsetsRequest,
};
use strandline_metadata::features;
use strandline_types::AclOperation::Read;
use strandline_types::{Resource, SHARE_GROUP_STATE_TOPIC, TopicId};
use strandline_wire::{ErrorCode, StrBytes};

use crate::api::context::{RequestContext, some_text, text};
use crate::broker::Broker;
use crate::cluster::auto_create;
use crate::error_codes;

/// An error code and its message.
pub(super) type Failure = (ErrorCode, Option<StrBytes>);

pub(super) fn failure(rejection: impl Into<Rejection>) -> Failure {
    let Rejection { error, message } = rejection.into();
    let message = message.unwrap_or_else(|| error.to_string());
    (error_codes::for_group(error), Some(text(message)))
}

pub(super) fn require_enabled(broker: &Broker) -> Result<(), Failure> {
    features::require_share_groups(&broker.image())
        .map_err(|why| (ErrorCode::UnsupportedVersion, some_text(why)))
}

/// Creates `__share_group_state` if it is missing.
pub(super) async fn require_state_topic(broker: &Broker) -> Result<(), Failure> {
    let created = auto_create::create_internal(broker, SHARE_GROUP_STATE_TOPIC).await;
    created.map_err(|error| {
        let why = format!("cannot create {SHARE_GROUP_STATE_TOPIC}: {error}");
        (ErrorCode::CoordinatorNotAvailable, some_text(why))
    })
}

/// Returns the id and the partition count of a topic whose offsets the client may change.
pub(super) fn readable_topic(
    context: &RequestContext,
    name: &str,
) -> Result<(TopicId, usize), ErrorCode> {
    context.require(Read, Resource::topic(name))?;
    let image = context.broker.image();
    let topic = image.topics().by_name(name);
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok((topic.id(), topic.partitions().len()))
}

/// Changes a group's offsets. Returns the topics that the coordinator has skipped.
pub(super) async fn change_offsets(
    broker: &Broker,
    group_id: &str,
    change: ShareOffsetsChange,
) -> Result<BTreeSet<TopicId>, Failure> {
    require_enabled(broker)?;
    if matches!(change, ShareOffsetsChange::Alter(_)) {
        require_state_topic(broker).await?;
    }
    let group_id = group_id.to_owned();
    let request = Request::ShareOffsets(ShareOffsetsRequest { group_id, change });
    match broker.groups.submit(request).await.map_err(failure)? {
        Reply::ShareOffsets(outcome) => outcome.map_err(failure),
        _ => Err(failure(GroupError::UnknownServerError)),
    }
}
