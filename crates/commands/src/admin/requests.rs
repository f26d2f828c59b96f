//! Sends the requests that only Strandline serves; see `docs/formats/broker-requests.md`.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use strandline_balancer::messages::{self, Command, Query, Report};
use strandline_client::{CONTROLLER_TIMEOUT_MS, Client, Error, Result, Router, Terms, To};
use strandline_node::history_messages::{HISTORY_TAG, Refusal, Request, UNKNOWN_REQUEST};
use strandline_node::import_messages::Command as Import;
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, CreateTopicsResponse,
    ListPartitionReassignmentsRequest,
};
use strandline_wire::{ErrorCode, StrBytes};

const CUT_TIMEOUT: Duration = Duration::from_secs(3600);
const IMPORT_TIMEOUT: Duration = Duration::from_secs(300);

/// Sends a command to the balancer, with retries.
pub(super) async fn command(router: &Router, command: Command) -> Result<()> {
    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
        .with_unknown_tagged_fields(messages::tagged(&command));
    let step = async || {
        let it = router.send(To::Any, &request).await?;
        balancer_reply(it.error_code, it.error_message, &it.unknown_tagged_fields)
    };
    router.retry(step).await
}

/// Asks the balancer for a plan, with retries.
pub(super) async fn query(router: &Router, query: Query) -> Result<Report> {
    let request = ListPartitionReassignmentsRequest::default()
        .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_fields(messages::tagged(&query));
    let step = async || {
        let it = router.send(To::Any, &request).await?;
        balancer_reply(it.error_code, it.error_message, &it.unknown_tagged_fields)
    };
    router.retry(step).await
}

/// Sends a request of `undelete`, `restore`, `cut` or `import`, with retries.
pub(super) async fn history<T: DeserializeOwned>(router: &Router, request: &Request) -> Result<T> {
    let step = async || send(router, To::Any, request).await;
    let is_refused_twice = match request {
        Request::Import(it) => matches!(**it, Import::Promote(_) | Import::Cancel(_)),
        _ => matches!(
            request,
            Request::Undo { .. } | Request::Purge(_) | Request::PurgeCut(_)
        ),
    };
    match is_refused_twice {
        true => router.change(step).await,
        false => router.retry(step).await,
    }
}

/// Sends a request once.
pub(super) async fn send<T: DeserializeOwned>(
    router: &Router,
    to: To<'_>,
    request: &Request,
) -> Result<T> {
    let timeout = match request {
        Request::TakeCut => Some(CUT_TIMEOUT),
        Request::Import(_) => Some(IMPORT_TIMEOUT),
        _ => None,
    };
    let field = serde_json::to_vec(request).map_err(malformed)?.into();
    let request = CreateTopicsRequest::default().with_unknown_tagged_field(HISTORY_TAG, field);
    let terms = Terms {
        timeout,
        ..Terms::default()
    };
    history_reply(router.call(to, &request, terms).await?)
}

fn history_reply<T: DeserializeOwned>(response: CreateTopicsResponse) -> Result<T> {
    let field = response.unknown_tagged_fields.get(&HISTORY_TAG);
    let reply: std::result::Result<T, Refusal> =
        serde_json::from_slice(field.ok_or_else(too_old)?).map_err(malformed)?;
    reply.map_err(|refusal| match refusal {
        Refusal::Invalid(why) if why == UNKNOWN_REQUEST => too_old(),
        Refusal::Denied(why) | Refusal::Invalid(why) => Error::Refused(why),
        Refusal::Unavailable(why) => Error::MaybeDone(why),
    })
}

fn balancer_reply<T: DeserializeOwned>(
    code: i16,
    message: Option<StrBytes>,
    fields: &BTreeMap<i32, Bytes>,
) -> Result<T> {
    let message = message.map_or_else(|| format!("error {code}"), |it| it.to_string());
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => messages::read(fields)
            .ok_or_else(too_old)?
            .map_err(malformed),
        Some(ErrorCode::RequestTimedOut | ErrorCode::NotController) => {
            Err(Error::MaybeDone(message))
        }
        _ => Err(Error::Refused(message)),
    }
}

fn too_old() -> Error {
    Error::Refused("the broker is too old for this command: it must be Strandline; if it is, upgrade all nodes first".to_owned())
}

fn malformed(error: serde_json::Error) -> Error {
    Error::Refused(format!(
        "cannot convert the result from or to JSON: {error}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_lacks_a_request_is_reported_as_old() {
        let field = r#"{"Err":{"invalid":"the broker does not know this request"}}"#;
        let response =
            CreateTopicsResponse::default().with_unknown_tagged_field(HISTORY_TAG, field.into());
        let error = history_reply::<()>(response).unwrap_err();
        assert_eq!(error.to_string(), too_old().to_string());
    }
}
