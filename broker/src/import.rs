//! Connects the import to this broker's group coordinators and to the other brokers. Rules: I-5.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use strandline_calls::import::{Command, Report};
use strandline_calls::{Refusal, unavailable};
use strandline_env::Shutdown;
use strandline_group_coordinator::{
    FetchedOffset, GroupError, OffsetCommitPartition, OffsetCommitRequest, OffsetCommitTopic,
    OffsetFetchQuery, Reply, Request,
};
use strandline_import::{Backend, Commits, Committed, GroupOffsets, Importer, Node, Progress};
use strandline_metadata::Image;
use strandline_telemetry::MetricsRegistry;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, TopicId};

use crate::broker::Broker;
use crate::cluster::auto_create;
use crate::cluster::calls::TIMEOUT;
use crate::cluster::peers::Peers;

strandline_calls::calls! {
    /// Makes the cut coordinator execute an operator's command.
    pub(crate) ExecuteImport(Box<Command>) -> Report, "exporter_import";
    /// Applies the newest metadata and this share of the rate limit. Without one, it also returns the source's last ACLs.
    pub(crate) ImportProgress(Option<u64>) -> Progress, "import_progress";
    /// Compares the copies of these topics with the source.
    pub(crate) CheckImport(Vec<TopicId>) -> Vec<String>, "import_check";
    /// Commits copied offsets for groups that the broker coordinates.
    pub(crate) CommitImported(Vec<GroupOffsets>) -> Commits, "import_commit";
}

/// A commit waits this long for a coordinator that is being elected or loaded.
const LOAD_TIME: Duration = Duration::from_secs(3);
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Debug)]
struct BrokerBackend {
    broker: Arc<Broker>,
    peers: Peers,
}

pub(crate) fn start(broker: &Arc<Broker>, registry: &MetricsRegistry, shutdown: &Shutdown) {
    let node = Node {
        id: broker.node_id,
        host: broker.host(),
        metadata: broker.metadata.clone(),
        backend: Arc::new(BrokerBackend {
            broker: Arc::clone(broker),
            peers: broker.peers(),
        }),
    };
    broker
        .importer
        .get_or_init(|| Arc::downgrade(&Importer::start(node, registry, shutdown)));
}

pub(crate) async fn commit_all(broker: &Broker, groups: &[GroupOffsets]) -> Commits {
    let clock = &broker.clock;
    let deadline = broker.clock.after(LOAD_TIME);
    let commits = groups.iter().map(|group| async move {
        loop {
            match commit(broker, group).await {
                Err(GroupError::NotCoordinator | GroupError::CoordinatorLoadInProgress)
                    if clock.instant() < deadline =>
                {
                    clock.sleep(BACKOFF).await
                }
                result => return result.map_err(|error| error.to_string()),
            }
        }
    });
    join_all(commits).await
}

pub(crate) fn importer(broker: &Broker) -> Result<Arc<Importer>, Refusal> {
    let importer = broker
        .importer
        .get()
        .and_then(|importer| importer.upgrade());
    importer.ok_or_else(|| unavailable("the broker is starting or stopping"))
}

impl Backend for BrokerBackend {
    fn progress(
        &self,
        id: BrokerId,
        share: Option<u64>,
    ) -> BoxFuture<'_, Result<Progress, Refusal>> {
        let call = ImportProgress(share);
        Box::pin(self.broker.ask(&self.peers, id, call, TIMEOUT))
    }

    fn check(
        &self,
        id: BrokerId,
        topics: &[TopicId],
    ) -> BoxFuture<'_, Result<Vec<String>, Refusal>> {
        Box::pin(
            self.broker
                .ask(&self.peers, id, CheckImport(topics.to_vec()), TIMEOUT),
        )
    }

    fn commit(
        &self,
        id: BrokerId,
        groups: &[GroupOffsets],
    ) -> BoxFuture<'_, Result<Commits, Refusal>> {
        let call = CommitImported(groups.to_vec());
        Box::pin(self.broker.ask(&self.peers, id, call, TIMEOUT))
    }

    fn create_offsets_topic(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            auto_create::create_internal(&self.broker, CONSUMER_OFFSETS_TOPIC)
                .await
                .map_err(|error| error.to_string())
        })
    }

    fn default_replication_factor(&self) -> i16 {
        self.broker.default_replication_factor()
    }
}

async fn commit(broker: &Broker, group: &GroupOffsets) -> Result<Committed, GroupError> {
    let (name, offsets) = group;
    let query = OffsetFetchQuery {
        group_id: name.clone(),
        topics: None,
        require_stable: false,
        member: None,
    };
    let own = broker.groups.fetch_offsets(&query)?;
    let image = broker.metadata.image();
    let own: HashMap<_, _> = own
        .iter()
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|fetched| ((&topic.name, fetched.partition), fetched))
        })
        .collect();
    let mut topics = Vec::new();
    let mut result = Committed::All;
    for (name, offsets) in offsets {
        let Some(topic) = image
            .topics()
            .by_name(name)
            .filter(|topic| topic.import().is_some())
        else {
            continue;
        };
        let changed = offsets
            .iter()
            .filter(|wanted| match own.get(&(name, wanted.partition)) {
                Some(own)
                    if own.leader_epoch != FetchedOffset::COPIED_EPOCH
                        && own.offset > wanted.offset =>
                {
                    result = Committed::IsAhead;
                    false
                }
                own => own.is_none_or(|own| {
                    (own.offset, &own.metadata) != (wanted.offset, &wanted.metadata)
                }),
            });
        let partitions = Vec::from_iter(changed.map(|wanted| OffsetCommitPartition {
            partition: wanted.partition,
            offset: wanted.offset,
            leader_epoch: FetchedOffset::COPIED_EPOCH,
            metadata: wanted.metadata.clone(),
        }));
        topics.extend((!partitions.is_empty()).then(|| OffsetCommitTopic {
            name: name.clone(),
            id: Some(topic.id()),
            partitions,
        }));
    }
    // Members refuse only their own topics.
    for stored in join_all(
        topics
            .into_iter()
            .map(|topic| store(broker, &image, name, topic)),
    )
    .await
    {
        match stored {
            Err(GroupError::UnknownMemberId) => result = Committed::HasMembers,
            other => other?,
        }
    }
    Ok(result)
}

async fn store(
    broker: &Broker,
    image: &Image,
    group: &str,
    topic: OffsetCommitTopic,
) -> Result<(), GroupError> {
    let request = OffsetCommitRequest {
        group_id: group.to_owned(),
        generation_id: -1,
        member_id: String::new(),
        group_instance_id: None,
        retention_time_ms: None,
        supports_group_id_not_found: true,
        is_copy: true,
        topics: vec![topic],
    };
    match broker
        .groups
        .commit(Request::OffsetCommit(request), image, None)
        .await?
    {
        Reply::OffsetCommit(reply) if !reply.topics.is_empty() => reply
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find_map(|partition| partition.1)
            .map_or(Ok(()), Err),
        // A topic was just deleted or created again.
        _ => Err(GroupError::CoordinatorLoadInProgress),
    }
}
