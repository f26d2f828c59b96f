//! ListOffsets (2) over both tiers. Rules: O-1 … O-9, F-68, S-9.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_calls::skips::{SKIPS_TAG, SkipQuery, Skips};
use strandline_env::Clock;
use strandline_hosting::{Leader, OffsetLookup, Partition, PartitionError, reads};
use strandline_replay::ReplayedPartition;
use strandline_types::AclOperation::{ClusterAction, Describe};
use strandline_types::{IsolationLevel, ListOffsetsTimestamp, Resource, TopicId};
use strandline_wire::ErrorCode;
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest};
use strandline_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};

use crate::api::context::RequestContext;
use crate::api::joining::join_waiting;
use crate::error_codes;

/// How long a lookup is repeated during an outage of the bucket. librdkafka and kafka-go pass its error
/// to the application, and sarama retries only once.
const OUTAGE_RETRY_TIME: Duration = Duration::from_secs(8);
const OUTAGE_RETRY_PAUSE: Duration = Duration::from_millis(250);
/// After this time, the client learns of no offsets to skip. It must not time out first.
const SKIPS_TIME: Duration = Duration::from_secs(10);

enum Found {
    Hosted(Arc<Partition>),
    Replayed(Arc<ReplayedPartition>),
}

pub(crate) async fn handle(
    context: &RequestContext,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let isolation = IsolationLevel::from_wire(request.isolation_level);
    let timeout = timeout(context, &request);
    let mut seen = HashSet::new();
    let mut duplicates = HashSet::new();
    for topic in &request.topics {
        for p in &topic.partitions {
            if !seen.insert((topic.name.as_str(), p.partition_index)) {
                duplicates.insert((topic.name.as_str(), p.partition_index));
            }
        }
    }
    let is_from_broker = matches!(context.sender(&request.unknown_tagged_fields), Ok(Some(_)));
    // A follower needs this API to start a new log, and may have no permission on the topic. As in
    // Kafka, a replica id grants nothing.
    let is_trusted = is_from_broker && context.may_quietly(ClusterAction, Resource::CLUSTER);
    let mut topics = request.topics.iter().map(|topic| {
        let is_allowed = is_trusted || context.may(Describe, Resource::topic(&topic.name));
        let mut partitions = topic.partitions.iter().map(|p| {
            let found = if !is_allowed {
                Err(ErrorCode::TopicAuthorizationFailed)
            } else if duplicates.contains(&(topic.name.as_str(), p.partition_index)) {
                Err(ErrorCode::InvalidRequest) // O-1
            } else if let Some(replayed) =
                context.replayed(&topic.name, TopicId::ZERO, p.partition_index)
            {
                Ok(Found::Replayed(replayed))
            } else {
                let replicas = &context.broker.replicas;
                let found = replicas.by_name(&topic.name, p.partition_index);
                found.map(Found::Hosted).map_err(error_codes::for_partition)
            };
            list_partition(context, found, p, isolation, timeout)
        });
        let partitions = join_waiting(&mut partitions);
        async move {
            ListOffsetsTopicResponse::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions.await)
        }
    });
    let mut topics = join_waiting(&mut topics).await;
    // A group coordinator asks with the other level, because it needs the start that clients see.
    if is_from_broker && isolation == IsolationLevel::ReadUncommitted {
        use_stored_starts(context, &request, &mut topics);
    }
    ListOffsetsResponse::default().with_topics(topics)
}

/// Gives a follower the start below which it may drop records. Clients can see a higher one.
fn use_stored_starts(
    context: &RequestContext,
    request: &ListOffsetsRequest,
    topics: &mut [ListOffsetsTopicResponse],
) {
    for (topic, out) in request.topics.iter().zip(topics) {
        for (p, out) in topic.partitions.iter().zip(&mut out.partitions) {
            if ListOffsetsTimestamp::from_wire(p.timestamp) == Some(ListOffsetsTimestamp::Earliest)
                && let Ok(led) = context
                    .broker
                    .replicas
                    .by_name(&topic.name, p.partition_index)
            {
                out.offset = out.offset.min(led.log.start().stored_offset());
            }
        }
    }
}

/// Returns the timeout for a lookup (O-7).
fn timeout(context: &RequestContext, request: &ListOffsetsRequest) -> Duration {
    match u64::try_from(request.timeout_ms) {
        Ok(ms) if ms > 0 && context.version() >= 10 => Duration::from_millis(ms),
        _ => context.broker.config.remote_list_offsets_timeout(),
    }
}

async fn list_partition(
    context: &RequestContext,
    found: Result<Found, ErrorCode>,
    requested: &ListOffsetsPartition,
    isolation: IsolationLevel,
    timeout: Duration,
) -> ListOffsetsPartitionResponse {
    let version = context.version();
    let result = match &found {
        Ok(Found::Replayed(partition)) => {
            lookup_replayed(context, partition, requested, isolation, timeout).await
        }
        Ok(Found::Hosted(partition)) => {
            lookup(context, partition, requested, isolation, timeout).await
        }
        Err(code) => Err(*code),
    };
    let mut out = ListOffsetsPartitionResponse::default()
        .with_partition_index(requested.partition_index)
        .with_timestamp(-1)
        .with_offset(-1);
    let field = requested.unknown_tagged_fields.get(&SKIPS_TAG);
    if let Some(query) = field.and_then(|field| SkipQuery::decode(field))
        && let Ok(found) = &found
        && result.is_ok()
        && let Ok(skips) = (context.broker.clock)
            .timeout(timeout.min(SKIPS_TIME), Box::pin(skips(found, query)))
            .await
    {
        out.unknown_tagged_fields.insert(SKIPS_TAG, skips);
    }
    match result {
        Ok(found) => {
            let out = out
                .with_timestamp(found.timestamp)
                .with_offset(found.offset);
            if version >= 4 {
                out.with_leader_epoch(found.leader_epoch)
            } else {
                out
            }
        }
        Err(code) => out.with_error_code(code.code()),
    }
}

/// Returns the field with the offsets that a read by time may skip.
async fn skips(found: &Found, SkipQuery { offsets, times }: SkipQuery) -> Bytes {
    Skips::encode(match found {
        Found::Hosted(partition) => reads::offsets_outside(partition, &times, offsets).await,
        Found::Replayed(partition) => partition.offsets_outside(&times, offsets).await,
    })
}

async fn lookup(
    context: &RequestContext,
    partition: &Arc<Partition>,
    requested: &ListOffsetsPartition,
    isolation: IsolationLevel,
    timeout: Duration,
) -> Result<OffsetLookup, ErrorCode> {
    let version = context.version();
    if version >= 4 {
        let checked = partition.check_epoch(requested.current_leader_epoch); // O-6
        checked.map_err(error_codes::for_partition)?;
    }
    let wanted = timestamp(requested, version)?;
    let needs_end = matches!(
        wanted,
        ListOffsetsTimestamp::Latest
            | ListOffsetsTimestamp::At(_)
            | ListOffsetsTimestamp::MaxTimestamp
    );
    if needs_end && !Leader::of(partition).is_high_watermark_current() {
        // O-4: this leader's high watermark may still be lower than one that clients have seen.
        return Err(match version {
            // Kafka's LEADER_NOT_AVAILABLE would make librdkafka report -1; see `with_retries`.
            0..=4 => ErrorCode::NotLeaderOrFollower,
            _ => ErrorCode::OffsetNotAvailable,
        });
    }
    let attempt = || async {
        let found = reads::list_offset(partition, &context.broker.io, wanted, isolation).await;
        found.map_err(|error| partition.unless_deleted(error))
    };
    with_retries(&context.broker.clock, timeout, attempt).await
}

async fn lookup_replayed(
    context: &RequestContext,
    partition: &Arc<ReplayedPartition>,
    requested: &ListOffsetsPartition,
    isolation: IsolationLevel,
    timeout: Duration,
) -> Result<OffsetLookup, ErrorCode> {
    let wanted = timestamp(requested, context.version())?;
    let epoch = requested.current_leader_epoch;
    let attempt = || Box::pin(partition.list_offset(epoch, wanted, isolation));
    with_retries(&context.broker.clock, timeout, attempt).await
}

/// Runs a lookup within its timeout, and repeats it during a short outage of the bucket.
///
/// An outage gets no code that librdkafka retries at once (F-68). After such a retry, `offsets_for_times`
/// reports success with the first attempt's offset, -1, which `assign` takes for the end of the
/// partition. That function accepts the special timestamps too.
async fn with_retries<F: Future<Output = Result<OffsetLookup, PartitionError>>>(
    clock: &Clock,
    timeout: Duration,
    attempt: impl Fn() -> F,
) -> Result<OffsetLookup, ErrorCode> {
    let until = clock.after(OUTAGE_RETRY_TIME);
    let attempts = async {
        loop {
            match attempt().await {
                Err(PartitionError::BucketOutage) if clock.instant() < until => {
                    clock.sleep(OUTAGE_RETRY_PAUSE).await;
                }
                found => return found,
            }
        }
    };
    match clock.timeout(timeout, attempts).await {
        Err(_) | Ok(Err(PartitionError::BucketOutage)) => Err(ErrorCode::KafkaStorageError),
        Ok(found) => found.map_err(error_codes::for_partition),
    }
}

fn timestamp(
    requested: &ListOffsetsPartition,
    version: i16,
) -> Result<ListOffsetsTimestamp, ErrorCode> {
    ListOffsetsTimestamp::from_wire(requested.timestamp)
        .filter(|t| version >= first_version(*t))
        .ok_or(ErrorCode::UnsupportedVersion) // O-1
}

/// Returns the first request version that supports this timestamp.
fn first_version(timestamp: ListOffsetsTimestamp) -> i16 {
    match timestamp {
        ListOffsetsTimestamp::Latest
        | ListOffsetsTimestamp::Earliest
        | ListOffsetsTimestamp::At(_) => 1,
        ListOffsetsTimestamp::MaxTimestamp => 7,
        ListOffsetsTimestamp::EarliestLocal => 8,
        ListOffsetsTimestamp::LatestTiered => 9,
        ListOffsetsTimestamp::EarliestPendingUpload => 11,
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    // F-68
    #[tokio::test]
    async fn an_outage_gets_no_code_that_librdkafka_retries() {
        let (clock, hands) = Clock::manual(0);
        let timeout = Duration::from_secs(30);
        let failing = with_retries(&clock, timeout, || ready(Err(PartitionError::BucketOutage)));
        let silent = with_retries(&clock, timeout, pending);
        let mut failing = std::pin::pin!(failing);
        let mut silent = std::pin::pin!(silent);
        for _ in 0..2 {
            assert!(futures::poll!(&mut failing).is_pending());
            assert!(futures::poll!(&mut silent).is_pending());
            hands.advance(Duration::from_secs(5));
        }
        assert_eq!(failing.await, Err(ErrorCode::KafkaStorageError));
        hands.advance(timeout);
        assert_eq!(silent.await, Err(ErrorCode::KafkaStorageError));
    }
}
