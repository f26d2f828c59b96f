//! The permissions for a group's dead-letter settings.
//!
//! Brokers write the letters without a check, so the client that chooses their topic needs a right on it.
//! The group can later subscribe to any topic, so `share/dead_letters/owner.rs` checks the copies.

use std::sync::Arc;

use strandline_config::{DEAD_LETTER_COPY, DEAD_LETTER_OWNER, DEAD_LETTER_TOPIC};
use strandline_metadata::{ConfigAlteration, ConfigChange, ConfigOp, ConfigResource, altered};
use strandline_types::AclOperation::{Alter, AlterConfigs, Write};
use strandline_types::Resource;
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::cluster::configs::Validator;
use crate::error_codes::{Failure, failure};
use crate::share::dead_letters::owner;

/// Fails if the change would let the client write records without the permission. Otherwise adds the
/// owner of the settings to it.
pub(crate) async fn check(
    context: &RequestContext,
    group: &ConfigResource,
    alteration: &mut ConfigAlteration,
) -> Result<(), Failure> {
    if names(alteration, DEAD_LETTER_OWNER) {
        let why = format!("only brokers can change {DEAD_LETTER_OWNER}");
        return Err((ErrorCode::InvalidConfig, why));
    }

    // Such a client can give itself any permission.
    if context.may_quietly(Alter, Resource::CLUSTER) {
        if names(alteration, DEAD_LETTER_TOPIC) {
            set_owner(alteration, None);
        }
        return Ok(());
    }
    let broker = &context.broker;
    // Another broker may just have changed the other setting.
    if !broker.controller.has_newest_image().await {
        let why = "the controller does not respond".to_owned();
        return Err((ErrorCode::RequestTimedOut, why));
    }
    let image = broker.metadata.image();
    let config = broker.config.get();
    let validator = Validator::new(Arc::clone(&broker.config));
    let wanted = altered(&image, group, alteration, &validator).map_err(|error| failure(&error))?;
    let stored = image.configs().get(group).map(AsRef::as_ref);
    let [old, new] = [stored, Some(&wanted)].map(|settings| config.share_groups.of_group(settings));
    let name = new.deadletterqueue_topic_name.as_ref();
    let new_name = name.filter(|_| name != old.deadletterqueue_topic_name.as_ref());
    if let Some(topic) = new_name.map(|name| Resource::topic(name))
        && !context.may_quietly(AlterConfigs, topic)
    {
        let why = "errors.deadletterqueue.topic.name needs Write or AlterConfigs on that topic";
        context
            .require(Write, topic)
            .map_err(|code| (code, why.to_owned()))?;
    }
    if let ConfigAlteration::Incremental(changes) = alteration {
        // A repeated value passes no check, so it must not reverse a concurrent change.
        let keeps_copies =
            old.deadletterqueue_copy_record_enable && new.deadletterqueue_copy_record_enable;
        changes.retain(|change| match change.name.as_str() {
            DEAD_LETTER_TOPIC => name.is_none() || new_name.is_some(),
            DEAD_LETTER_COPY => !keeps_copies,
            _ => true,
        });
    }
    let starts_copies =
        new.deadletterqueue_copy_record_enable && !old.deadletterqueue_copy_record_enable;
    if new_name.is_some() || starts_copies {
        let client = &context.client;
        set_owner(
            alteration,
            Some(owner::encode(&client.principal, client.peer.ip())),
        );
    } else if names(alteration, DEAD_LETTER_TOPIC) {
        // Both are written together, so a concurrent change cannot pair the topic with another owner.
        let kept = name
            .and(stored)
            .and_then(|settings| settings.get(DEAD_LETTER_OWNER));
        set_owner(alteration, kept.cloned());
    }
    Ok(())
}

fn names(alteration: &ConfigAlteration, name: &str) -> bool {
    match alteration {
        ConfigAlteration::Incremental(changes) => changes.iter().any(|change| change.name == name),
        ConfigAlteration::Replace(entries) => entries.iter().any(|entry| entry.0 == name),
    }
}

fn set_owner(alteration: &mut ConfigAlteration, value: Option<String>) {
    let name = DEAD_LETTER_OWNER.to_owned();
    match alteration {
        ConfigAlteration::Incremental(changes) => {
            let op = value.as_ref().map_or(ConfigOp::Delete, |_| ConfigOp::Set);
            changes.push(ConfigChange { name, op, value });
        }
        ConfigAlteration::Replace(entries) => {
            entries.extend(value.map(|owner| (name, Some(owner))))
        }
    }
}
