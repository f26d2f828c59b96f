//! Serves a follower's fetch: records its progress, and reads its active partitions. Rules: R-1 to
//!
//!
//! **Consistency**: the leader records a follower's position only when a request arrives, and never
//! during the wait. A partition that the request does not list keeps its last position. A missed
//! change can delay a commit, but cannot commit a record that the follower lacks.

use std::collections::BTreeSet;

use strandline_hosting::{Leader, Side, Throttles};
use strandline_net::Outcome;

use crate::api::context::RequestContext;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass::{self, Pass};
use crate::api::records::fetch::plan::{Plan, Reason, plan};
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
) -> Outcome {
    let (clock, throttles) = (&context.broker.clock, context.broker.replicas.throttles());
    let mut deadline = clock.after(limits.max_wait);
    let session_watch = fetch.watch();
    let watch = session_watch.clone().unwrap_or_default();
    let mut wanted = resolve(context, &fetch, &limits, None);
    record_positions(&follower, &mut wanted, &limits);
    let has_nothing = wanted.is_empty() && session_watch.is_none();
    let mut unrecorded = BTreeSet::new();
    loop {
        let (tokens, reported) = fetch.tokens_and_reported();
        for (at, w) in wanted.iter_mut().enumerate() {
            if let Ok(partition) = &w.partition {
                w.is_throttled = Side::Leader.is_throttled(partition, follower.broker_id);
                let token = tokens.get(at).copied().unwrap_or(0);
                partition.watch(&watch, token);
                if Leader::of(partition).position_of(follower.broker_id)
                    != Some(w.fetch.fetch_offset)
                {
                    unrecorded.insert(token);
                }
            }
        }
        limits.is_over_rate =
            wanted.iter().any(|w| w.is_throttled) && !throttles.has_room(Side::Leader);
        if limits.is_over_rate {
            deadline = deadline.min(clock.after(Throttles::RETRY));
        }
        let pass = pass::read(context, &wanted, &limits).await;
        if pass.is_enough(&limits)
            || pass.has_offset_update(&reported, &limits)
            || has_nothing
            || clock.instant() >= deadline
        {
            // The follower does not repeat a position, so the next request must record these.
            unrecorded.into_iter().for_each(|token| watch.wake(token));
            charge_throttled(throttles, &pass);
            return reply::build(context, &fetch, &limits, pass);
        }
        let outcomes = pass.outcomes();
        // Release the memory for other requests while this fetch waits.
        drop(pass);
        let _ = clock.timeout_at(deadline, watch.changed()).await;
        if session_watch.is_none() {
            watch.take_changed();
        }
        fetch.refresh(&outcomes);
        wanted = resolve(context, &fetch, &limits, None);
    }
}

/// Reports the follower's fetch offset and log start offset to each partition.
fn record_positions(follower: &Sender, wanted: &mut [RequestedPartition], limits: &Limits) {
    for w in wanted {
        let (Plan::Local(..) | Plan::NoRecords(Reason::AtEnd(_))) = plan(w, limits) else {
            continue;
        };
        let (offset, log_start) = (w.fetch.fetch_offset, w.fetch.log_start_offset);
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
