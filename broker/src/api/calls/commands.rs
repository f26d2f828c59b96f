//! The handlers of `strandline undelete`, `restore`, `cut`, `drain` and `balance`, and the audit
//! lines of `strandline import`.

use serde_json::{Value, json};
use strandline_metadata::{RequestError, Undo, UndoKey};
use strandline_node::call::adapter::BALANCER_TIMEOUT_MS;
use strandline_node::call::commands::{self, Consent};
use strandline_node::call::{Refusal, unavailable};
use strandline_node::history_messages::{Cause, Undoable, Waiting};
use strandline_node::import_messages::Command;
use strandline_security::short_name;
use strandline_types::AclOperation::{AlterConfigs, Create, Describe};
use strandline_types::{AclOperation, Resource, millis_or_zero};

use crate::api::context::RequestContext;
use crate::broker::Broker;
use crate::cluster::calls::{LONG_TIMEOUT, TIMEOUT};
use crate::error_codes;
use crate::history::calls::{self, DemandCut, GiveConsent, RemoveCut};
use crate::history::listing;

/// Checks a permission. The refusal ends with `detail`, and has no name that the client may not know.
pub(super) fn require(
    context: &RequestContext,
    operation: AclOperation,
    resource: Resource<'_>,
    detail: &str,
) -> Result<(), Refusal> {
    context.require(operation, resource).map_err(|_| {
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
    entries.retain(|it| {
        topic.is_none_or(|name| it.topic == name)
            && context.may_quietly(Describe, Resource::topic(&it.topic))
    });
    if !entries.is_empty() {
        listing::add_offsets(&context.broker, &image, &mut entries).await;
    }
    entries
}

pub(super) fn find(context: &RequestContext, key: UndoKey) -> Result<Undoable, Refusal> {
    let entries = listing::undoable(&context.broker.metadata.image());
    let gone = || Refusal::Invalid("the records are already restored or purged".to_owned());
    entries
        .into_iter()
        .find(|it| it.key == key)
        .ok_or_else(gone)
}

/// Also checks the permission that depends on what has removed the records.
pub(super) async fn undo(context: &RequestContext, undo: commands::Undo) -> Result<(), Refusal> {
    let (entry, name) = (find(context, undo.key)?, undo.name.as_str());
    let (broker, topic_id) = (&*context.broker, entry.topic_id);
    let request = if entry.cause == Cause::LoweredRetention {
        require(context, AlterConfigs, Resource::topic(&entry.topic), "")?;
        Undo::RestoreRetention(topic_id)
    } else {
        if !context.may_quietly(Create, Resource::CLUSTER) {
            require(context, Create, Resource::topic(name), "'s new name")?;
        }
        let cut = listing::newest_cut(broker).await?;
        listing::offsets(broker, &broker.metadata.image(), &cut, &entry).await?;
        if entry.cause == Cause::LoweredRetentionOfCompacted && !cut.topics.contains_key(&topic_id)
        {
            // The first cut after the change makes the copy.
            broker.ask_exporter(DemandCut, LONG_TIMEOUT).await?;
        }
        Undo::RestoreTopic {
            topic_id,
            name: name.to_owned(),
        }
    };
    broker.metadata.undo(request).await.map_err(refusal)?;
    let principal = context.client.principal.to_string();
    tracing::info!(topic = entry.topic, %topic_id, new_name = short_name(name), undone = ?entry.cause, principal, "restored records from the undo window");
    Ok(())
}

pub(super) async fn purge(context: &RequestContext, key: UndoKey) -> Result<(), Refusal> {
    let (entry, principal) = (find(context, key)?, context.client.principal.to_string());
    let purged = context.broker.metadata.undo(Undo::Purge(vec![key]));
    purged.await.map_err(refusal)?;
    tracing::info!(topic = entry.topic, topic_id = %entry.topic_id, principal, "ended an undo window early: purging its records");
    Ok(())
}

pub(super) async fn list_waiting(broker: &Broker) -> Result<Vec<Waiting>, Refusal> {
    let replies = broker.ask_all(calls::Waiting).await;
    let mut all = replies.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    all.sort_by(|a, b| (&a.partition, b.is_blocked).cmp(&(&b.partition, a.is_blocked)));
    all.dedup_by(|a, b| a.partition == b.partition);
    Ok(all)
}

pub(super) async fn restore(context: &RequestContext, consent: Consent) -> Result<(), Refusal> {
    tracing::info!(
        principal = context.client.principal.to_string(),
        accepts_loss = consent.accepts_loss,
        "partitions without logs may continue from the bucket"
    );
    let replies = context.broker.ask_all(GiveConsent(consent)).await;
    replies.into_iter().collect()
}

pub(super) async fn purge_cut(context: &RequestContext, cut: u64) -> Result<(), Refusal> {
    context.broker.ask_exporter(RemoveCut(cut), TIMEOUT).await?;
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
    }
}

pub(super) fn import_change(command: &Command) -> Option<Value> {
    let change = match command {
        // A start carries credentials.
        Command::Start(it) => {
            json!({"source": it.servers, "topics": it.topics, "acls": it.copies_acls})
        }
        Command::Promote(it) if it.is_forced || it.ends.is_some() => {
            json!({"topics": it.topics, "force": it.is_forced})
        }
        Command::Cancel(topics) => json!({"topics": topics}),
        Command::Plan(_) | Command::Status | Command::Promote(_) => return None,
    };
    Some(json!({import_name(command): change}))
}

fn refusal(error: RequestError) -> Refusal {
    match error {
        RequestError::Timeout | RequestError::NotController => unavailable(error),
        RequestError::TopicAlreadyExists(_) => {
            Refusal::Invalid(format!("{error}: choose another name with --as"))
        }
        _ => Refusal::Invalid(error.to_string()),
    }
}
