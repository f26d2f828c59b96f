//! Sends the calls that only Strandline serves.

use std::time::Duration;

use strandline_client::partitions::Lookup;
use strandline_client::{Client, Error, Message, Result, Router, Terms, To};
use strandline_node::call::{Call, Refusal, RequestOf};

/// Sends a call to any broker, with retries.
pub(super) async fn ask<C: Call>(router: &Router, call: C) -> Result<C::Reply>
where
    RequestOf<C>: Message,
{
    router
        .retry(async || send(router, To::Any, &call, None).await)
        .await
}

/// Like [`ask`], for a change that the cluster refuses the second time.
pub(super) async fn change<C: Call>(router: &Router, call: C) -> Result<C::Reply>
where
    RequestOf<C>: Message,
{
    router
        .change(async || send(router, To::Any, &call, None).await)
        .await
}

/// Sends each leader a call about its partitions, with retries, and joins the replies.
pub(super) async fn ask_leaders<T, C: Call<Reply = Vec<T>>>(
    lookup: &Lookup<'_, Router>,
    call: impl Fn(Vec<i32>) -> C,
) -> Result<Vec<T>>
where
    RequestOf<C>: Message,
{
    let step = async || {
        let mut all = Vec::new();
        for (leader, indexes) in lookup.by_leader().await? {
            all.extend(send(lookup.client, To::Broker(leader), &call(indexes), None).await?);
        }
        Ok(all)
    };
    lookup.client.retry(step).await
}

/// Sends a call once. A timeout replaces the default one.
pub(super) async fn send<C: Call>(
    router: &Router,
    to: To<'_>,
    call: &C,
    timeout: Option<Duration>,
) -> Result<C::Reply>
where
    RequestOf<C>: Message,
{
    let terms = Terms {
        timeout,
        has_topic_ids: false,
    };
    C::reply(router.call(to, &call.request(), terms).await?).map_err(|refusal| match refusal {
        Refusal::TooOld => Error::Refused("the broker is too old for this command: it must be Strandline; if it is, upgrade all nodes first".to_owned()),
        Refusal::Unavailable(why) => Error::MaybeDone(why),
        _ => Error::Refused(refusal.to_string()),
    })
}
