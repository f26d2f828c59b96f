//! Fetch (1), with sessions, long polling and both tiers. Rules: F-1 … F-11, F-20 … F-26, F-40 …
//! F-49, F-60 … F-67, SE-6.

mod aborted;
mod budget;
mod consumer;
mod cross_zone;
mod entry;
mod follower;
mod left_out;
mod limits;
mod local;
mod partition_read;
mod pass;
mod plan;
mod polled;
mod remote;
mod replayed;
mod reply;
mod resolve;
mod search;
pub(super) mod single;

use strandline_fetch_session::{PartitionFetch, PartitionKey, ReadView, SessionRequest};
use strandline_net::Outcome;
use strandline_types::AclOperation::ClusterAction;
use strandline_types::Resource;
use strandline_wire::ErrorCode;
use strandline_wire::messages::FetchRequest;

use crate::api::context::RequestContext;
use crate::api::records::fetch::consumer::ConsumerFetch;
use crate::api::records::fetch::cross_zone::Route;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::polled::Polled;
use crate::api::records::fetch::reply::without_partitions;
use crate::cluster::peers::Sender;
use crate::error_codes;

/// The longest interval at which a consumer's session reads a partition that has reported no change.
const CONSUMER_MAX_IDLE_MS: i64 = 60_000;

pub(crate) async fn handle(
    context: &RequestContext,
    request: FetchRequest,
    body_bytes: usize,
) -> Outcome {
    let broker = &context.broker;
    let now_ms = broker.clock.monotonic_ms();
    let follower = follower(context, &request);
    let limits = Limits::new(context, &request, matches!(follower, Ok(Some(_))));
    let is_search = search::selector(&request).is_some() && matches!(follower, Ok(None));
    let may_have_session = follower.is_ok() && !is_search;
    let mut session = session_request(context, &request, &limits, may_have_session);
    let meter = context
        .meter
        .as_deref()
        .filter(|_| matches!(follower, Ok(None)));
    let throttle_time_ms = meter.map_or(0, |meter| meter.begin_fetch());
    if throttle_time_ms > 0 && session.epoch == 0 {
        // F-46: a throttled full fetch opens no session.
        session.epoch = -1;
    }
    let (fetch, partitions) = match broker.sessions.begin(session, now_ms, broker.random_id()) {
        Ok(begun) => begun,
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
    let polled = Polled::new(
        context,
        fetch,
        partitions,
        &limits,
        follower.as_ref().err().copied(),
    );
    if let Ok(Some(follower)) = follower {
        let route = Route::new(context, &request, follower.broker_id, body_bytes);
        return follower::serve(context, polled, limits, follower, route).await;
    }
    let consumer = ConsumerFetch {
        context,
        limits,
        rack: &request.rack_id,
        meter,
    };
    if is_search {
        return search::serve(consumer, polled, &request).await;
    }
    consumer.serve(polled).await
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
    limits: &Limits,
    may_have_session: bool,
) -> SessionRequest {
    let broker = &context.broker;
    let mut partitions = Vec::new();
    for topic in &request.topics {
        partitions.reserve(topic.partitions.len());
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
                awaits_high_watermark: p.high_watermark != i64::MAX,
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
        epoch: if context.version() >= 7 && may_have_session {
            request.session_epoch
        } else {
            -1
        },
        uses_topic_ids: context.version() >= 13,
        is_follower: limits.is_follower,
        // The partitions of a replay broker change only with a cut, which no watch reports.
        view: broker.replay().is_none().then(|| ReadView {
            metadata_offset: (!limits.is_follower).then(|| broker.metadata.image().offset()),
            isolation: limits.isolation,
            has_rack: limits.has_rack,
        }),
        max_idle_ms: match limits.is_follower {
            // Only a read shows that the follower is alive, so several must fit into the allowed lag.
            true => broker.config.replica_lag_time_max_ms() / 4,
            false => CONSUMER_MAX_IDLE_MS,
        },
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
