//! Sends the calls that only Strandline serves, and waits for the effect of changes.

use std::time::Duration;

use strandline_calls::commands::ListRewinds;
use strandline_calls::history::Rewinds;
use strandline_calls::{Call, Refusal};
pub(super) use strandline_client::features_request;
use strandline_client::partitions::Lookup;
use strandline_client::{
    Client, Error, RequestMode, Result, Router, To, calls, incomplete, rewinds,
};

/// The error of a call that the broker does not know.
pub(super) const TOO_OLD: &str = "the broker is too old for this command: it must be Strandline; if it is, upgrade all nodes first";

/// How long a broker may wait for the controller or for its followers.
pub(super) const CHANGE_TIMEOUT_MS: i32 = 15_000;
/// How long a change waits until all brokers know it.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends a call to any broker, with retries.
pub(super) async fn ask<C: Call>(router: &Router, call: C) -> Result<C::Reply> {
    let step = async || send(router, To::Any, &call, RequestMode::Plain).await;
    router.retry(step).await
}

/// Like [`ask`], for a change that the cluster refuses the second time.
pub(super) async fn change<C: Call>(router: &Router, call: C) -> Result<C::Reply> {
    let step = async || send(router, To::Any, &call, RequestMode::Plain).await;
    router.change(step).await
}

/// Sends each leader a call about its partitions, with retries, and joins the replies.
pub(super) async fn ask_leaders<T, C: Call<Reply = Vec<T>>>(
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
pub(super) async fn send<C: Call>(
    router: &Router,
    to: To<'_>,
    call: &C,
    mode: RequestMode,
) -> Result<C::Reply> {
    let level = router.metadata_level(to).await?;
    let reply = Box::pin(calls::send(router, to, call, mode, level)).await?;
    reply.map_err(|refusal| match refusal {
        Refusal::TooOld => Error::Refused(TOO_OLD.to_owned()),
        Refusal::Unavailable(why) => Error::MaybeDone(why),
        _ => Error::Refused(refusal.to_string()),
    })
}

/// Returns the rewinds after the one with this stamp.
pub(super) async fn rewinds_after(router: &Router, stamp: i64) -> Result<Rewinds> {
    ask(router, ListRewinds(stamp)).await.map(rewinds::sorted)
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
