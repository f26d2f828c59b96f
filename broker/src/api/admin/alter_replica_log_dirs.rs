//! AlterReplicaLogDirs (34). The response does not wait for the move. DescribeLogDirs shows its
//! progress.

use std::collections::BTreeMap;
use std::path::Path;

use strandline_hosting::PartitionError;
use strandline_log::{Log, LogMove};
use strandline_types::{TopicName, TopicPartition};
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use strandline_wire::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};

use crate::api::context::RequestContext;
use crate::broker::Broker;

pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterReplicaLogDirsRequest,
) -> AlterReplicaLogDirsResponse {
    response(&request, |topic, index, dir| {
        let moved = request_move(&context.broker, topic, index, Path::new(dir));
        moved.err().unwrap_or(ErrorCode::None)
    })
}

/// Builds a response with one result per partition. As in Kafka, a partition's last directory counts.
pub(crate) fn response(
    request: &AlterReplicaLogDirsRequest,
    code_of: impl Fn(&str, i32, &str) -> ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let mut topics: BTreeMap<_, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir
            .topics
            .iter()
            .filter(|topic| !topic.partitions.is_empty())
        {
            let targets = topic.partitions.iter().map(|index| (*index, &*dir.path));
            topics.entry(&topic.name).or_default().extend(targets);
        }
    }
    let results = topics.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|(index, dir)| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(index)
                .with_error_code(code_of(name, index, dir).code())
        });
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(name.clone())
            .with_partitions(partitions.collect())
    });
    AlterReplicaLogDirsResponse::default().with_results(results.collect())
}

fn request_move(broker: &Broker, topic: &str, index: i32, path: &Path) -> Result<(), ErrorCode> {
    let config = broker.config.get();
    let image = broker.metadata.image();
    let id = TopicName::new(topic).map(|name| TopicPartition::new(name, index));
    if id
        .as_ref()
        .is_ok_and(|id| !LogMove::is_name_short_enough(id))
    {
        return Err(ErrorCode::InvalidTopicException);
    }
    if !config.log_dirs.iter().any(|dir| dir == path) {
        return Err(ErrorCode::LogDirNotFound);
    }
    let mut dirs = broker.log_dirs.all().iter();
    let dir = dirs.find(|dir| dir.path() == path && !dir.is_offline());
    let dir = dir.ok_or(ErrorCode::KafkaStorageError)?;
    if config.cordoned_dirs().any(|cordoned| cordoned == path) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }
    let known = image.topics().by_name(topic);
    let Ok(id) = id else {
        return Err(ErrorCode::UnknownTopicOrPartition);
    };
    let Some(known) = known.filter(|topic| topic.partition(index).is_some()) else {
        return Err(ErrorCode::UnknownTopicOrPartition);
    };
    let fits = |log: &Log| {
        let moves = broker.log_dirs.moves().towards(path);
        let is_running = moves.iter().any(|running| *running.log.partition() == id);
        let percent = config.strandline.disk_watermark_percent;
        log.is_in(path) || is_running || dir.has_room_for(log.segments().size_in_bytes(), percent)
    };
    let followed = broker.replicas.follower(topic, known.id(), index);
    match followed.map_or_else(|| broker.replicas.by_id(known.id(), index), Ok) {
        Ok(partition) if !partition.log.is_offline() && fits(&partition.log) => {
            broker.log_dirs.prefer(&id, known.id(), dir);
            Ok(())
        }
        Ok(_) | Err(PartitionError::Storage) => Err(ErrorCode::KafkaStorageError),
        Err(_) => {
            // A log that waits for its comparison with the bucket must stay in its incomplete directory.
            if broker.log_dirs.log(&id, known.id()).is_none() {
                broker.log_dirs.prefer(&id, known.id(), dir);
            }
            Err(ErrorCode::ReplicaNotAvailable)
        }
    }
}
