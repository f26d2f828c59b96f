//! Checks a call's permission, runs its handler, and counts and audits the result.
//!
//! **Cancellation**: a change may be committed after its client has disconnected. Its audit line then
//! has an unknown result.

use bytes::Bytes;
use futures::future::BoxFuture;
use serde_json::{Value, json};
use strandline_calls::form::Incoming;
use strandline_calls::{Call, Payload, Refusal, unavailable};
use strandline_security::Topics;
use strandline_types::{AclOperation, Resource, ResourceType, UndoKey};
use strandline_wire::ErrorCode;

use crate::api::calls::commands::{find, require, require_about};
use crate::api::context::RequestContext;
use crate::api::read_only;
use crate::api::security::access::DENIED;
use crate::api::security::audit;
use crate::cluster::peers::Sender;

/// A call with its row of the table.
pub(super) trait Operation: Call + Send + Sync + 'static {
    /// Returns the name in the audit log and in the metric. It must never change.
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn permission(&self) -> Permission<'_>;

    /// Returns what the audit log records, without credentials, or `None` if the call changes nothing.
    fn change(&self) -> Option<Value> {
        None
    }

    /// Returns `true` if the reply reports that the change was rejected.
    fn is_rejected(_reply: &Self::Reply) -> bool {
        false
    }

    /// `sender` is set for [`Permission::Broker`]. A change adds the topics that only its handler finds to `topics`.
    fn handle(
        self,
        context: &RequestContext,
        sender: Option<Sender>,
        topics: &mut Topics,
    ) -> impl Future<Output = Result<Self::Reply, Refusal>> + Send;
}

/// What a call needs. With the last three, the handler also sees the controller's newest metadata.
#[derive(Clone, Copy)]
pub(super) enum Permission<'a> {
    /// ClusterAction on the cluster, and a registered broker as sender.
    Broker,
    /// An operation on the cluster. A denial looks like that of a Kafka request.
    Gate(AclOperation),
    /// Like `Gate`, for a call that stores nothing. A replay broker serves it too.
    Transient(AclOperation),
    /// An operation on a resource that need not exist.
    On(AclOperation, Resource<'a>),
    /// An operation on the topic of an entry of the undo window.
    OnEntry(AclOperation, UndoKey),
    /// The handler lists only the topics that the client may describe.
    Filtered,
    /// The reply says only what the client's own login is, and what it may do and see.
    AnyClient,
    /// A registered broker as sender, even if its login lacks ClusterAction.
    Registered,
}

impl Permission<'_> {
    /// A replay broker refuses changes, and questions about a history that only its source has.
    fn is_served_by_replay_broker(self) -> bool {
        match self {
            Self::Broker | Self::Registered | Self::AnyClient | Self::Transient(_) => true,
            Self::Gate(operation) => {
                matches!(
                    operation,
                    AclOperation::Describe | AclOperation::ClusterAction
                )
            }
            Self::On(..) | Self::OnEntry(..) | Self::Filtered => false,
        }
    }
}

pub(super) type Serving<'a> = BoxFuture<'a, Result<Bytes, Refusal>>;

pub(super) fn serve<'a, C: Operation>(
    context: &'a mut RequestContext,
    incoming: &'a Incoming,
    call: C,
) -> Serving<'a> {
    context.call = Some(call.name());
    Box::pin(async move {
        if context.broker.replay().is_some() && !call.permission().is_served_by_replay_broker() {
            return Err(read_only::refuse_call(context));
        }
        let mut record = Record::begin(context, call.change());
        let result = match record.admit(call.permission(), incoming).await {
            Ok(sender) => {
                call.handle(record.context, sender, &mut record.topics)
                    .await
            }
            Err(refusal) => Err(refusal),
        };
        record.code = match &result {
            Ok(reply) if record.change.is_some() && C::is_rejected(reply) => {
                ErrorCode::InvalidRequest
            }
            Ok(_) => ErrorCode::None,
            Err(refusal) => refusal.code(),
        };
        result.map(|reply| Payload::encode(&reply))
    })
}

/// Refuses a call that is malformed, or comes from a newer version.
pub(super) fn refuse(context: &RequestContext) -> Serving<'_> {
    Record::begin(context, None).code = Refusal::TooOld.code();
    Box::pin(async { Err(Refusal::TooOld) })
}

/// A topic's ACLs are often removed with it. That must not open its records to all clients.
fn check_former_protection(
    context: &RequestContext,
    operation: AclOperation,
    key: UndoKey,
) -> Result<(), Refusal> {
    let image = context.broker.metadata.image();
    let (UndoKey::Topic(id) | UndoKey::Retention(id)) = key;
    let Some(kept) = image.undo().topic(id).filter(|topic| topic.had_acls) else {
        return Ok(());
    };
    let access = context.require_some_acl(operation, Resource::topic(&kept.name));
    access.map_err(|_| {
        Refusal::Denied(
            "the topic had ACLs, and has none now: add them again, or use a super user".to_owned(),
        )
    })
}

/// Counts and audits a call when it is dropped.
struct Record<'a> {
    context: &'a RequestContext,
    change: Option<Value>,
    /// The topics that the call concerns, as far as they are known.
    topics: Topics,
    code: ErrorCode,
}

impl<'a> Record<'a> {
    fn begin(context: &'a RequestContext, change: Option<Value>) -> Self {
        Self {
            context,
            topics: change.iter().flat_map(audit::topics_in).collect(),
            change,
            code: ErrorCode::RequestTimedOut,
        }
    }

    async fn admit(
        &mut self,
        permission: Permission<'_>,
        incoming: &Incoming,
    ) -> Result<Option<Sender>, Refusal> {
        let context = self.context;
        match permission {
            // Delegated requests could otherwise nest.
            Permission::Broker | Permission::Registered if context.shared.is_delegated => {
                return Err(unavailable("this request cannot be delegated"));
            }
            Permission::Broker | Permission::Registered => {
                if matches!(permission, Permission::Broker) {
                    self.gate(AclOperation::ClusterAction)
                        .inspect_err(|_| context.warn_if_broker(&incoming.fields))?;
                }
                let sender = context.sender(&incoming.fields).ok().flatten();
                let unknown = || unavailable("the sender is not a registered broker");
                return sender.ok_or_else(unknown).map(Some);
            }
            Permission::AnyClient => return Ok(None),
            Permission::Gate(operation) | Permission::Transient(operation) => {
                return self.gate(operation).map(|()| None);
            }
            Permission::On(operation, resource) => {
                if resource.kind == ResourceType::Topic {
                    self.topics.insert(resource.name.to_owned());
                }
                require_about(context, operation, resource, "", &self.topics)?;
            }
            // The line names the topic even if the controller does not respond.
            Permission::OnEntry(_, key) => self
                .topics
                .extend(find(context, key).map(|entry| entry.topic)),
            Permission::Filtered => {}
        }
        if !Box::pin(context.broker.controller.has_newest_metadata()).await {
            return Err(unavailable("the controller does not respond"));
        }
        if let Permission::OnEntry(operation, key) = permission {
            let topic = find(context, key)?.topic;
            self.topics.insert(topic.clone());
            let detail = if operation == AclOperation::Read {
                "'s old name"
            } else {
                ""
            };
            require(context, operation, Resource::topic(&topic), detail)?;
            check_former_protection(context, operation, key)?;
        }
        Ok(None)
    }

    fn gate(&mut self, operation: AclOperation) -> Result<(), Refusal> {
        let topics = || self.topics.clone();
        if self
            .context
            .require_about(operation, Resource::CLUSTER, topics)
            .is_ok()
        {
            return Ok(());
        }
        if self.change.take().is_some() {
            audit::record_denial(self.context, || self.topics.clone());
        }
        Err(Refusal::Denied(DENIED.to_owned()))
    }
}

impl Drop for Record<'_> {
    fn drop(&mut self) {
        let context = self.context;
        let code = self.code;
        let name = context.call.unwrap_or("unknown");
        context.broker.metrics.requests.count_call(name, code);
        if let Some(change) = self.change.take() {
            let topics = std::mem::take(&mut self.topics);
            audit::record_about(
                context,
                topics,
                json!({"command": change}),
                Some(code.code()),
            );
        }
    }
}
