//! The permissions for a group's dead-letter settings.
//!
//! Brokers read the failed records and write their letters without a check. So the client that changes
//! these settings needs the permissions. The group can later subscribe to any topic, so copies need Read on all.

use std::sync::Arc;

use strandline_metadata::{ConfigAlteration, ConfigResource, altered};
use strandline_types::AclOperation::{Alter, AlterConfigs, Read, Write};
use strandline_types::{Resource, ResourceType};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::cluster::configs::Validator;
use crate::error_codes::{Failure, failure};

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
    let name = new.deadletterqueue_topic_name.as_ref();
    let new_name = name.filter(|_| name != old.deadletterqueue_topic_name.as_ref());
    if let Some(topic) = new_name.map(|it| Resource::topic(it))
        && !context.may_quietly(AlterConfigs, topic)
    {
        let why = "errors.deadletterqueue.topic.name needs Write or AlterConfigs on that topic";
        context
            .require(Write, topic)
            .map_err(|code| (code, why.to_owned()))?;
    }
    let starts_copies = new.deadletterqueue_copy_record_enable
        && (new_name.is_some() || !old.deadletterqueue_copy_record_enable);
    if starts_copies {
        let why = "dead letters would copy the records of any topic that this group reads, so this needs Read on all topics or Alter on the cluster: \
            ask an administrator, or leave errors.deadletterqueue.copy.record.enable off";
        // The commands hide the message of a denial, and the user needs this one.
        require_all_topics(context).map_err(|_| (ErrorCode::PolicyViolation, why.to_owned()))?;
    }
    Ok(())
}

/// Requires an ACL that allows Read on `*`, and no denial on a name or prefix.
fn require_all_topics(context: &RequestContext) -> Result<(), ErrorCode> {
    context.require_some_acl(Read, Resource::topic("*"))?;
    let image = context.broker.metadata.image();
    let patterns = image.acls().iter().map(|it| it.0);
    let mut topics = patterns.filter(|it| it.kind == ResourceType::Topic);
    topics.try_for_each(|it| context.require(Read, it))
}
