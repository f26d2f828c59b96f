//! The requests of `strandline undelete`, `restore`, `cut`, `import` and `topics`, which travel in CreateTopics.

use serde_json::{Value, json};
use strandline_metadata::{RequestError, Undo, UndoKey};
use strandline_node::history_messages::{
    Cause, HISTORY_TAG, Refusal, Request, TakenCut, UNKNOWN_REQUEST, Undoable, Waiting,
};
use strandline_node::import_messages::Command;
use strandline_security::short_name;
use strandline_types::AclOperation::{Alter, AlterConfigs, Create, Delete, Describe, Read};
use strandline_types::{AclOperation, Resource};
use strandline_wire::ErrorCode;
use strandline_wire::messages::CreateTopicsResponse;

use crate::api::context::RequestContext;
use crate::api::security::audit;
use crate::history::calls::{self, Call, unavailable};
use crate::history::{listing, repair_table, upload};

/// Executes the request in the tagged field.
pub(super) async fn handle(context: &RequestContext, field: &[u8]) -> CreateTopicsResponse {
    let result = match serde_json::from_slice::<Request>(field) {
        Ok(request) => {
            let result = execute(context, &request).await;
            if let Some(target) = target(&request) {
                audit::record(context, target, code_of(&result));
            }
            result
        }
        Err(_) => Err(Refusal::Invalid(UNKNOWN_REQUEST.to_owned())),
    };
    // These types always encode. The command would reject an empty field.
    let field = serde_json::to_vec(&result).unwrap_or_default();
    CreateTopicsResponse::default().with_unknown_tagged_field(HISTORY_TAG, field.into())
}

/// Returns `None` for a request that changes nothing.
fn target(request: &Request) -> Option<Value> {
    let command = match request {
        Request::ListUndo(_)
        | Request::ListWaiting
        | Request::ListKeptCuts
        | Request::DescribeRepair(_)
        | Request::DescribeUpload(_) => return None,
        Request::Undo { key, name } => json!({"undo": {"key": key, "name": short_name(name)}}),
        Request::Upload(it) => json!({"upload": {"topic": short_name(&it.topic)}}),
        Request::RepairTable(it) => {
            json!({"repair_table": {"topic": short_name(&it.topic), "rewrite": it.must_rewrite, "recreate": it.must_recreate, "accept_loss": it.accepts_loss}})
        }
        // A start carries credentials.
        Request::Import(command) => match &**command {
            Command::Start(it) => {
                json!({"import_start": {"source": it.servers, "topics": it.topics, "acls": it.copies_acls}})
            }
            Command::Promote(it) if it.is_forced || it.ends.is_some() => {
                json!({"import_promote": {"topics": it.topics, "force": it.is_forced}})
            }
            Command::Cancel(topics) => json!({"import_cancel": {"topics": topics}}),
            Command::Plan(_) | Command::Status | Command::Promote(_) => return None,
        },
        other => json!(other),
    };
    Some(json!({"command": command}))
}

fn code_of(result: &Result<Value, Refusal>) -> Option<i16> {
    match result {
        Ok(reply) if reply["is_applied"] == false => Some(ErrorCode::InvalidRequest.code()),
        Ok(_) => Some(ErrorCode::None.code()),
        Err(Refusal::Denied(_)) => Some(ErrorCode::ClusterAuthorizationFailed.code()),
        Err(Refusal::Invalid(_)) => Some(ErrorCode::InvalidRequest.code()),
        Err(Refusal::Unavailable(_)) => None,
    }
}

fn require(
    context: &RequestContext,
    operation: AclOperation,
    resource: Resource<'_>,
    what: &str,
) -> Result<(), Refusal> {
    let denied = |_| Refusal::Denied(format!("the principal lacks {what}"));
    context.require(operation, resource).map_err(denied)
}

/// Checks the permissions that do not depend on an entry of the undo window.
fn authorize(context: &RequestContext, request: &Request) -> Result<(), Refusal> {
    match request {
        Request::ListUndo(_) | Request::Undo { .. } | Request::Purge(_) => Ok(()),
        Request::ListWaiting | Request::ListKeptCuts => require(
            context,
            Describe,
            Resource::CLUSTER,
            "DESCRIBE on the cluster",
        ),
        Request::Restore { .. } | Request::TakeCut | Request::PurgeCut(_) | Request::Import(_) => {
            require(context, Alter, Resource::CLUSTER, "ALTER on the cluster")
        }
        Request::Upload(it) => require(
            context,
            Alter,
            Resource::topic(&it.topic),
            "ALTER on the topic",
        ),
        Request::RepairTable(it) | Request::DescribeRepair(it) => require(
            context,
            Alter,
            Resource::topic(&it.topic),
            "ALTER on the topic",
        ),
        Request::DescribeUpload(it) => require(
            context,
            Describe,
            Resource::topic(&it.topic),
            "DESCRIBE on the topic",
        ),
    }
}

async fn execute(context: &RequestContext, request: &Request) -> Result<Value, Refusal> {
    let (broker, principal) = (&*context.broker, context.client.principal.to_string());
    authorize(context, request)?;
    if !broker.controller.has_newest_metadata().await {
        return Err(unavailable("the controller does not respond"));
    }
    Ok(match *request {
        Request::ListUndo(ref topic) => json!(list_undoable(context, topic.as_deref()).await),
        Request::Undo { key, ref name } => json!(undo(context, &find(context, key)?, name).await?),
        Request::Purge(key) => {
            let Undoable {
                topic, topic_id, ..
            } = find(context, key)?;
            require(
                context,
                Delete,
                Resource::topic(&topic),
                "DELETE on the topic",
            )?;
            broker
                .metadata
                .undo(Undo::Purge(vec![key]))
                .await
                .map_err(refusal)?;
            tracing::info!(topic, %topic_id, principal, "ended an undo window early: purging its records");
            Value::Null
        }
        Request::ListWaiting => {
            let replies = calls::ask_all::<Vec<Waiting>>(broker, Call::Waiting).await;
            let mut all = replies.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
            all.sort_by(|a, b| (&a.partition, b.is_blocked).cmp(&(&b.partition, a.is_blocked)));
            all.dedup_by(|a, b| a.partition == b.partition);
            json!(all)
        }
        Request::Restore { accepts_loss } => {
            tracing::info!(
                principal,
                accepts_loss,
                "partitions without logs may continue from the bucket"
            );
            let replies = calls::ask_all::<()>(broker, Call::Consent { accepts_loss }).await;
            json!(replies.into_iter().collect::<Result<(), _>>()?)
        }
        Request::Upload(ref it) => json!(upload::start(broker, it)?),
        Request::DescribeUpload(ref it) => json!(upload::describe(broker, it)?),
        Request::RepairTable(ref it) => json!(repair_table::start(broker, it)?),
        Request::DescribeRepair(ref it) => json!(repair_table::describe(broker, it)?),
        Request::Import(ref it) => {
            calls::ask_exporter(
                broker,
                Call::Import(strandline_import::Call::Command(it.clone())),
            )
            .await?
        }
        Request::TakeCut => calls::ask_exporter(broker, Call::TakeCut).await?,
        Request::ListKeptCuts => json!(listing::kept_cuts(broker).await?),
        Request::PurgeCut(cut) => {
            calls::ask_exporter::<()>(broker, Call::PurgeCut(cut)).await?;
            tracing::info!(cut, principal, "purged a kept cut");
            Value::Null
        }
    })
}

async fn list_undoable(context: &RequestContext, topic: Option<&str>) -> Vec<Undoable> {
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

fn find(context: &RequestContext, key: UndoKey) -> Result<Undoable, Refusal> {
    let entries = listing::undoable(&context.broker.metadata.image());
    let gone = || Refusal::Invalid("the records are already restored or purged".to_owned());
    entries
        .into_iter()
        .find(|it| it.key == key)
        .ok_or_else(gone)
}

async fn undo(context: &RequestContext, entry: &Undoable, name: &str) -> Result<(), Refusal> {
    let (broker, topic_id) = (&*context.broker, entry.topic_id);
    require(
        context,
        Read,
        Resource::topic(&entry.topic),
        "READ on the topic's old name",
    )?;
    let request = if entry.cause == Cause::LoweredRetention {
        require(
            context,
            AlterConfigs,
            Resource::topic(&entry.topic),
            "ALTER_CONFIGS on the topic",
        )?;
        Undo::RestoreRetention(topic_id)
    } else {
        if !context.may_quietly(Create, Resource::CLUSTER) {
            require(
                context,
                Create,
                Resource::topic(name),
                "CREATE on the topic's new name",
            )?;
        }
        let cut = listing::newest_cut(broker).await?;
        listing::offsets(broker, &broker.metadata.image(), &cut, entry).await?;
        if entry.cause == Cause::LoweredRetentionOfCompacted && !cut.topics.contains_key(&topic_id)
        {
            // The first cut after the change makes the copy.
            calls::ask_exporter::<TakenCut>(broker, Call::TakeCut).await?;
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

fn refusal(error: RequestError) -> Refusal {
    match error {
        RequestError::Timeout | RequestError::NotController => unavailable(error),
        RequestError::TopicAlreadyExists(_) => {
            Refusal::Invalid(format!("{error}: choose another name with --as"))
        }
        _ => Refusal::Invalid(error.to_string()),
    }
}
