//! ShareFetch (78): applies a member's acknowledgements, and acquires records for it.
//!
//! The fetch acquires before it waits for its acknowledgements, so that one save covers both.

mod gather;
mod reply;
mod reservations;

use std::time::Duration;

use strandline_net::Outcome;
use strandline_share::{
    Acknowledgements, CLOSE_EPOCH, Demand, OPEN_EPOCH, PartitionId, SessionView,
};
use strandline_types::{TopicId, millis_or_zero, size_or_zero};
use strandline_wire::ErrorCode;
use strandline_wire::messages::ShareFetchRequest;
use strandline_wire::messages::share_fetch_request::FetchPartition;

use self::gather::gather;
use self::reply::Reply;
use self::reservations::Reservations;
use crate::api::context::{RequestContext, respond};
use crate::api::records::share_member::{SAVE_TIMEOUT, ShareMember};
use crate::api::refusals::Refusal;
use crate::api::security::gates::Gate;
use crate::error_codes::{self, Failure};
use crate::share::queues::SessionOwner;

const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
/// Clients retry a refused session at once, so the refusal waits for up to this time.
const MAX_REFUSAL_DELAY: Duration = Duration::from_millis(500);

pub(crate) async fn handle(context: &RequestContext, request: ShareFetchRequest) -> Outcome {
    if let Some(denial) = request.denial(context) {
        return respond(context, denial);
    }
    let (code, why) = match serve(context, &request).await {
        Ok(outcome) => return outcome,
        Err(failure) => failure,
    };
    if code == ErrorCode::ShareSessionLimitReached {
        context
            .broker
            .clock
            .sleep(MAX_REFUSAL_DELAY.min(millis_or_zero(request.max_wait_ms)))
            .await;
    }
    respond(context, request.refusal(context.version(), code, &why))
}

async fn serve(context: &RequestContext, request: &ShareFetchRequest) -> Result<Outcome, Failure> {
    let group_id = request.group_id.as_ref().map(|id| id.as_str());
    let member = ShareMember::new(context, group_id, request.member_id.as_deref())?;
    validate(request).map_err(|why| (ErrorCode::InvalidRequest, why.to_owned()))?;
    let session = session(&member, request)?;
    let mut applied = Vec::new();
    for (id, partition) in
        partitions(request).filter(|(_, partition)| has_acknowledgements(partition))
    {
        let batches = partition.acknowledgement_batches.iter();
        let batches = batches.map(|batch| {
            (
                batch.first_offset,
                batch.last_offset,
                &*batch.acknowledge_types,
            )
        });
        applied.push((
            id,
            member.acknowledge(id, Acknowledgements::parse(batches, request.is_renew_ack)),
        ));
    }

    let meter = context
        .meter
        .as_ref()
        .inspect(|meter| meter.set_group(&member.id.group_id));
    let mut reply = Reply::new(&session.added);
    let mut throttle_time_ms = meter.map_or(0, |meter| meter.begin_fetch());
    let mut reservations =
        Reservations::new(demand(context, request), size_or_zero(request.min_bytes));
    if request.share_session_epoch == CLOSE_EPOCH {
        context.broker.queues.close_session(&member.id);
    } else if throttle_time_ms == 0 {
        for (id, failure) in gather(
            &member,
            &session,
            millis_or_zero(request.max_wait_ms),
            &mut reservations,
        )
        .await
        {
            reply.fail(id, failure);
        }
        throttle_time_ms = meter.map_or(0, |meter| meter.finish_fetch(reservations.bytes));
    }
    if throttle_time_ms > 0 {
        reservations.reserved.clear();
    }

    let deadline = context.broker.clock.after(SAVE_TIMEOUT);
    for (id, applied) in applied {
        reply.acknowledged(id, member.confirm(applied, deadline).await);
    }
    let mut saved = Vec::with_capacity(reservations.reserved.len());
    for reserved in reservations.reserved {
        if member
            .until_saved(&reserved.queue, reserved.acquisition.ticket, deadline)
            .await
            .is_ok()
        {
            saved.push(reserved);
        }
    }
    Ok(reply.finish(&member, saved, throttle_time_ms))
}

fn validate(request: &ShareFetchRequest) -> Result<(), &'static str> {
    let limits = [
        request.max_bytes,
        request.min_bytes,
        request.max_records,
        request.max_wait_ms,
    ];
    if request.is_renew_ack && limits != [0; 4] {
        Err("with IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0")
    } else if !matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT) {
        Err("the acquire mode is unknown")
    } else if request.share_session_epoch == OPEN_EPOCH
        && partitions(request).any(|(_, partition)| has_acknowledgements(partition))
    {
        Err("the first fetch of a share session cannot have acknowledgements")
    } else {
        Ok(())
    }
}

fn session(member: &ShareMember<'_>, request: &ShareFetchRequest) -> Result<SessionView, Failure> {
    let RequestContext { broker, shared, .. } = member.context;
    let named = partitions(request).map(|(id, _)| id).collect();
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten = forgotten
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|index| (TopicId(topic.topic_id), *index))
        })
        .collect();
    let view = broker.queues.with_sessions(|sessions| {
        if request.share_session_epoch == OPEN_EPOCH {
            let owner = shared
                .share_sessions
                .get_or_init(|| SessionOwner::new(&broker.queues));
            let max = size_or_zero(broker.config.get().share_groups.max_share_sessions);
            sessions.open(&member.id, owner.connection, max)?;
        } else {
            sessions.advance(&member.id, request.share_session_epoch)?;
        }
        sessions.fetch(&member.id, named, forgotten)
    });
    view.map_err(error_codes::for_share_session)
}

fn demand(context: &RequestContext, request: &ShareFetchRequest) -> Demand {
    let quota = context
        .meter
        .as_ref()
        .map_or(usize::MAX, |meter| meter.max_fetch_bytes(false).max(1));
    Demand {
        records: request.max_records.into(),
        bytes: size_or_zero(request.max_bytes)
            .min(context.broker.config.fetch_max_bytes())
            .min(quota),
        is_exact: request.share_acquire_mode == RECORD_LIMIT,
        range_length: request.batch_size.into(),
        has_records: false,
    }
}

fn partitions(request: &ShareFetchRequest) -> impl Iterator<Item = (PartitionId, &FetchPartition)> {
    request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            (
                (TopicId(topic.topic_id), partition.partition_index),
                partition,
            )
        })
    })
}

fn has_acknowledgements(partition: &FetchPartition) -> bool {
    !partition.acknowledgement_batches.is_empty()
}
