//! DescribeLogDirs (35). Tiered bytes appear in a directory of their own, which is not on a disk.

use std::collections::{BTreeMap, HashSet};

use strandline_hosting::tier_state::lag;
use strandline_log::LogDir;
use strandline_types::TopicPartition;
use strandline_wire::ErrorCode;
use strandline_wire::messages::DescribeLogDirsRequest;
use strandline_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};

use crate::api::context::{RequestContext, text};
use crate::observability::gauges::signed;

/// The name under which the tiered bytes are listed.
const REMOTE_DIR: &str = "remote://bucket";

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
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
            let future = moves.iter().map(|moving| {
                let entry = entry(moving.log.partition(), moving.progress.log_bytes);
                let entry = entry.with_offset_lag(moving.progress.offset_lag);
                (moving.log.partition(), entry.with_is_future_key(true))
            });
            let inside = partitions.iter().filter(|p| p.log.is_in(dir.path()));
            let inside = inside.map(|p| (&p.id, entry(&p.id, p.log.segments().size_in_bytes())));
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
        result.is_cordoned = is_cordoned
            || config
                .cordoned_dirs()
                .any(|cordoned| cordoned.as_os_str() == dir);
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
