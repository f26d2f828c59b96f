//! Serves a follower's fetch: records its progress, and reads its active partitions. Rules: R-1 to
//! Z-3.
//!
//! **Consistency**: the leader records a follower's position only when a request arrives, and never
//! during the wait. A partition that the request does not list keeps its last position. A missed
//! change can delay a commit, but cannot commit a record that the follower lacks.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::FutureExt;
use strandline_hosting::{Leader, Side, Throttles, Watch};
use strandline_net::Outcome;

use crate::api::context::RequestContext;
use crate::api::records::fetch::cross_zone::Route;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass::{self, Pass};
use crate::api::records::fetch::plan::{Plan, Reason, is_probe, plan};
use crate::api::records::fetch::reply;
use crate::api::records::fetch::resolve::resolve;
use crate::cluster::peers::Sender;
use crate::error_codes;
use crate::fetch_session::FetchContext;

/// Reads until there is something to send or the wait times out (F-6, F-8), and responds.
pub(super) async fn serve(
    context: &RequestContext,
    mut fetch: FetchContext,
    mut limits: Limits,
    follower: Sender,
    route: Route<'_>,
) -> Outcome {
    let clock = &context.broker.clock;
    let throttles = context.broker.replicas.throttles();
    let mut deadline = clock.after(limits.max_wait);
    let session_watch = fetch.watch();
    let watch = session_watch.clone().unwrap_or_default();
    let mut wanted = resolve(context, &fetch, &limits, None);
    record_positions(&follower, &mut wanted, &limits);
    let has_nothing = wanted.is_empty() && session_watch.is_none();
    let mut unrecorded = BTreeSet::new();
    let mut turn = None;
    loop {
        let (tokens, reported) = fetch.tokens_and_reported();
        unrecorded.extend(subscribe(&follower, &mut wanted, &watch, &tokens));
        limits.is_over_rate =
            wanted.iter().any(|w| w.is_throttled) && !throttles.has_room(Side::Leader);
        if limits.is_over_rate {
            deadline = deadline.min(clock.after(Throttles::RETRY));
        }
        limits.awaits_round = route.has_rounds() && turn.is_none();
        let pass = pass::read(context, &wanted, &limits).await;
        let needs_turn = pass.has_withheld_records(&limits);
        // A round comes first, or a follower that always gets a quick response would miss all.
        if needs_turn && let Some(now) = route.turn().now_or_never() {
            turn = Some(now);
            continue;
        }
        if turn.is_some()
            || pass.is_enough(&limits)
            || pass.has_offset_update(&reported, &limits)
            || has_nothing
            || clock.instant() >= deadline
        {
            // The follower does not repeat a position, so the next request must record these.
            unrecorded.into_iter().for_each(|token| watch.wake(token));
            charge_throttled(throttles, &pass);
            let turn = turn.map(|turn| (turn, pass.is_full(&limits)));
            let response = reply::build(context, &fetch, &limits, pass);
            return route.send(response, turn).await;
        }
        let outcomes = pass.outcomes();
        // Release the memory for other requests while this fetch waits.
        drop(pass);
        tokio::select! {
            biased;
            next = route.turn(), if needs_turn => turn = Some(next),
            _ = clock.timeout_at(deadline, watch.changed()) => {}
        }
        if session_watch.is_none() {
            watch.take_changed();
        }
        fetch.refresh(&outcomes);
        wanted = resolve(context, &fetch, &limits, None);
    }
}

/// Lets the partitions wake this fetch, and marks the throttled ones. Returns the tokens of those
/// that do not have the follower's position.
fn subscribe(
    follower: &Sender,
    wanted: &mut [RequestedPartition],
    watch: &Arc<Watch>,
    tokens: &[u64],
) -> Vec<u64> {
    let mut unrecorded = Vec::new();
    for (at, w) in wanted.iter_mut().enumerate() {
        if let Ok(partition) = &w.partition {
            w.is_throttled = Side::Leader.is_throttled(partition, follower.broker_id);
            let token = tokens.get(at).copied().unwrap_or(0);
            partition.watch(watch, token);
            if Leader::of(partition).position_of(follower.broker_id) != Some(w.fetch.fetch_offset) {
                unrecorded.push(token);
            }
        }
    }
    unrecorded
}

/// Reports the follower's fetch offset and log start offset to each partition.
fn record_positions(follower: &Sender, wanted: &mut [RequestedPartition], limits: &Limits) {
    for w in wanted.iter_mut().filter(|w| !is_probe(w)) {
        let (Plan::Local(..) | Plan::NoRecords(Reason::AtEnd(_))) = plan(w, limits) else {
            continue;
        };
        let offset = w.fetch.fetch_offset;
        let log_start = w.fetch.log_start_offset;
        let noted = w.partition.as_ref().ok().map(|partition| {
            Leader::of(partition).fetched_by(
                follower.broker_id,
                follower.broker_epoch,
                offset,
                log_start,
            )
        });
        if let Some(Err(error)) = noted {
            w.partition = Err(error_codes::for_partition(error));
        }
    }
}

/// Counts the bytes of throttled partitions towards the replication rate limit.
fn charge_throttled(throttles: &Throttles, pass: &Pass<'_>) {
    for entry in &pass.entries {
        if entry.request.is_throttled {
            throttles.spend(Side::Leader, entry.result.bytes);
        }
    }
}
