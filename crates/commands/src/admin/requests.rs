//! Sends the calls that only Strandline serves, and waits for the effect of changes.

use std::time::Duration;

use strandline_client::partitions::Lookup;
use strandline_client::{Client, Error, Message, RequestMode, Result, Router, To, incomplete};
use strandline_node::call::adapter::Form;
use strandline_node::call::{Call, Refusal};

/// The error of a call that the broker does not know.
pub(super) const TOO_OLD: &str = "the broker is too old for this command: it must be Strandline; if it is, upgrade all nodes first";

/// How long a broker may wait for the controller or for its followers.
pub(super) const CHANGE_TIMEOUT_MS: i32 = 15_000;
/// How long a change waits until all brokers know it.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(2);

/// A call whose request the client can send.
pub(super) trait Remote: Call<Form: Form<Carrier: Message>> {}

impl<C: Call<Form: Form<Carrier: Message>>> Remote for C {}

/// Sends a call to any broker, with retries.
pub(super) async fn ask<C: Remote>(router: &Router, call: C) -> Result<C::Reply> {
    let step = async || send(router, To::Any, &call, RequestMode::Plain).await;
    router.retry(step).await
}

/// Like [`ask`], for a change that the cluster refuses the second time.
pub(super) async fn change<C: Remote>(router: &Router, call: C) -> Result<C::Reply> {
    let step = async || send(router, To::Any, &call, RequestMode::Plain).await;
    router.change(step).await
}

/// Sends each leader a call about its partitions, with retries, and joins the replies.
pub(super) async fn ask_leaders<T, C: Remote<Reply = Vec<T>>>(
    lookup: &Lookup<'_, Router>,
    call: impl Fn(Vec<i32>) -> C,
) -> Result<Vec<T>> {
    let step = async || {
        let mut all = Vec::new();
        for (leader, indexes) in lookup.by_leader().await? {
            all.extend(
                send(
                    lookup.client,
                    To::Broker(leader),
                    &call(indexes),
                    RequestMode::Plain,
                )
                .await?,
            );
        }
        Ok(all)
    };
    lookup.client.retry(step).await
}

/// Sends a call once.
pub(super) async fn send<C: Remote>(
    router: &Router,
    to: To<'_>,
    call: &C,
    mode: RequestMode,
) -> Result<C::Reply> {
    C::reply(router.call(to, &call.request(), mode).await?).map_err(|refusal| match refusal {
        Refusal::TooOld => Error::Refused(TOO_OLD.to_owned()),
        Refusal::Unavailable(why) => Error::MaybeDone(why),
        _ => Error::Refused(refusal.to_string()),
    })
}

/// Waits briefly, so that the next command sees a change. The change is already committed, so a
/// failure here does not matter.
pub(super) async fn await_spread(router: &Router, is_known: impl AsyncFn() -> Result<bool>) {
    let step = async || is_known().await?.then_some(()).ok_or_else(incomplete);
    let _ = router
        .clock()
        .timeout(SPREAD_TIMEOUT, router.retry(step))
        .await;
}
