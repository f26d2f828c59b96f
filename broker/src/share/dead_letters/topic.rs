//! Finds or creates a dead-letter topic, and appends to it on any broker.
//!
//! No ACL applies to these writes. The topic permits them with its prefix and with
//! `errors.deadletterqueue.group.enable`.

use std::time::Duration;

use bytes::{Buf, Bytes};
use strandline_calls::Raw;
use strandline_config::{CompressionType, TopicConfig};
use strandline_hosting::{Appender, topic_config};
use strandline_metadata::{NewTopic, RequestError};
use strandline_records::{Batch, Compression, validate_produce};
use strandline_types::{BrokerId, RequiredAcks, TopicId, TopicName, TopicPartition, size_or_zero};
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::auto_create::{self, Creator};
use crate::share::dead_letters::batch::Room;

strandline_calls::calls! {
    /// Appends like a produce request with `acks=all`. Has a topic id, a partition index and a batch.
    pub(crate) AppendLetters(Raw) -> (), "dead_letters";
}

const ENABLE: &str = "errors.deadletterqueue.group.enable";
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(super) enum TopicError {
    #[error(
        "the name of topic {0} does not start with {1:?} (errors.deadletterqueue.topic.name.prefix)"
    )]
    Prefix(TopicName, String),
    #[error(
        "topic {0} does not exist, and errors.deadletterqueue.auto.create.topics.enable is false"
    )]
    Missing(TopicName),
    #[error("topic {0} needs {ENABLE}=true")]
    Disabled(TopicName),
    #[error("topic {0} cannot be its own dead-letter topic")]
    Circular(TopicName),
    #[error("an administrator must create topic {0}, because {1}")]
    Policy(TopicName, String),
    #[error("topic {0}: {1}")]
    Failed(TopicName, String),
}

impl TopicError {
    pub(super) fn needs_operator(&self) -> bool {
        !matches!(self, Self::Failed(..))
    }
}

/// The partition that gets the letters.
#[derive(Debug)]
pub(super) struct Target<'a> {
    name: &'a TopicName,
    topic_id: TopicId,
    index: i32,
    leader: BrokerId,
    pub(super) room: Room,
}

impl<'a> Target<'a> {
    /// `is_bound` says that the topic policy applies to the client that chose the name.
    pub(super) async fn find(
        broker: &Broker,
        name: &'a TopicName,
        source: &TopicPartition,
        is_bound: bool,
    ) -> Result<Self, TopicError> {
        let config = broker.config.get();
        let prefix = &config.share_groups.deadletterqueue_topic_name_prefix;
        if !name.starts_with(&**prefix) {
            return Err(TopicError::Prefix(name.clone(), prefix.clone()));
        }
        if *name == source.topic {
            return Err(TopicError::Circular(name.clone()));
        }
        let failed = |why: String| TopicError::Failed(name.clone(), why);
        if config
            .share_groups
            .deadletterqueue_auto_create_topics_enable
            && broker.image().topics().by_name(name).is_none()
        {
            let created = create(broker, name, is_bound).await;
            created.map_err(|error| match error {
                RequestError::PolicyViolation(why) => TopicError::Policy(name.clone(), why),
                error => failed(error.to_string()),
            })?;
        }
        let image = broker.image();
        let topic = image
            .topics()
            .by_name(name)
            .ok_or_else(|| TopicError::Missing(name.clone()))?;
        let settings = topic_config(&image, name, &config);
        if !settings.errors_deadletterqueue_group_enable {
            return Err(TopicError::Disabled(name.clone()));
        }
        let index = source.partition % i32::try_from(topic.partitions().len()).unwrap_or(1).max(1);
        let leader = topic
            .partition(index)
            .and_then(|partition| partition.leader);
        let leader = leader.ok_or_else(|| failed(format!("partition {index} has no leader")))?;
        Ok(Self {
            name,
            topic_id: topic.id(),
            index,
            leader,
            room: room(&settings),
        })
    }

    /// Returns when all in-sync replicas have the batch.
    pub(super) async fn send(&self, broker: &Broker, batch: &Batch) -> Result<(), TopicError> {
        let field = [
            &self.topic_id.0.as_bytes()[..],
            &self.index.to_be_bytes(),
            batch.head(),
            batch.body(),
        ]
        .concat()
        .into();
        let peers = broker.dead_letter_peers.get_or_init(|| broker.peers());
        let call = AppendLetters(Raw(field));
        let result = broker
            .ask(peers, self.leader, call, COMMIT_TIMEOUT * 2)
            .await;
        result.map_err(|why| TopicError::Failed(self.name.clone(), why.to_string()))
    }
}

fn room(settings: &TopicConfig) -> Room {
    Room {
        max_bytes: size_or_zero(settings.max_message_bytes),
        max_decompressed_bytes: size_or_zero(settings.max_decompressed_message_bytes),
        needs_key: settings.cleanup_policy.compact,
        codecs: match settings.compression_type {
            // Every client reads gzip.
            CompressionType::Producer => &[Compression::None, Compression::Gzip, Compression::Zstd],
            CompressionType::Uncompressed => &[Compression::None],
            CompressionType::Gzip => &[Compression::Gzip],
            CompressionType::Snappy => &[Compression::Snappy],
            CompressionType::Lz4 => &[Compression::Lz4],
            CompressionType::Zstd => &[Compression::Zstd],
        },
    }
}

pub(crate) async fn append(broker: &Broker, mut field: Bytes) -> Result<(), String> {
    let Ok(topic_id) = field.try_get_u128() else {
        return Err("the request is too short".to_owned());
    };
    let Ok(index) = field.try_get_i32() else {
        return Err("the request is too short".to_owned());
    };
    let partition = broker
        .replicas
        .by_id(TopicId(Uuid::from_u128(topic_id)), index);
    let partition = partition.map_err(|error| error.to_string())?;
    let appender = Appender::of(&partition);
    let now_ms = broker.clock.now_ms();
    let options = appender.validate_options(true);
    let batch = broker
        .cpu
        .run(move || validate_produce(field, &options, now_ms))
        .await;
    let batch = batch
        .map_err(|error| error.to_string())?
        .map_err(|rejected| rejected.message)?;
    let deadline = broker.clock.after(COMMIT_TIMEOUT);
    if appender.refusal(&batch).is_some()
        || appender.may_be_throttled()
            && appender
                .wait_for_uploads(batch.size_in_bytes(), false, deadline)
                .await
                .is_err()
    {
        return Err("the disk is too full, and waits for uploads".to_owned());
    }
    appender.wait_for_room().await;
    if !partition.has_enough_in_sync() {
        return Err("too few replicas are in sync".to_owned());
    }
    let appended = appender
        .append(batch, now_ms)
        .map_err(|error| error.to_string())?;
    let committed = appender
        .acknowledged(&appended, RequiredAcks::All, COMMIT_TIMEOUT)
        .await;
    committed.map_err(|error| format!("the batch was not committed ({error:?})"))
}

async fn create(broker: &Broker, name: &TopicName, is_bound: bool) -> Result<(), RequestError> {
    let topic = NewTopic {
        name: name.to_string(),
        num_partitions: -1,
        replication_factor: -1,
        configs: [(ENABLE.to_owned(), Some("true".to_owned()))].into(),
        ..NewTopic::default()
    };
    let creator = Creator {
        principal: "the broker",
        is_bound,
    };
    let reason = "errors.deadletterqueue.auto.create.topics.enable";
    auto_create::create(broker, topic, reason, creator).await
}
