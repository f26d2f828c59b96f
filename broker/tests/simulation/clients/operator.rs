//! The operator's requests. Each is repeated until it has its effect.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_calls::commands::{
    ListUndo, ListWaiting, Restore, RestoreConsent, TakeCut, Undelete, Undo,
};
use strandline_calls::{Call, form};
use strandline_types::{Offset, TopicId};
use strandline_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_wire::messages::describe_quorum_request::{PartitionData, TopicData};
use strandline_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_wire::{ErrorCode, messages as m};

use super::client::{Client, TIMEOUT_MS, succeeded, text};
use super::queue::QUEUE;
use crate::cluster::NODE_IDS;
use crate::oracle::topics::{Place, TOPICS, Topic};
use crate::world::{pause, system};

/// Without a fault, anything must work within this time.
const MAX_WAIT: Duration = Duration::from_mins(3);
const GROUP_RESOURCE: i8 = 32;

/// Repeats an attempt until it succeeds. `what` says what the history has then waited for in vain.
pub(crate) async fn eventually<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = system::passed() + MAX_WAIT;
    loop {
        if let Some(result) = attempt().await {
            return result;
        }
        assert!(
            system::passed() < deadline,
            "stuck: waited {MAX_WAIT:?} for {what}"
        );
        pause(500..1500).await;
    }
}

pub(super) async fn ask<C: Call>(call: &C) -> Option<C::Reply> {
    let response = Client::default().call_any(4, &form::request(call)).await?;
    let reply = form::reply(response).and_then(C::reply);
    reply
        .inspect_err(|refusal| tracing::info!(call = C::NAME, ?refusal))
        .ok()
}

/// Returns the ids of the topics.
pub(super) async fn set_up() -> BTreeMap<&'static str, TopicId> {
    let request = m::CreateTopicsRequest::default()
        .with_topics(TOPICS.map(creatable).into())
        .with_timeout_ms(TIMEOUT_MS);
    eventually("the topics", async || {
        let topics = Client::default().call_any(7, &request).await?.topics;
        let exists = |code| code == 0 || code == ErrorCode::TopicAlreadyExists.code();
        topics
            .iter()
            .all(|topic| exists(topic.error_code))
            .then_some(())
    })
    .await;
    let start = AlterableConfig::default()
        .with_name(text("share.auto.offset.reset"))
        .with_value(Some(text("earliest")));
    let queue = AlterConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(text(QUEUE))
        .with_configs(vec![start]);
    let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![queue]);
    eventually("the queue's settings", async || {
        succeeded(Client::default().call_any(1, &request).await?.responses[0].error_code)
    })
    .await;
    let mut ids = BTreeMap::new();
    for Topic { name, .. } in TOPICS {
        let topic = eventually("a topic's id", async || Client::default().topic(name).await);
        ids.insert(*name, TopicId(topic.await.topic_id));
    }
    ids
}

pub(super) fn creatable(topic: &Topic) -> CreatableTopic {
    let retention_ms = topic
        .retention
        .map_or(-1, |time| time.as_millis() as i64)
        .to_string();
    let policy = if topic.is_compacted {
        "compact"
    } else {
        "delete"
    };
    let common = [("retention.ms", &*retention_ms), ("cleanup.policy", policy)];
    let configs = topic.settings.iter().chain(&common).map(|(name, value)| {
        let config = CreatableTopicConfig::default().with_name(text(name));
        config.with_value(Some(text(value)))
    });
    CreatableTopic::default()
        .with_name(text(topic.name).into())
        .with_num_partitions(topic.partitions)
        .with_replication_factor(NODE_IDS.len() as i16)
        .with_configs(configs.collect())
}

/// Waits until each node has its vote, and each replica is in sync.
pub(crate) async fn await_whole() {
    eventually("all replicas to be in sync", async || {
        let request = m::MetadataRequest::default().with_topics(None);
        for node in NODE_IDS {
            let topics = Client::default().call(node, 12, &request).await?.topics;
            let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
            partitions
                .all(|it| it.isr_nodes.len() == NODE_IDS.len())
                .then_some(())?;
        }
        Some(())
    })
    .await;
    let topic = TopicData::default()
        .with_topic_name(text("__cluster_metadata").into())
        .with_partitions(vec![PartitionData::default()]);
    let request = m::DescribeQuorumRequest::default().with_topics(vec![topic]);
    eventually("each node to be a voter", async || {
        let response = Client::default().call_any(2, &request).await?;
        let quorum = response.topics.first()?.partitions.first()?;
        (quorum.current_voters.len() == NODE_IDS.len() && quorum.observers.is_empty()).then_some(())
    })
    .await;
}

/// Returns a time whose records are all in the bucket.
pub(crate) async fn take_cut() -> Duration {
    eventually("a cut", async || {
        let asked_at = system::passed();
        let unexported = ask(&TakeCut).await?.unexported;
        unexported.is_empty().then_some(asked_at)
    })
    .await
}

/// Lets the partitions that have lost all replicas continue from the bucket.
pub(crate) async fn restore() {
    eventually("the restore", async || {
        if !ask(&ListWaiting).await?.is_empty() {
            ask(&Restore(RestoreConsent {
                accepts_loss: false,
            }))
            .await;
            return None;
        }
        let mut client = Client::default();
        for place in Place::all() {
            client.leader(place).await?;
        }
        Some(())
    })
    .await;
}

/// Sends the request once, because a second one could arrive after the undo.
pub(crate) async fn try_delete(topic: &Topic) -> Option<()> {
    let request = m::DeleteTopicsRequest::default()
        .with_topic_names(vec![text(topic.name).into()])
        .with_timeout_ms(TIMEOUT_MS);
    succeeded(Client::default().call_any(5, &request).await?.responses[0].error_code)
}

pub(crate) async fn undelete(topic: &Topic) {
    eventually("the undo", async || {
        let Some(deleted) = ask(&ListUndo(Some(topic.name.to_owned()))).await?.pop() else {
            return Client::default().topic(topic.name).await.map(drop);
        };
        let undo = Undo {
            key: deleted.key,
            name: topic.name.to_owned(),
            accepts_loss: false,
        };
        ask(&Undelete(undo)).await
    })
    .await;
}

pub(crate) async fn try_trim(place: Place, end: Offset) -> Option<()> {
    let partition = DeleteRecordsPartition::default()
        .with_partition_index(place.partition)
        .with_offset(end);
    let topic = DeleteRecordsTopic::default().with_name(text(place.topic.name).into());
    let request = m::DeleteRecordsRequest::default()
        .with_topics(vec![topic.with_partitions(vec![partition])])
        .with_timeout_ms(TIMEOUT_MS);
    let mut client = Client::default();
    let leader = client.leader(place).await?;
    succeeded(client.call(leader, 2, &request).await?.topics[0].partitions[0].error_code)
}
