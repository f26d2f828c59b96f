//! Fetch (1), with sessions, long polling and both tiers. Rules: F-1 … F-11, F-20 … F-26, F-40 …
//! F-49, F-60 … F-67.

mod aborted;
mod budget;
mod cross_zone;
mod entry;
mod follower;
mod limits;
mod local;
mod partition_read;
mod pass;
mod plan;
mod remote;
mod replayed;
mod reply;
mod resolve;
pub(super) mod single;

use std::sync::Arc;

use strandline_hosting::{Leader, Watch};
use strandline_net::Outcome;
use strandline_types::AclOperation::ClusterAction;
use strandline_types::{Resource, TopicId};
use strandline_wire::messages::FetchRequest;
use strandline_wire::{ErrorCode, FetchResponseHead, encode_fetch_response};

use crate::api::context::RequestContext;
use crate::api::records::fetch::cross_zone::Route;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass::Pass;
use crate::api::records::fetch::plan::{Plan, plan};
use crate::api::records::fetch::resolve::resolve;
use crate::cluster::peers::Sender;
use crate::error_codes;
use crate::fetch_session::{PartitionFetch, PartitionKey, SessionRequest};
use crate::security::quotas::Meter;

pub(crate) async fn handle(
    context: &RequestContext,
    request: FetchRequest,
    body_bytes: usize,
) -> Outcome {
    let broker = &context.broker;
    let now_ms = broker.clock.monotonic_ms();
    let follower = follower(context, &request);
    let mut session = session_request(context, &request, &follower);
    let meter = context
        .meter
        .as_ref()
        .filter(|_| matches!(follower, Ok(None)));
    let throttle_time_ms = meter.map_or(0, |meter| meter.begin_fetch());
    if throttle_time_ms > 0 && session.epoch == 0 {
        // F-46: a throttled full fetch opens no session.
        session.epoch = -1;
    }
    let fetch = match broker.sessions.begin(session, now_ms, broker.random_id()) {
        Ok(fetch) => fetch,
        Err(error) => {
            let code = error_codes::for_fetch_session(error);
            return without_partitions(context, code, 0, throttle_time_ms);
        }
    };
    if throttle_time_ms > 0 {
        return without_partitions(
            context,
            ErrorCode::None,
            fetch.session_id(),
            throttle_time_ms,
        );
    }
    let mut limits = Limits::new(context, &request, matches!(follower, Ok(Some(_))));
    if let Ok(Some(follower)) = follower {
        let route = Route::new(context, &request, follower.broker_id, body_bytes);
        return follower::serve(context, fetch, limits, follower, route).await;
    }
    let mut wanted = resolve(context, &fetch, &limits, follower.err());
    if limits.has_rack && limits.selects_replicas {
        for w in &mut wanted {
            let partition = w.partition.as_ref().ok();
            w.read_replica = partition
                .and_then(|p| Leader::of(p).read_replica(&request.rack_id, w.fetch.fetch_offset));
        }
    }
    if let Some(meter) = meter {
        apply_quotas(context, meter, &wanted, &mut limits);
    }
    let pass = match broker.replay() {
        None => poll(context, &wanted, &limits).await,
        // The box keeps this state out of an ordinary broker's fetches.
        Some(replay) => Box::pin(replayed::poll(context, replay, &wanted, &limits)).await,
    };
    let throttle_time_ms = meter.map_or(0, |meter| meter.finish_fetch(pass.bytes));
    if throttle_time_ms > 0 {
        // F-46: a client does not use the session of a throttled full fetch.
        let is_full = request.session_epoch <= 0;
        let session_id = if is_full { 0 } else { fetch.session_id() };
        return without_partitions(context, ErrorCode::None, session_id, throttle_time_ms);
    }
    broker.zones.count_consumed(&request.rack_id, pass.bytes);
    reply::build(context, &fetch, &limits, pass)
}

/// Reduces a consumer's limits to its quotas, and to those of its group.
fn apply_quotas(
    context: &RequestContext,
    meter: &Meter,
    wanted: &[RequestedPartition],
    limits: &mut Limits,
) {
    let mut cold = Vec::new();
    let mut replayed = Vec::new();
    if meter.limits_remote() {
        let is_remote = |w: &&RequestedPartition| matches!(plan(w, limits), Plan::Remote(_));
        let partitions = wanted.iter().filter(is_remote).flat_map(|w| &w.partition);
        cold.extend(partitions.map(|partition| &partition.id));
        let keys = wanted.iter().map(|w| &w.fetch.key);
        replayed.extend(
            keys.filter_map(|key| {
                context.replayed(&key.topic, TopicId(key.topic_id), key.partition)
            }),
        );
        cold.extend(replayed.iter().map(|partition| &partition.id));
    }
    if !cold.is_empty() {
        meter.find_groups(context.client.peer.ip(), &cold);
    }
    limits.apply_quotas(meter, !cold.is_empty());
}

/// Returns the replica id that a follower sends. Since version 15 it is in a tagged field.
fn replica_id(context: &RequestContext, request: &FetchRequest) -> i32 {
    if context.version() >= 15 {
        request.replica_state.replica_id.0
    } else {
        request.replica_id.0
    }
}

fn session_request(
    context: &RequestContext,
    request: &FetchRequest,
    follower: &Result<Option<Sender>, ErrorCode>,
) -> SessionRequest {
    let mut partitions = Vec::new();
    for topic in &request.topics {
        for p in &topic.partitions {
            partitions.push(PartitionFetch {
                key: PartitionKey {
                    topic: topic.topic.as_str().to_owned(),
                    topic_id: topic.topic_id,
                    partition: p.partition,
                },
                fetch_offset: p.fetch_offset,
                max_bytes: p.partition_max_bytes,
                current_leader_epoch: p.current_leader_epoch,
                last_fetched_epoch: p.last_fetched_epoch,
                log_start_offset: p.log_start_offset,
            });
        }
    }
    let forgotten = request.forgotten_topics_data.iter().flat_map(|t| {
        t.partitions.iter().map(|partition| PartitionKey {
            topic: t.topic.as_str().to_owned(),
            topic_id: t.topic_id,
            partition: *partition,
        })
    });
    SessionRequest {
        principal: context.client.principal.clone(),
        session_id: request.session_id,
        // Versions below 7 have no session fields: always a full fetch (F-40).
        epoch: if context.version() >= 7 && follower.is_ok() {
            request.session_epoch
        } else {
            -1
        },
        uses_topic_ids: context.version() >= 13,
        is_follower: matches!(follower, Ok(Some(_))),
        // Only a read shows that the follower is alive, so several must fit into the allowed lag.
        max_idle_ms: context.broker.config.replica_lag_time_max_ms() / 8,
        partitions,
        forgotten: forgotten.collect(),
    }
}

/// Returns the follower that sent the request, or `None` for a consumer. Fails if the request has a
/// replica id but does not come from a registered broker with ClusterAction.
fn follower(context: &RequestContext, request: &FetchRequest) -> Result<Option<Sender>, ErrorCode> {
    if replica_id(context, request) < 0 {
        return Ok(None);
    }
    if !context.may(ClusterAction, Resource::CLUSTER) {
        context.warn_if_broker(&request.unknown_tagged_fields);
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let sender = context.sender(&request.unknown_tagged_fields);
    let sender =
        sender.and_then(|sender| sender.ok_or_else(|| context.reject_sender("it has no token")));
    sender.map(Some).map_err(|_| ErrorCode::NotLeaderOrFollower)
}

/// Reads for a consumer until there are enough bytes or the wait times out (F-6, F-8).
async fn poll<'a>(
    context: &RequestContext,
    wanted: &'a [RequestedPartition],
    limits: &Limits,
) -> Pass<'a> {
    let clock = &context.broker.clock;
    let deadline = clock.after(limits.max_wait);
    let mut watch: Option<Arc<Watch>> = None;
    loop {
        let pass = pass::read(context, wanted, limits).await;
        if pass.is_enough(limits) || wanted.is_empty() || clock.instant() >= deadline {
            return pass;
        }
        let Some(watched) = &watch else {
            // Read again after subscribing, to catch changes made since the previous read.
            subscribe(wanted, watch.insert(Arc::default()));
            continue;
        };
        // Release the memory for other requests while this fetch waits.
        drop(pass);
        if clock.timeout_at(deadline, watched.changed()).await.is_ok() {
            // A consumer reads all partitions again, so it does not need to know which changed.
            watched.take_changed();
            subscribe(wanted, watched);
        }
    }
}

fn subscribe(wanted: &[RequestedPartition], watch: &Arc<Watch>) {
    for partition in wanted.iter().flat_map(|w| &w.partition) {
        partition.watch(watch, 0);
    }
}

/// Returns a response that has only a top-level error (F-40) or a throttle time (W-9).
fn without_partitions(
    context: &RequestContext,
    code: ErrorCode,
    session_id: i32,
    throttle_time_ms: i32,
) -> Outcome {
    context.count_error(code.code());
    let head = FetchResponseHead {
        throttle_time_ms,
        session_id,
        error_code: code.code(),
        ..FetchResponseHead::default()
    };
    match encode_fetch_response(&context.header, &head) {
        Ok(frame) => Outcome::frame(frame.bytes),
        Err(_) => Outcome::Close("a fetch response could not be encoded"),
    }
}
