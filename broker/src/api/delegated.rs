//! Prepares the requests of the console's users for the ordinary handlers, and collects the responses.

use std::sync::Arc;

use bytes::Bytes;
use strandline_calls::{Raw, Refusal, UserRequest, unavailable};
use strandline_config::HTTP_LISTENER;
use strandline_console::CLIENT_ID;
use strandline_net::{ClientConnection, Outcome, Part};
use strandline_wire::parse_header;

use crate::api::context::{ConnectionState, RequestContext};
use crate::broker::Broker;

strandline_calls::calls! {
    /// Passes a question to the console of another broker.
    pub(crate) AskConsole(Raw) -> Raw, "console_question";
    /// Executes a request with its user's ACLs and quotas. The response has no length prefix.
    pub(crate) Delegate(UserRequest) -> Raw, "console_request";
}

pub(super) async fn answer(
    broker: &Broker,
    AskConsole(Raw(question)): AskConsole,
) -> Result<Raw, Refusal> {
    broker.running_console()?.answer(&question).await.map(Raw)
}

/// Returns the request's context and body.
pub(super) fn prepare(
    broker: &Arc<Broker>,
    request: UserRequest,
) -> Result<(RequestContext, Bytes), Refusal> {
    let UserRequest {
        principal,
        peer,
        frame,
    } = request;
    let (header, body) = parse_header(frame).map_err(unavailable)?;
    let meter = broker
        .console_quotas
        .meter(&broker.quotas, &principal, header.api.api);
    let meter = meter.map_err(|pause| Refusal::Throttled(pause.as_millis() as u64))?;
    let client = ClientConnection {
        peer,
        proxy: None,
        listener: HTTP_LISTENER.into(),
        principal,
        has_sendfile: false,
    };
    let context = RequestContext {
        broker: Arc::clone(broker),
        meter,
        usage: broker.clients.single_request(&client, CLIENT_ID),
        client,
        header,
        call: None,
        shared: Arc::new(ConnectionState {
            is_delegated: true,
            ..ConnectionState::default()
        }),
    };
    Ok((context, body))
}

/// Returns the response's frame without its length prefix.
pub(super) async fn collect(broker: &Broker, outcome: Outcome) -> Result<Raw, Refusal> {
    let (parts, _memory) = match outcome {
        Outcome::Response(parts, memory) => (parts, memory),
        Outcome::NoResponse => return Err(unavailable("the request has no response")),
        Outcome::Close(why) => return Err(unavailable(why)),
    };
    let frame = match parts.iter().any(|part| matches!(part, Part::File(_))) {
        true => broker
            .io
            .run(move || join(&parts))
            .await
            .map_err(unavailable)?,
        false => join(&parts),
    };
    Ok(Raw(frame.map_err(unavailable)?.slice(4..)))
}

fn join(parts: &[Part]) -> std::io::Result<Bytes> {
    let mut frame = Vec::new();
    parts.iter().try_for_each(|part| part.copy_to(&mut frame))?;
    Ok(frame.into())
}
