//! DescribeLogDirs (35). Tiered bytes appear in a directory of their own, which is not on a disk.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use strandline_balancer::messages::{self, BALANCER_TAG};
use strandline_hosting::health;
use strandline_hosting::tiering::lag;
use strandline_log::LogDir;
use strandline_net::Slot;
use strandline_types::TopicPartition;
use strandline_wire::messages::DescribeLogDirsRequest;
use strandline_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use strandline_wire::{ErrorCode, WireError, decode_request};

use crate::api::context::{RequestContext, respond, text};
use crate::api::delegated::{self, Execute};
use crate::api::security::gates::Gate;
use crate::cluster::envelope::ENVELOPE_TAG;
use crate::cluster::siblings::HEALTH_TAG;
use crate::export::messages::EXPORT_TAG;
use crate::history::calls::{self, CALL_TAG};
use crate::observability::gauges::signed;
use crate::share::dead_letters::topic::{self as dead_letter_topic, DEAD_LETTER_TAG};
use crate::share::states::SHARE_STATE_TAG;

/// The name under which the tiered bytes are listed.
const REMOTE_DIR: &str = "remote://bucket";

pub(crate) fn start(
    context: RequestContext,
    body: Bytes,
    execute: Execute,
) -> Result<Slot, WireError> {
    let request: DescribeLogDirsRequest = decode_request(&context.header, body)?;
    Ok(Slot::pending(async move {
        let response = match request.denial(&context) {
            Some(denial) => denial,
            None if request.unknown_tagged_fields.contains_key(&ENVELOPE_TAG) => {
                delegated::serve(&context, &request, execute).await
            }
            None => handle(&context, request).await,
        };
        respond(&context, response)
    }))
}

/// Executes another broker's message, if the request carries one.
async fn serve_broker(
    context: &RequestContext,
    request: &DescribeLogDirsRequest,
) -> Option<DescribeLogDirsResponse> {
    let fields = &request.unknown_tagged_fields;
    let (tag, field) = [
        EXPORT_TAG,
        CALL_TAG,
        HEALTH_TAG,
        SHARE_STATE_TAG,
        DEAD_LETTER_TAG,
    ]
    .iter()
    .find_map(|tag| fields.get_key_value(tag))?;
    let sender = context.sender(fields).ok().flatten();
    let sender = sender
        .as_ref()
        .ok_or("the sender is not a registered broker");
    let field = sender.map(|_| field);
    let encoded = match *tag {
        EXPORT_TAG => serde_json::to_vec(&match decode(field) {
            Ok(step) => context.broker.export.handle(step).await,
            Err(why) => Err(why),
        }),
        SHARE_STATE_TAG => {
            serde_json::to_vec(&match decode(field).and_then(|it| Ok((sender?, it))) {
                Ok((sender, requests)) => {
                    Ok(context.broker.share_states.serve(sender, requests).await)
                }
                Err(why) => Err(why),
            })
        }
        DEAD_LETTER_TAG => serde_json::to_vec(&match field {
            Ok(field) => dead_letter_topic::append(&context.broker, field.clone()).await,
            Err(why) => Err(why.to_owned()),
        }),
        HEALTH_TAG => serde_json::to_vec(&match decode(field) {
            Ok(question) => Ok(health::answer(&context.broker.host(), question).await),
            Err(why) => Err(why),
        }),
        _ => serde_json::to_vec(&match decode(field) {
            Ok(call) => calls::serve(&context.broker, call).await,
            Err(why) => Err(calls::unavailable(why)),
        }),
    };
    // These types always encode. The sender would reject an empty field.
    Some(
        DescribeLogDirsResponse::default()
            .with_unknown_tagged_field(*tag, encoded.unwrap_or_default().into()),
    )
}

fn decode<T: DeserializeOwned>(field: Result<&Bytes, &str>) -> Result<T, String> {
    serde_json::from_slice(field?).map_err(|error| error.to_string())
}

async fn handle(
    context: &RequestContext,
    request: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
    if request.unknown_tagged_fields.contains_key(&BALANCER_TAG) {
        let usage = context.broker.balancer.own_usage().await;
        let fields = usage.as_ref().map(messages::tagged).unwrap_or_default();
        return DescribeLogDirsResponse::default().with_unknown_tagged_fields(fields);
    }
    if let Some(response) = serve_broker(context, &request).await {
        return response;
    }
    let requested: Option<HashSet<(&str, i32)>> = request.topics.as_ref().map(|topics| {
        let of = topics.iter().map(|t| (t.topic.as_str(), &t.partitions));
        of.flat_map(|(topic, partitions)| partitions.iter().map(move |p| (topic, *p)))
            .collect()
    });
    let is_requested = |id: &TopicPartition| {
        let requested = requested.as_ref();
        requested.is_none_or(|requested| requested.contains(&(id.topic.as_str(), id.partition)))
    };
    let partitions = context.broker.replicas.led_and_followed();
    let dirs = &context.broker.log_dirs;
    let mut results: Vec<_> = dirs
        .all()
        .iter()
        .map(|dir| {
            // List the moves first. A move that ends in between then appears twice instead of never.
            let moves = dirs.moves().towards(dir.path());
            let future = moves.iter().map(|it| {
                let entry = entry(it.log.partition(), it.progress.log_bytes);
                let entry = entry.with_offset_lag(it.progress.offset_lag);
                (it.log.partition(), entry.with_is_future_key(true))
            });
            let inside = partitions.iter().filter(|p| p.log.is_in(dir.path()));
            let inside = inside.map(|p| (&p.id, entry(&p.id, p.log.size_in_bytes())));
            let topics = describe(future.chain(inside).filter(|(id, _)| is_requested(id)));
            result(dir, topics, context.version())
        })
        .collect();
    results.extend(dirs.lost().map(|path| {
        DescribeLogDirsResult::default()
            .with_log_dir(text(path.display().to_string()))
            .with_error_code(ErrorCode::KafkaStorageError.code())
    }));
    mark_cordoned(context, &mut results);
    // Only the leader lists the tiered bytes, so that a sum over all brokers counts them once.
    let led = context.broker.replicas.led();
    // A client that names partitions takes their directory for a disk, as kafka-reassign-partitions does.
    let tiered = led.iter().filter(|_| requested.is_none());
    let tiered =
        tiered.filter_map(|p| Some((&p.id, lag::tiered_bytes(p).filter(|bytes| *bytes > 0)?)));
    let tiered = describe(tiered.map(|(id, bytes)| (id, entry(id, bytes))));
    let settings = &context.broker.config.get().strandline;
    if settings.describe_log_dirs_remote_enable && !tiered.is_empty() {
        let remote = DescribeLogDirsResult::default().with_log_dir(text(REMOTE_DIR));
        results.push(remote.with_topics(tiered));
    }
    DescribeLogDirsResponse::default().with_results(results)
}

fn mark_cordoned(context: &RequestContext, results: &mut [DescribeLogDirsResult]) {
    let broker = &context.broker;
    let is_cordoned = broker.metadata.image().is_cordoned(broker.node_id);
    let config = broker.config.get();
    for result in results {
        let dir = result.log_dir.as_str();
        result.is_cordoned = is_cordoned || config.cordoned_dirs().any(|it| it.as_os_str() == dir);
    }
}

fn entry(id: &TopicPartition, bytes: u64) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition::default()
        .with_partition_index(id.partition)
        .with_partition_size(signed(bytes))
}

fn describe<'p>(
    partitions: impl Iterator<Item = (&'p TopicPartition, DescribeLogDirsPartition)>,
) -> Vec<DescribeLogDirsTopic> {
    let mut topics: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for (id, entry) in partitions {
        topics.entry(id.topic.to_string()).or_default().push(entry);
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        DescribeLogDirsTopic::default()
            .with_name(text(name).into())
            .with_partitions(partitions)
    });
    topics.collect()
}

fn result(dir: &LogDir, topics: Vec<DescribeLogDirsTopic>, version: i16) -> DescribeLogDirsResult {
    let mut result = DescribeLogDirsResult::default()
        .with_log_dir(text(dir.path().display().to_string()))
        .with_topics(topics);
    if dir.is_offline() {
        result.error_code = ErrorCode::KafkaStorageError.code();
    }
    if version >= 4 {
        let space = dir.space();
        result.total_bytes = space.map_or(-1, |(total, _)| signed(total));
        result.usable_bytes = space.map_or(-1, |(_, usable)| signed(usable));
    }
    result
}
