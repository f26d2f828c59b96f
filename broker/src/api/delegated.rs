//! Prepares the requests of the console's users for the ordinary handlers, and collects the responses.

use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use strandline_config::HTTP_LISTENER;
use strandline_console::{CallFailure, Caller};
use strandline_net::{ClientConnection, Outcome, Part};
use strandline_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use strandline_wire::{Api, parse_header};

use crate::api::context::RequestContext;
use crate::broker::Broker;
use crate::cluster::envelope::{self, Envelope, failure};

/// Executes a request frame as a caller.
pub(crate) type Execute =
    fn(&Arc<Broker>, Caller, Bytes) -> BoxFuture<'_, Result<Bytes, CallFailure>>;

/// Serves another broker's console. The gate has checked ClusterAction.
pub(super) async fn serve(
    context: &RequestContext,
    request: &DescribeLogDirsRequest,
    execute: Execute,
) -> DescribeLogDirsResponse {
    let (fields, broker) = (&request.unknown_tagged_fields, &context.broker);
    let is_broker = matches!(context.sender(fields), Ok(Some(_)));
    envelope::response(match Envelope::open(fields).filter(|_| is_broker) {
        None => Err(failure("the sender is not a registered broker")),
        Some(Envelope::Request(caller, frame)) => execute(broker, caller, frame).await,
        Some(Envelope::Question(question)) => {
            match broker.console.get().and_then(|it| it.upgrade()) {
                Some(console) => console.answer(&question).await,
                None => Err(failure("the broker is starting or stopping")),
            }
        }
    })
}

/// Returns the request's context and body.
pub(super) fn prepare(
    broker: &Arc<Broker>,
    caller: Caller,
    frame: Bytes,
) -> Result<(RequestContext, Bytes), CallFailure> {
    let (header, body) = parse_header(frame).map_err(failure)?;
    // One needs the state of a connection, and the other could nest envelopes.
    if matches!(header.api.api, Api::Produce | Api::DescribeLogDirs) {
        return Err(failure("this request cannot be delegated"));
    }
    let meter = broker
        .console_quotas
        .meter(&broker.quotas, &caller.principal, header.api.api);
    let context = RequestContext {
        broker: Arc::clone(broker),
        meter: meter.map_err(|pause| CallFailure::Throttled(pause.as_millis() as u64))?,
        client: ClientConnection {
            peer: caller.peer,
            listener: HTTP_LISTENER.into(),
            principal: caller.principal,
        },
        header,
        shared: Arc::default(),
    };
    Ok((context, body))
}

/// Returns the response's frame without its length prefix.
pub(super) async fn collect(broker: &Broker, outcome: Outcome) -> Result<Bytes, CallFailure> {
    let (parts, _memory) = match outcome {
        Outcome::Response(parts, memory) => (parts, memory),
        Outcome::NoResponse => return Err(failure("the request has no response")),
        Outcome::Close(why) => return Err(failure(why)),
    };
    let frame = match parts.iter().any(|it| matches!(it, Part::File(_))) {
        true => broker.io.run(move || join(&parts)).await.map_err(failure)?,
        false => join(&parts),
    };
    Ok(frame.map_err(failure)?.slice(4..))
}

fn join(parts: &[Part]) -> std::io::Result<Bytes> {
    let mut frame = Vec::new();
    for part in parts {
        match part {
            Part::Bytes(bytes) => frame.extend_from_slice(bytes),
            Part::Batch(batch) => {
                frame.extend_from_slice(batch.head());
                frame.extend_from_slice(batch.body());
            }
            Part::File(range) => {
                let at = frame.len();
                frame.resize(at + range.len, 0);
                range.file.read_exact_at(&mut frame[at..], range.position)?;
            }
        }
    }
    Ok(frame.into())
}
