//! Serves the calls of commands and of other brokers.

mod clients;
mod commands;
mod dispatcher;
mod group_lag;
mod table;
mod view;

use bytes::Bytes;
use strandline_calls::Refusal;
use strandline_calls::form::Incoming;
use strandline_net::Slot;
use strandline_wire::{ResponseErrors, ThrottleTime};

use crate::api::context::{RequestContext, respond};

/// Starts a call. `response` puts its result into the form in which the call has arrived.
pub(super) fn start<R: ThrottleTime + ResponseErrors>(
    mut context: RequestContext,
    incoming: Incoming,
    response: impl FnOnce(Result<Bytes, Refusal>) -> R + Send + 'static,
) -> Slot {
    Slot::pending(async move {
        let result = table::dispatch(&mut context, &incoming).await;
        respond(&context, response(result))
    })
}
