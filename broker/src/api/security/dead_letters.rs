//! The permissions for a group's dead-letter settings.
//!
//! Brokers read the failed records and write their letters without a check. So the client that changes
//! these settings needs the permissions, for the topics that the group has at that time.

use std::sync::Arc;

use strandline_metadata::{ConfigAlteration, ConfigResource, Image, altered};
use strandline_node::call::Refusal;
use strandline_types::AclOperation::{Alter, AlterConfigs, Read, Write};
use strandline_types::{CONSUMER_OFFSETS_TOPIC, Resource, TopicId};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::broker::Broker;
use crate::cluster::configs::Validator;
use crate::error_codes::{Failure, failure};

strandline_node::calls! {
    /// Asks for the topics of a share group. Only its coordinator returns them.
    pub(crate) QueueTopics(String) -> Option<Vec<TopicId>>, Peer "queue_topics";
}

pub(crate) fn queue_topics(broker: &Broker, group_id: &str) -> Option<Vec<TopicId>> {
    let partitions = broker.groups.share_partitions(group_id).ok()?;
    let mut topics = Vec::from_iter(partitions.into_iter().map(|it| it.0));
    topics.dedup();
    Some(topics)
}

/// Fails if the change would let the client write or read records without the permission.
pub(crate) async fn check(
    context: &RequestContext,
    group: &ConfigResource,
    alteration: &ConfigAlteration,
) -> Result<(), Failure> {
    // Such a client can give itself any permission.
    if context.may_quietly(Alter, Resource::CLUSTER) {
        return Ok(());
    }
    let broker = &context.broker;
    // Another broker may just have changed the other setting.
    if !broker.controller.has_newest_image().await {
        return Err((
            ErrorCode::RequestTimedOut,
            "the controller does not respond".to_owned(),
        ));
    }
    let (image, config) = (broker.metadata.image(), broker.config.get());
    let validator = Validator::new(Arc::clone(&broker.config));
    let wanted = altered(&image, group, alteration, &validator).map_err(|it| failure(&it))?;
    let old = config
        .share_groups
        .of_group(image.configs().get(group).map(AsRef::as_ref));
    let new = config.share_groups.of_group(Some(&wanted));
    let Some(name) = &new.deadletterqueue_topic_name else {
        return Ok(());
    };
    let (topic, is_new) = (
        Resource::topic(name),
        old.deadletterqueue_topic_name.as_ref() != Some(name),
    );
    if is_new && !context.may_quietly(AlterConfigs, topic) {
        let why = "errors.deadletterqueue.topic.name needs Write or AlterConfigs on that topic";
        context
            .require(Write, topic)
            .map_err(|code| (code, why.to_owned()))?;
    }
    let starts_copies = new.deadletterqueue_copy_record_enable
        && (is_new || !old.deadletterqueue_copy_record_enable);
    if starts_copies && context.may_quietly(Read, topic) {
        check_originals(context, &image, &group.name).await?;
    }
    Ok(())
}

async fn check_originals(
    context: &RequestContext,
    image: &Image,
    group_id: &str,
) -> Result<(), Failure> {
    let ids = topics_of(&context.broker, image, group_id).await?;
    let mut needed = Vec::from_iter(
        ids.iter()
            .filter_map(|id| Some(Resource::topic(image.topics().by_id(*id)?.name()))),
    );
    if needed.is_empty() && !context.may_quietly(Read, Resource::topic("*")) {
        needed.push(Resource::group(group_id));
    }
    let why = "this principal can read the dead letters, so copies of the records need Read on the group's topics, \
        or on the group while it has none";
    let access = needed
        .into_iter()
        .try_for_each(|it| context.require(Read, it));
    access.map_err(|code| (code, why.to_owned()))
}

async fn topics_of(
    broker: &Broker,
    image: &Image,
    group_id: &str,
) -> Result<Vec<TopicId>, Failure> {
    if image.topics().by_name(CONSUMER_OFFSETS_TOPIC).is_none() {
        return Ok(Vec::new());
    }
    let replies = broker.ask_all(QueueTopics(group_id.to_owned())).await;
    let is_upgrading = replies.iter().any(|it| matches!(it, Err(Refusal::TooOld)));
    let found = Vec::from_iter(replies.into_iter().flatten().flatten());
    if found.is_empty() && !is_upgrading {
        return Err((
            ErrorCode::RequestTimedOut,
            "the group's coordinator does not respond".to_owned(),
        ));
    }
    Ok(found.concat())
}
