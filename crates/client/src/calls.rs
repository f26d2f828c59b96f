//! Sends a call in the form that the cluster's level of the metadata demands.

use strandline_calls::old_forms::{Carrier, OldCall};
use strandline_calls::{Call, Refusal, form};
use strandline_wire::Api;
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, ListPartitionReassignmentsRequest,
};

use crate::client::{Client, Message, RequestMode, To};
use crate::error::Result;

/// What a broker has responded to a call.
pub type Answer<C> = std::result::Result<<C as Call>::Reply, Refusal>;

/// Sends a call once. `level` is that of `strandline.metadata.version`, and may be stale.
pub async fn send<C: Call>(
    client: &impl Client,
    to: To<'_>,
    call: &C,
    mode: RequestMode,
    level: i16,
) -> Result<Answer<C>> {
    let Some(old) = OldCall::find(C::NAME, level) else {
        let response = client.call(to, &form::request(call), mode).await?;
        return Ok(form::reply(response).and_then(C::reply));
    };
    match old.form.api {
        Api::AlterPartitionReassignments => {
            send_old::<C, AlterPartitionReassignmentsRequest>(client, to, call, mode, old).await
        }
        Api::ListPartitionReassignments => {
            send_old::<C, ListPartitionReassignmentsRequest>(client, to, call, mode, old).await
        }
        _ => send_old::<C, CreateTopicsRequest>(client, to, call, mode, old).await,
    }
}

/// Sends a call once to any broker. Returns `None` after any failure, because the caller can do without the reply.
pub async fn try_ask<C: Call + Sync>(client: &impl Client, call: &C) -> Option<C::Reply> {
    let level = client.metadata_level(To::Any).await.ok()?;
    let answer = Box::pin(send(client, To::Any, call, RequestMode::Plain, level)).await;
    answer.ok()?.ok()
}

async fn send_old<C: Call, R: Carrier + Message>(
    client: &impl Client,
    to: To<'_>,
    call: &C,
    mode: RequestMode,
    old: OldCall,
) -> Result<Answer<C>> {
    let request = R::carry(old.write(call.encode()));
    let response = client.call(to, &request, mode).await?;
    Ok(old.form.reply::<R>(response).and_then(C::reply))
}
