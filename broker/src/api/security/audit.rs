//! Writes administrative requests to the audit log, with one line per changed resource.
//!
//! **Cancellation**: a change may be committed after its client has disconnected. Its lines are then
//! written with an unknown result.

use serde_json::{Value, json};
use strandline_security::AuditEvent;
use strandline_wire::{ErrorCode, Request};

use crate::api::context::RequestContext;

/// A request that changes the cluster.
pub(crate) trait Change: Request + Clone {
    /// Calls `line` with each target and its error code, if the response has one. A target is a JSON
    /// object. It must not contain credentials or the values of settings.
    fn targets(&self, response: Option<&Self::Response>, line: impl Fn(Value, Option<i16>));
}

/// Records a request when it is dropped.
pub(crate) struct Audited<'a, R: Change> {
    context: &'a RequestContext,
    /// `None` if there is nothing left to record.
    request: Option<R>,
}

impl<'a, R: Change> Audited<'a, R> {
    pub(crate) fn begin(context: &'a RequestContext, request: &R) -> Self {
        let is_enabled = context.broker.authorization.audit.is_enabled();
        let request = is_enabled.then(|| request.clone());
        Self { context, request }
    }

    pub(crate) fn finish(mut self, response: &R::Response) {
        self.record(Some(response));
    }

    /// Writes one line for a denied request. Its response may have no error code, for example if
    /// it lists no partitions.
    pub(crate) fn deny(&mut self) {
        self.request = None;
        record_denial(self.context);
    }

    fn record(&mut self, response: Option<&R::Response>) {
        if let Some(request) = self.request.take() {
            request.targets(response, |target, code| record(self.context, target, code));
        }
    }
}

impl<R: Change> Drop for Audited<'_, R> {
    fn drop(&mut self) {
        self.record(None);
    }
}

/// Writes the line for one target. `code` is `None` if the result is unknown.
pub(crate) fn record(context: &RequestContext, target: Value, code: Option<i16>) {
    let (event, result) = match code.and_then(ErrorCode::from_code) {
        Some(ErrorCode::None) => (AuditEvent::Change, "success".to_owned()),
        // The controller may still commit the change.
        None | Some(ErrorCode::RequestTimedOut | ErrorCode::NotController) => {
            (AuditEvent::Change, "unknown".to_owned())
        }
        Some(code) => (AuditEvent::FailedChange, format!("{code:?}")),
    };
    write(context, event, target, &result);
}

/// Writes the line for a change that was denied as a whole.
pub(crate) fn record_denial(context: &RequestContext) {
    write(context, AuditEvent::FailedChange, Value::Null, "denied");
}

fn write(context: &RequestContext, event: AuditEvent, target: Value, result: &str) {
    let details = || json!({"api": context.header.api.name, "target": target, "result": result});
    let audit = &context.broker.authorization.audit;
    audit.record(event, context.actor(), details);
}
