//! The questions that handlers ask the authorizer. Rules.
//!
//! `may` and `require` report a denial. `may_quietly` is for filtering a list, and for a permission
//! that has an alternative.

use strandline_metadata::{Authorizer, ConfigResourceType, Requester};
use strandline_security::{Actor, Topics, short_name};
use strandline_types::{AclOperation, Operations, Resource, ResourceType, TopicId};
use strandline_wire::messages::TopicName;
use strandline_wire::{ErrorCode, StrBytes};
use uuid::Uuid;

use crate::api::context::{RequestContext, text};

/// The error message of a denial. It does not say whether the resource exists.
pub(crate) const DENIED: &str = "the principal is not authorized for this operation";

/// Returns the error message for the APIs in which Kafka sends none with a denial on the cluster.
pub(crate) fn message_of(code: ErrorCode, why: &str) -> Option<StrBytes> {
    (code != ErrorCode::ClusterAuthorizationFailed).then(|| text(why))
}

/// Collects a request's topics for [`RequestContext::require_about`].
pub(crate) fn named<'a>(names: impl IntoIterator<Item = &'a TopicName>) -> Topics {
    let names = names.into_iter().filter(|name| !name.is_empty());
    names.map(|name| short_name(name).to_owned()).collect()
}

impl RequestContext {
    /// Returns the operations that the client may perform on a resource.
    pub(crate) fn operations(&self, resource: Resource<'_>) -> Operations {
        self.authorizer().map_or(Operations::ALL, |authorizer| {
            let image = self.broker.image();
            authorizer.operations(image.acls(), self.requester(), resource)
        })
    }

    pub(crate) fn may_quietly(&self, operation: AclOperation, resource: Resource<'_>) -> bool {
        self.operations(resource).contains(operation)
    }

    pub(crate) fn may(&self, operation: AclOperation, resource: Resource<'_>) -> bool {
        self.require(operation, resource).is_ok()
    }

    /// Like `may`, but returns the error code for the type of the resource.
    pub(crate) fn require(
        &self,
        operation: AclOperation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        self.require_about(operation, resource, Topics::new)
    }

    /// Like `require`, for a request about topics. A denial's audit line names them, whatever its resource is.
    pub(crate) fn require_about(
        &self,
        operation: AclOperation,
        resource: Resource<'_>,
        topics: impl FnOnce() -> Topics,
    ) -> Result<(), ErrorCode> {
        if self.may_quietly(operation, resource) {
            return Ok(());
        }
        Err(self.deny(operation, resource, topics))
    }

    /// Returns the names of the topics that exist among these.
    pub(crate) fn names_of(&self, ids: impl IntoIterator<Item = Uuid>) -> Topics {
        let image = self.broker.image();
        let topics = ids
            .into_iter()
            .filter_map(|id| image.topics().by_id(TopicId(id)));
        topics.map(|topic| topic.name().to_string()).collect()
    }

    /// Denies what only `allow.everyone.if.no.acl.found` would allow.
    pub(crate) fn require_some_acl(
        &self,
        operation: AclOperation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        let is_exempt = self
            .authorizer()
            .is_none_or(|authorizer| authorizer.is_super_user(&self.client.principal));
        if is_exempt || self.broker.image().acls().covers(resource) {
            return Ok(());
        }
        Err(self.deny(operation, resource, Topics::new))
    }

    /// Like `require`, for Produce and Fetch. It uses the connection's earlier decisions, and finds
    /// the topic by `id` unless that is zero.
    pub(crate) fn require_for_records(
        &self,
        operation: AclOperation,
        name: &str,
        id: Uuid,
    ) -> Result<(), ErrorCode> {
        let Some(authorizer) = self.authorizer() else {
            return Ok(());
        };
        let image = self.broker.image();
        let acls = image.acls();
        let id = TopicId(id);
        let topic = || match id.is_zero() {
            true => Some(Resource::topic(name)),
            false => Some(Resource::topic(image.topics().by_id(id)?.name())),
        };
        let decide = || Some(authorizer.operations(acls, self.requester(), topic()?));
        let allowed = self
            .shared
            .decisions
            .lock()
            .get_or_decide(acls, id, name, decide);
        if allowed.is_some_and(|allowed| allowed.contains(operation)) {
            return Ok(());
        }
        Err(topic().map_or(ErrorCode::UnknownTopicId, |topic| {
            self.deny(operation, topic, Topics::new)
        }))
    }

    /// Like `require`, for the settings of a resource with the type id of the config APIs (D-30).
    pub(crate) fn require_for_settings(
        &self,
        operation: AclOperation,
        kind: i8,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let resource = match ConfigResourceType::from_id(kind) {
            Some(ConfigResourceType::Topic) => Resource::topic(name),
            Some(ConfigResourceType::Group) => Resource::group(name),
            _ => Resource::CLUSTER,
        };
        self.require(operation, resource)
    }

    /// Returns `true` if there is a topic name that the client may write to.
    pub(crate) fn may_write_any_topic(&self) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let image = self.broker.image();
            let client = self.requester();
            authorizer.allows_any(
                image.acls(),
                client,
                AclOperation::Write,
                ResourceType::Topic,
            )
        })
    }

    /// Returns `true` if the client may describe every possible resource of this type.
    pub(crate) fn may_describe_all(&self, kind: ResourceType) -> bool {
        self.authorizer().is_none_or(|authorizer| {
            let image = self.broker.image();
            authorizer.allows_all(image.acls(), self.requester(), AclOperation::Describe, kind)
        })
    }

    /// Returns the client as the audit log shows it.
    pub(crate) fn actor(&self) -> Actor<'_> {
        Actor {
            principal: Some(&self.client.principal),
            peer: self.client.peer,
            listener: &self.client.listener,
            call: self.call,
        }
    }

    pub(crate) fn authorizer(&self) -> Option<&Authorizer> {
        match self.broker.replay() {
            None => self.broker.authorization.authorizer.as_ref(),
            Some(replay) => replay.authorizer(),
        }
    }

    fn requester(&self) -> Requester<'_> {
        Requester {
            principal: &self.client.principal,
            address: self.client.peer.ip(),
        }
    }

    fn deny(
        &self,
        operation: AclOperation,
        resource: Resource<'_>,
        topics: impl FnOnce() -> Topics,
    ) -> ErrorCode {
        let authorization = &self.broker.authorization;
        authorization.record_denial(
            self.actor(),
            self.header.api.name,
            operation,
            resource,
            topics,
        );
        match resource.kind {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            // CreateDelegationToken has a code of its own for a denial on a user.
            ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::ClusterAuthorizationFailed
            }
        }
    }
}
