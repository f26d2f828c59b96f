//! The handlers of `strandline undelete`, `restore`, `cut`, `cluster`, `drain` and `balance`, and the audit
//! lines of `strandline import`.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strandline_calls::commands::{
    self, BALANCER_TIMEOUT_MS, FragileTopics, LostBrokers, RestoreConsent,
};
use strandline_calls::history::{
    Cause, DeletionOutlook, Rewinds, Rewound, Torn, Undoable, Waiting,
};
use strandline_calls::import::Command;
use strandline_calls::{Refusal, unavailable};
use strandline_console::deletion_outlook;
use strandline_hosting::{is_saved, late_topics, topic_config};
use strandline_metadata::{Image, RequestError, Undo, redundancy};
use strandline_security::{Topics, short_name};
use strandline_types::AclOperation::{AlterConfigs, Create, Delete, Describe};
use strandline_types::{AclOperation, Resource, TopicName, UndoKey, millis_or_zero};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::api::security::topic_policy;
use crate::broker::Broker;
use crate::cluster::calls::{LONG_TIMEOUT, TIMEOUT};
use crate::cluster::configs;
use crate::error_codes;
use crate::history::calls::{self, DemandCut, GiveConsent, GroupsAt, RemoveCut};
use crate::history::{listing, undeleting, waiting};

/// Checks a permission. The refusal names only the type of the resource, followed by `detail`.
pub(super) fn require(
    context: &RequestContext,
    operation: AclOperation,
    resource: Resource<'_>,
    detail: &str,
) -> Result<(), Refusal> {
    require_about(context, operation, resource, detail, &Topics::new())
}

/// Like [`require`], for a call about these topics.
pub(super) fn require_about(
    context: &RequestContext,
    operation: AclOperation,
    resource: Resource<'_>,
    detail: &str,
    topics: &Topics,
) -> Result<(), Refusal> {
    context
        .require_about(operation, resource, || topics.clone())
        .map_err(|_| {
            let name = operation
                .name()
                .replace("Configs", "_Configs")
                .to_uppercase();
            let kind = resource.kind.name().to_lowercase();
            Refusal::Denied(format!("the principal lacks {name} on the {kind}{detail}"))
        })
}

pub(super) async fn list_undoable(context: &RequestContext, topic: Option<&str>) -> Vec<Undoable> {
    let image = context.broker.metadata.image();
    let mut entries = listing::undoable(&image);
    entries.retain(|entry| {
        topic.is_none_or(|name| entry.topic == name)
            && context.may_quietly(Describe, Resource::topic(&entry.topic))
    });
    if !entries.is_empty() {
        listing::add_offsets(&context.broker, &image, &mut entries).await;
    }
    let config = context.broker.config.get();
    for entry in &mut entries {
        let kept = image
            .undo()
            .topic(entry.topic_id)
            .filter(|_| entry.cause == Cause::Deletion);
        entry.unexported = kept
            .and_then(|topic| undeleting::unexported(topic, &config))
            .map(str::to_owned);
        if topic.is_some() && entry.cause == Cause::LoweredRetention {
            entry.groups = groups_beyond(context, entry).await;
        }
    }
    entries
}

/// Says what could be undone after the deletion of a topic.
pub(super) fn preview_deletion(broker: &Broker, name: &str) -> Result<DeletionOutlook, Refusal> {
    let image = broker.metadata.image();
    let missing = || Refusal::Invalid(format!("topic {} does not exist", short_name(name)));
    let topic = image.topics().by_name(name).ok_or_else(missing)?;
    Ok(deletion_outlook(&image, &broker.config.get(), topic.name()))
}

/// Returns the consumer groups that may have skipped the hidden records (H-13).
async fn groups_beyond(context: &RequestContext, entry: &Undoable) -> Vec<String> {
    let hidden = (0..)
        .zip(entry.offsets.iter().flatten())
        .filter(|partition| !partition.1.is_empty());
    let ends: Vec<_> = hidden
        .map(|(index, offsets)| (index, offsets.end))
        .collect();
    if ends.is_empty() {
        return Vec::new();
    }
    let replies = context
        .broker
        .ask_all(GroupsAt((entry.topic.clone(), ends)))
        .await;
    let mut groups: Vec<_> = replies.into_iter().flatten().flatten().collect();
    groups.retain(|group_id| context.may_quietly(Describe, Resource::group(group_id)));
    groups.sort();
    groups
}

/// Lists this broker's late topics that the caller may describe.
pub(super) fn list_late_topics(context: &RequestContext) -> BTreeMap<String, i64> {
    let mut topics = late_topics(&context.broker.replicas);
    topics.retain(|name, _| context.may_quietly(Describe, Resource::topic(name)));
    topics
}

/// Lists the topics with too few replicas that the caller may describe.
pub(super) fn list_fragile_topics(context: &RequestContext) -> FragileTopics {
    let image = context.broker.metadata.image();
    let min_in_sync = configs::min_in_sync(&context.broker.config, &image);
    let visible = |name: &TopicName| {
        let may_see = context.may_quietly(Describe, Resource::topic(name));
        may_see.then(|| name.to_string())
    };
    let blocked = redundancy::blocked_by_a_stop(&image, None, &min_in_sync);
    FragileTopics {
        blocked_by_a_stop: blocked.filter_map(visible).collect(),
        lacking_replicas: redundancy::lacking_replicas(&image)
            .filter_map(visible)
            .collect(),
        acknowledging_one_copy: redundancy::acknowledging_one_copy(&image, &min_in_sync)
            .filter_map(visible)
            .collect(),
        with_lowered_minimum: redundancy::with_lowered_minimum(&image)
            .filter_map(visible)
            .collect(),
    }
}

pub(super) fn list_rewinds(context: &RequestContext, after: i64) -> Rewinds {
    let image = context.broker.metadata.image();
    let may_see = |resource: Resource<'_>| context.may_quietly(Describe, resource);
    let partitions = image
        .rewind_history()
        .rewinds_after(after)
        .filter_map(|rewind| {
            let topic = image.topics().by_id(rewind.topic_id)?.name();
            let mut report = rewind
                .report
                .clone()
                .filter(|_| may_see(Resource::topic(topic)))?;
            report
                .lowered
                .retain(|lowered| may_see(Resource::group(&lowered.0)));
            report
                .fenced
                .retain(|id| may_see(Resource::transactional_id(id)));
            report
                .torn
                .retain(|id| may_see(Resource::transactional_id(id)));
            Some(Rewound {
                topic: topic.to_string(),
                partition: rewind.partition,
                end_offset: rewind.end_offset,
                report,
            })
        });
    Rewinds {
        last_stamp: image.rewind_history().last_stamp(),
        partitions: partitions.collect(),
        torn: list_torn(context, &image, after),
    }
}

fn list_torn(context: &RequestContext, image: &Image, after: i64) -> Vec<Torn> {
    let may_see = |resource: Resource<'_>| context.may_quietly(Describe, resource);
    let lists = image.rewind_history().all_torn().filter_map(|list| {
        let topic = image.topics().by_id(list.topic_id)?.name();
        let mut commits = list.commits.clone();
        commits.retain(|commits| commits.stamp > after);
        for commits in &mut commits {
            commits
                .transactional_id
                .take_if(|id| !may_see(Resource::transactional_id(id)));
        }
        (!commits.is_empty() && may_see(Resource::topic(topic))).then(|| Torn {
            topic: topic.to_string(),
            partition: list.partition,
            commits,
            unlisted: list.unlisted,
        })
    });
    lists.collect()
}

pub(super) fn find(context: &RequestContext, key: UndoKey) -> Result<Undoable, Refusal> {
    let entries = listing::undoable(&context.broker.metadata.image());
    let gone = || Refusal::Invalid("the records are already restored or purged".to_owned());
    entries
        .into_iter()
        .find(|entry| entry.key == key)
        .ok_or_else(gone)
}

/// Also checks the permission that depends on what has removed the records. With `replaces`, the topic
/// that has the name is deleted first.
pub(super) async fn undo(
    context: &RequestContext,
    undo: commands::Undo,
    replaces: bool,
) -> Result<(), Refusal> {
    let entry = find(context, undo.key)?;
    let name = undo.name.as_str();
    let broker = &*context.broker;
    let topic_id = entry.topic_id;
    let request = if entry.cause == Cause::LoweredRetention {
        require(context, AlterConfigs, Resource::topic(&entry.topic), "")?;
        if topic_policy::binds(context) {
            topic_policy::check_earlier_retention(broker, topic_id).map_err(policy_refusal)?;
        }
        Undo::RestoreRetention(topic_id)
    } else {
        if !context.may_quietly(Create, Resource::CLUSTER) {
            require(context, Create, Resource::topic(name), "'s new name")?;
        }
        // A reader could otherwise give up the last records, or purge the only copy under another name.
        if (name != entry.topic || undo.accepts_loss)
            && !context.may_quietly(Delete, Resource::CLUSTER)
        {
            require(
                context,
                Delete,
                Resource::topic(&entry.topic),
                "'s old name",
            )?;
        }
        let image = broker.metadata.image();
        check_new_name(context, &image, &entry, name)?;
        let replaced = image.topics().by_name(name).filter(|_| replaces);
        if let Some(replaced) = replaced {
            check_replacement(context, &image, replaced.name(), undo.accepts_loss)?;
        }
        if let Some(kept) = image.undo().topic(topic_id) {
            if topic_policy::binds(context) {
                topic_policy::check_return(broker, kept).map_err(policy_refusal)?;
            }
            let saved = undeleting::save_last_records(broker, kept).await;
            saved.or_else(|refusal| {
                if undo.accepts_loss {
                    Ok(())
                } else {
                    Err(refusal)
                }
            })?;
        }
        let cut = listing::newest_cut(broker).await?;
        listing::offsets(broker, &broker.metadata.image(), &cut, &entry).await?;
        if entry.cause == Cause::LoweredRetentionOfCompacted && !cut.topics.contains_key(&topic_id)
        {
            // The first cut after the change makes the copy.
            broker.ask_cut_coordinator(DemandCut, LONG_TIMEOUT).await?;
        }
        let name = name.to_owned();
        let principal = context.client.principal.to_string();
        match replaced.map(|topic| topic.id()) {
            Some(replaced) => Undo::ReplaceTopic {
                topic_id,
                replaced,
                principal,
            },
            None => Undo::RestoreTopic { topic_id, name },
        }
    };
    broker.metadata.undo(request).await.map_err(refusal)?;
    let principal = context.client.principal.to_string();
    tracing::info!(topic = entry.topic, %topic_id, new_name = short_name(name), undone = ?entry.cause, principal, "restored records from the undo window");
    if entry.cause == Cause::LoweredRetention {
        // A rebuild from the last cut would lower the retention again. The next regular cut repeats a failed one.
        let _ = broker
            .clock
            .timeout(TIMEOUT, broker.ask_cut_coordinator(DemandCut, TIMEOUT))
            .await;
    } else if let Some(tables) = broker.tables.get() {
        tables.guard().await_restored(topic_id, &entry.topic).await;
    }
    Ok(())
}

/// ACLs belong to a name, so another name could open the records to all clients.
fn check_new_name(
    context: &RequestContext,
    image: &Image,
    entry: &Undoable,
    name: &str,
) -> Result<(), Refusal> {
    let has_acls = |name: &str| image.acls().covers(Resource::topic(name));
    let kept = image.undo().topic(entry.topic_id);
    let was_closed = has_acls(&entry.topic) || kept.is_some_and(|topic| topic.had_acls);
    let is_open = context.authorizer().is_some()
        && context.broker.config.get().settings.allows_without_acl
        && !has_acls(name);
    if name != entry.topic && was_closed && is_open {
        return Err(Refusal::Invalid(format!(
            "ACLs protected this topic, but '{}' has none, so allow.everyone.if.no.acl.found would open it to all clients: first add an ACL for that name",
            short_name(name)
        )));
    }
    Ok(())
}

fn check_replacement(
    context: &RequestContext,
    image: &Image,
    name: &TopicName,
    accepts_loss: bool,
) -> Result<(), Refusal> {
    if !context.may_quietly(Delete, Resource::CLUSTER) {
        require(
            context,
            Delete,
            Resource::topic(name),
            " that it would replace",
        )?;
    }
    if !context.broker.config.delete_topic_enable() {
        return Err(Refusal::Invalid(
            "--replace deletes a topic, but delete.topic.enable is false".to_owned(),
        ));
    }
    let config = context.broker.config.get();
    if !accepts_loss && !is_saved(&topic_config(image, name, &config), &config) {
        return Err(Refusal::Invalid(format!(
            "replacing '{name}' would delete records for good, because its settings keep them out of the bucket: restore under another name, or add --accept-loss"
        )));
    }
    Ok(())
}

pub(super) async fn abandon(
    context: &RequestContext,
    gone: LostBrokers,
) -> Result<Vec<Waiting>, Refusal> {
    let broker = &*context.broker;
    let image = context.broker.metadata.image();
    if let Some(id) = gone.brokers.iter().find(|id| {
        image
            .cluster()
            .broker(**id)
            .is_some_and(|broker| !broker.fenced)
    }) {
        return Err(Refusal::Invalid(format!(
            "broker {id} is not gone: its session has not ended"
        )));
    }
    let awaiting_lost_brokers = waiting::awaiting_lost_brokers(broker, &gone.brokers).await;
    if !gone.is_dry_run && !awaiting_lost_brokers.is_empty() {
        let principal = context.client.principal.to_string();
        tracing::warn!(principal, gone = ?gone.brokers, partitions = awaiting_lost_brokers.len(), "partitions give up their replicas on brokers that are gone");
        broker
            .metadata
            .abandon(gone.brokers)
            .await
            .map_err(refusal)?;
    }
    Ok(awaiting_lost_brokers)
}

pub(super) async fn purge(context: &RequestContext, key: UndoKey) -> Result<(), Refusal> {
    let entry = find(context, key)?;
    let principal = context.client.principal.to_string();
    let purged = context.broker.metadata.undo(Undo::Purge(vec![key]));
    purged.await.map_err(refusal)?;
    tracing::info!(topic = entry.topic, topic_id = %entry.topic_id, principal, "ended an undo window early: purging its records");
    Ok(())
}

pub(super) async fn list_waiting(broker: &Broker) -> Result<Vec<Waiting>, Refusal> {
    let replies = broker.ask_all(calls::Waiting).await;
    let mut all = replies.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    all.extend(waiting::awaiting_lost_brokers(broker, &[]).await);
    all.extend(waiting::starting(&broker.metadata.image()));
    all.sort_by(|a, b| (&a.partition, b.is_blocked).cmp(&(&b.partition, a.is_blocked)));
    all.dedup_by(|a, b| a.partition == b.partition);
    Ok(all)
}

pub(super) fn topics_of(partitions: &[Waiting]) -> impl Iterator<Item = String> {
    let names = partitions
        .iter()
        .filter_map(|waiting| waiting.partition.rsplit_once('-'));
    names.map(|(topic, _)| topic.to_owned())
}

/// Adds the topics that wait for the consent to `topics`.
pub(super) async fn restore(
    context: &RequestContext,
    consent: RestoreConsent,
    topics: &mut Topics,
) -> Result<(), Refusal> {
    if context.broker.authorization.audit.is_enabled() {
        let replies = context.broker.ask_all(calls::Waiting).await;
        topics.extend(topics_of(&Vec::from_iter(
            replies.into_iter().flatten().flatten(),
        )));
    }
    tracing::info!(
        principal = context.client.principal.to_string(),
        accepts_loss = consent.accepts_loss,
        "partitions without logs may continue from the bucket"
    );
    let replies = context.broker.ask_all(GiveConsent(consent)).await;
    replies.into_iter().collect::<Result<(), _>>()?;
    let unregistered = LostBrokers {
        brokers: Vec::new(),
        is_dry_run: false,
    };
    topics.extend(topics_of(&abandon(context, unregistered).await?));
    Ok(())
}

pub(super) async fn purge_cut(context: &RequestContext, cut: u64) -> Result<(), Refusal> {
    context
        .broker
        .ask_cut_coordinator(RemoveCut(cut), TIMEOUT)
        .await?;
    let principal = context.client.principal.to_string();
    tracing::info!(cut, principal, "purged a kept cut");
    Ok(())
}

/// Waits for the controller's decision about a drain or a balance.
pub(super) async fn decide(
    broker: &Broker,
    decision: impl Future<Output = Result<(), RequestError>>,
) -> Result<(), Refusal> {
    let timeout = millis_or_zero(BALANCER_TIMEOUT_MS);
    let result = broker.clock.timeout(timeout, decision).await;
    let result = result.unwrap_or(Err(RequestError::Timeout));
    result.map_err(|error| Refusal::Coded(error_codes::for_metadata(&error), error.to_string()))
}

pub(super) fn import_name(command: &Command) -> &'static str {
    match command {
        Command::Plan(_) => "import_plan",
        Command::Start(_) => "import_start",
        Command::Status => "import_status",
        Command::Promote(_) => "import_promote",
        Command::Cancel(_) => "import_cancel",
        Command::Restart(_) => "import_restart",
    }
}

pub(super) fn import_change(command: &Command) -> Option<Value> {
    let change = match command {
        // A start carries credentials.
        Command::Start(start) => {
            json!({"source": start.servers, "topics": start.topics, "acls": start.copies_acls})
        }
        Command::Promote(promotion) if promotion.is_forced || promotion.ends.is_some() => {
            let mut change = json!({"topics": promotion.topics, "force": promotion.is_forced});
            if !promotion.waived.is_empty() {
                change["waived"] = json!(promotion.waived);
            }
            change
        }
        Command::Cancel(topics) => json!({"topics": topics}),
        Command::Restart(restart) => {
            json!({"topic": restart.topic, "partitions": restart.partitions})
        }
        Command::Plan(_) | Command::Status | Command::Promote(_) => return None,
    };
    Some(json!({import_name(command): change}))
}

fn policy_refusal(error: RequestError) -> Refusal {
    match error {
        RequestError::PolicyViolation(why) => Refusal::Coded(
            ErrorCode::PolicyViolation,
            format!("{why}: ask an administrator to restore the records"),
        ),
        error => refusal(error),
    }
}

fn refusal(error: RequestError) -> Refusal {
    match error {
        RequestError::Timeout | RequestError::NotController => unavailable(error),
        RequestError::TopicAlreadyExists(_) => Refusal::Invalid(format!(
            "{error}: take the name back with --replace, or choose another with --as"
        )),
        _ => Refusal::Invalid(error.to_string()),
    }
}
