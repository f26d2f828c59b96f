//! Serves a follower's fetch: records its progress, and reads its active partitions. Rules: R-1 to
//! Z-3.
//!
//! **Consistency**: the leader records a follower's position only when a request arrives, and never
//! during the wait. A partition that the request does not list keeps its last position. A missed
//! change can delay a commit, but cannot commit a record that the follower lacks.

use std::collections::BTreeSet;

use futures::FutureExt;
use strandline_fetch_session::{Interest, Token};
use strandline_hosting::{Leader, Side, Throttles, isr};
use strandline_net::Outcome;

use crate::api::context::RequestContext;
use crate::api::records::fetch::cross_zone::Route;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass::{self, Pass};
use crate::api::records::fetch::plan::{Plan, Reason, is_probe, plan};
use crate::api::records::fetch::polled::Polled;
use crate::api::records::fetch::reply;
use crate::cluster::peers::Sender;
use crate::error_codes;

/// Reads until there is something to send or the wait times out (F-6, F-8), and responds.
pub(super) async fn serve(
    context: &RequestContext,
    mut polled: Polled,
    mut limits: Limits,
    follower: Sender,
    route: Route<'_>,
) -> Outcome {
    let clock = &context.broker.clock;
    let throttles = context.broker.replicas.throttles();
    let mut deadline = clock.after(limits.max_wait);
    isr::note_fetch(
        &context.broker.replicas,
        follower.broker_id,
        clock.monotonic_ms(),
    );
    record_positions(&follower, &mut polled.wanted, &limits);
    let mut unrecorded = BTreeSet::new();
    let mut turn = None;
    loop {
        polled.subscribe(
            |wanted| match wanted.fetch.awaits_high_watermark || route.has_rounds() {
                true => Interest::All,
                false => Interest::Appended,
            },
        );
        unrecorded.extend(tokens_without_position(&follower, &polled.wanted));
        let has_throttled = mark_throttled(&follower, &mut polled.wanted);
        limits.is_over_rate = has_throttled && !throttles.has_room(Side::Leader);
        if limits.is_over_rate {
            deadline = deadline.min(clock.after(Throttles::RETRY));
        }
        limits.awaits_round = route.has_rounds() && turn.is_none();
        let pass = pass::read(context, &polled.wanted, &limits).await;
        let needs_turn = pass.has_withheld_records(&limits);
        // A round comes first, or a follower that always gets a quick response would miss all.
        if needs_turn && let Some(now) = route.turn().now_or_never() {
            turn = Some(now);
            continue;
        }
        // Without a session, nothing remembers which offsets the follower knows.
        let has_session = polled.session.session_id() != 0;
        if turn.is_some()
            || pass.is_enough(&limits)
            || has_session && pass.has_offset_update(&limits)
            || polled.has_nothing()
            || clock.instant() >= deadline
        {
            // The follower does not repeat a position, so the next request must record these.
            for token in unrecorded {
                polled.watch.wake(token);
            }
            charge_throttled(throttles, &pass);
            let turn = turn.map(|turn| (turn, pass.is_full(&limits)));
            let contents = route.weigh(&pass);
            let response = reply::build(context, &polled.session, &limits, pass);
            return route.send(response, &contents, turn).await;
        }
        // This releases the memory for other requests while the fetch waits.
        let outcomes = pass.into_outcomes();
        tokio::select! {
            biased;
            next = route.turn(), if needs_turn => turn = Some(next),
            _ = clock.timeout_at(deadline, polled.watch.changed()) => {}
        }
        polled.refresh(context, &limits, outcomes);
    }
}

/// Returns the tokens of the partitions that do not have the follower's position.
fn tokens_without_position(
    follower: &Sender,
    partitions: &[RequestedPartition],
) -> impl Iterator<Item = Token> {
    partitions.iter().filter_map(|wanted| {
        let partition = wanted.partition.as_ref().ok()?;
        let position = Leader::of(partition).position_of(follower.broker_id);
        (position != Some(wanted.fetch.fetch_offset)).then_some(wanted.token)
    })
}

/// Marks the partitions that the follower copies at a limited rate. Returns `true` if there are any.
fn mark_throttled(follower: &Sender, partitions: &mut [RequestedPartition]) -> bool {
    let mut has_throttled = false;
    for wanted in partitions {
        if let Ok(partition) = &wanted.partition {
            wanted.is_throttled = Side::Leader.is_throttled(partition, follower.broker_id);
            has_throttled |= wanted.is_throttled;
        }
    }
    has_throttled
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
