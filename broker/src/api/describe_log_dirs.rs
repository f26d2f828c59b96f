//! DescribeLogDirs (35). Tiered bytes appear in a directory of their own, which is not on a disk.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use strandline_hosting::Partition;
use strandline_log::LogDir;
use strandline_net::Slot;
use strandline_wire::messages::DescribeLogDirsRequest;
use strandline_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use strandline_wire::{ErrorCode, WireError, add_cordoned, decode_request};

use crate::api::context::{RequestContext, respond_with, text};
use crate::api::gates::Gate;
use crate::balancer::messages::{self, BALANCER_TAG};
use crate::export::messages::EXPORT_TAG;

/// The name under which the tiered bytes are listed.
const REMOTE_DIR: &str = "remote://bucket";

pub(super) fn start(context: RequestContext, body: Bytes) -> Result<Slot, WireError> {
    let request: DescribeLogDirsRequest = decode_request(&context.header, body)?;
    Ok(Slot::pending(async move {
        let response = match request.denial(&context) {
            Some(denial) => denial,
            None => handle(&context, request).await,
        };
        let broker = &context.broker;
        let is_cordoned = broker.metadata.image().is_cordoned(broker.node_id);
        respond_with(&context, response, |response, frame| {
            add_cordoned(&context.header, response, frame, |dir| {
                is_cordoned && dir != REMOTE_DIR
            })
        })
    }))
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
    if let Some(field) = request.unknown_tagged_fields.get(&EXPORT_TAG) {
        let sender = context.sender(&request.unknown_tagged_fields);
        let response = match serde_json::from_slice(field) {
            _ if !matches!(sender, Ok(Some(_))) => {
                Err("the sender is not a registered broker".to_owned())
            }
            Ok(request) => context.broker.export.handle(request).await,
            Err(error) => Err(error.to_string()),
        };
        // These types always encode. The exporter would reject an empty field.
        let field = serde_json::to_vec(&response).unwrap_or_default();
        return DescribeLogDirsResponse::default()
            .with_unknown_tagged_field(EXPORT_TAG, field.into());
    }
    let requested: Option<HashSet<(&str, i32)>> = request.topics.as_ref().map(|topics| {
        let of = topics.iter().map(|t| (t.topic.as_str(), &t.partitions));
        of.flat_map(|(topic, partitions)| partitions.iter().map(move |p| (topic, *p)))
            .collect()
    });
    let is_requested = |p: &Partition| {
        let requested = requested.as_ref();
        requested.is_none_or(|requested| requested.contains(&(p.id.topic.as_str(), p.id.partition)))
    };
    let partitions = context.broker.replicas.led_and_followed();
    let dirs = &context.broker.log_dirs;
    let mut results: Vec<_> = dirs
        .all()
        .iter()
        .map(|dir| {
            let inside = partitions.iter().filter(|p| p.log.log_dir() == dir.path());
            let topics = describe(
                inside
                    .filter(|p| is_requested(p))
                    .map(|p| (p, p.log.size_in_bytes())),
            );
            result(dir, topics, context.version())
        })
        .collect();
    results.extend(dirs.lost().map(|path| {
        DescribeLogDirsResult::default()
            .with_log_dir(text(path.display().to_string()))
            .with_error_code(ErrorCode::KafkaStorageError.code())
    }));
    // Only the leader lists the tiered bytes, so that a sum over all brokers counts them once.
    let led = context.broker.replicas.led();
    // A client that names partitions takes their directory for a disk, as kafka-reassign-partitions does.
    let tiered = led.iter().filter(|_| requested.is_none());
    let tiered =
        describe(tiered.filter_map(|p| Some((p, p.tiered_bytes().filter(|bytes| *bytes > 0)?))));
    let settings = &context.broker.config.get().strandline;
    if settings.describe_log_dirs_remote_enable && !tiered.is_empty() {
        let remote = DescribeLogDirsResult::default().with_log_dir(text(REMOTE_DIR));
        results.push(remote.with_topics(tiered));
    }
    DescribeLogDirsResponse::default().with_results(results)
}

fn signed(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

fn describe<'p>(
    partitions: impl Iterator<Item = (&'p Arc<Partition>, u64)>,
) -> Vec<DescribeLogDirsTopic> {
    let mut topics: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for (partition, bytes) in partitions {
        let out = DescribeLogDirsPartition::default()
            .with_partition_index(partition.id.partition)
            .with_partition_size(signed(bytes))
            .with_offset_lag(0);
        let name = partition.id.topic.to_string();
        topics.entry(name).or_default().push(out);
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
