//! Writes administrative requests to the audit log, with one line per changed resource.
//!
//! **Cancellation**: a change may be committed after its client has disconnected. Its lines are then
//! written with an unknown result.

use std::sync::Arc;

use serde_json::{Value, json};
use strandline_metadata::Image;
use strandline_security::{Actor, AuditEvent, AuditLog, Topics, short_name};
use strandline_types::TopicId;
use strandline_wire::{ErrorCode, Request};

use crate::api::context::RequestContext;

/// A request that changes the cluster.
pub(crate) trait Change: Request + Clone {
    /// Calls `line` with each target and its error code, if the response has one. A target is a JSON
    /// object. It must not contain credentials or the values of settings. [`topics_in`] must find its topics.
    fn targets(&self, response: Option<&Self::Response>, line: impl FnMut(Value, Option<i16>));

    /// Returns the topics that the request names.
    fn topics(&self) -> Topics {
        let mut all = Topics::new();
        self.targets(None, |target, _| all.extend(topics_in(&target)));
        all
    }
}

/// Records a request when it is dropped.
pub(crate) struct Audited<'a, R: Change> {
    context: &'a RequestContext,
    /// `None` if there is nothing left to record.
    request: Option<R>,
    /// The metadata before the change, which still has the names of deleted topics.
    image: Arc<Image>,
}

impl<'a, R: Change> Audited<'a, R> {
    pub(crate) fn begin(context: &'a RequestContext, request: &R) -> Self {
        let is_enabled = context.broker.authorization.audit.is_enabled();
        let request = is_enabled.then(|| request.clone());
        let image = context.broker.metadata.image();
        Self {
            context,
            request,
            image,
        }
    }

    pub(crate) fn finish(mut self, response: &R::Response) {
        self.record(Some(response));
    }

    /// Writes one line for a denied request. Its response may have no error code, for example if
    /// it lists no partitions.
    pub(crate) fn deny(&mut self) {
        if let Some(request) = self.request.take() {
            record_denial(self.context, || request.topics());
        }
    }

    fn record(&mut self, response: Option<&R::Response>) {
        if let Some(request) = self.request.take() {
            request.targets(response, |mut target, code| {
                add_name(&mut target, &self.image);
                let topics = topics_in(&target);
                if let Value::Object(fields) = &mut target {
                    fields.remove("topics");
                }
                record_about(self.context, topics, target, code);
            });
        }
    }
}

impl<R: Change> Drop for Audited<'_, R> {
    fn drop(&mut self) {
        self.record(None);
    }
}

/// Completes a target that has only the id of its topic.
fn add_name(target: &mut Value, image: &Image) {
    let id = target["topic_id"].as_str();
    let id = id.and_then(|id| id.parse::<TopicId>().ok());
    if let Some(topic) = id.and_then(|id| image.topics().by_id(id))
        && target["topic"].is_null()
    {
        target["topic"] = topic.name().as_str().into();
    }
}

/// Returns the topics that a target names at any depth: directly, as a resource, or in an ACL's pattern.
pub(crate) fn topics_in(target: &Value) -> Topics {
    let Value::Object(fields) = target else {
        return Topics::new();
    };
    let resource = (target["resource_type"] == "Topic").then(|| &target["resource"]);
    let pattern = (target["kind"] == "Topic").then(|| &target["name"]);
    let listed = target["topics"].as_array().into_iter().flatten();
    let own = listed
        .chain([&target["topic"]])
        .chain(resource)
        .chain(pattern);
    let own = own.filter_map(Value::as_str);
    let nested = fields.values().flat_map(topics_in);
    own.map(|name| short_name(name).to_owned())
        .chain(nested)
        .collect()
}

/// Writes the line for one target. `code` is `None` if the result is unknown.
pub(crate) fn record(context: &RequestContext, target: Value, code: Option<i16>) {
    record_about(context, topics_in(&target), target, code);
}

/// Like [`record`], for a target that does not name all its topics.
pub(crate) fn record_about(
    context: &RequestContext,
    topics: Topics,
    target: Value,
    code: Option<i16>,
) {
    Auditor::of(context).record(topics, target, code);
}

/// Writes the line for a change that was denied as a whole.
pub(crate) fn record_denial(context: &RequestContext, topics: impl FnOnce() -> Topics) {
    Auditor::of(context).record_denial(topics);
}

/// Writes the lines of one request.
pub(crate) struct Auditor<'a> {
    pub(crate) log: &'a AuditLog,
    pub(crate) api: &'static str,
    pub(crate) actor: Actor<'a>,
}

impl<'a> Auditor<'a> {
    fn of(context: &'a RequestContext) -> Self {
        Self {
            log: &context.broker.authorization.audit,
            api: context.header.api.name,
            actor: context.actor(),
        }
    }

    pub(crate) fn record(&self, topics: Topics, target: Value, code: Option<i16>) {
        let (event, result) = match code.and_then(ErrorCode::from_code) {
            Some(ErrorCode::None) => (AuditEvent::Change, "success".to_owned()),
            // The controller may still commit the change.
            None | Some(ErrorCode::RequestTimedOut | ErrorCode::NotController) => {
                (AuditEvent::Change, "unknown".to_owned())
            }
            Some(code) => (AuditEvent::FailedChange, format!("{code:?}")),
        };
        self.write(event, || topics, target, &result);
    }

    pub(crate) fn record_denial(&self, topics: impl FnOnce() -> Topics) {
        self.write(AuditEvent::FailedChange, topics, Value::Null, "denied");
    }

    fn write(
        &self,
        event: AuditEvent,
        topics: impl FnOnce() -> Topics,
        target: Value,
        result: &str,
    ) {
        let details = || json!({"api": self.api, "target": target, "result": result});
        self.log.record_about(event, self.actor, topics, details);
    }
}
