//! What an operator's tools do beside the traffic. None of it may cost a record.

use std::collections::BTreeMap;

use strandline_calls::commands::StartUpload;
use strandline_calls::form;
use strandline_calls::history::Upload;
use strandline_types::TRANSACTION_STATE_TOPIC;
use strandline_wire::messages as m;
use strandline_wire::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};

use super::Workload;
use super::client::{Client, TIMEOUT_MS, succeeded, text};
use super::operator::eventually;
use crate::cluster::NODE_IDS;
use crate::mix::Emphasis;
use crate::oracle::topics::{BRIEF, Place};
use crate::world::network::MAX_DELAY_MS;
use crate::world::{draw, one_of, pause};

/// Does what `strandline topics upload` does, for one partition after another.
pub(super) async fn upload(workload: &Workload) {
    let places = Vec::from_iter(Place::all());
    let mut client = Client::default();
    while workload.mix.tiers_early && workload.continues_after(0..2000).await {
        let place = one_of(&places);
        let end = workload.ledger.borrow().known_end(place);
        let upload = StartUpload(Upload {
            topic: place.topic.name.to_owned(),
            ends: BTreeMap::from([(place.partition, end)]),
        });
        if let Some(leader) = client.leader(place).await {
            client.call(leader, 4, &form::request(&upload)).await;
        }
    }
}

/// Keeps giving the partitions other preferred leaders, and elects those.
pub(super) async fn move_leaders(workload: &Workload) {
    let election = m::ElectLeadersRequest::default()
        .with_topic_partitions(None)
        .with_timeout_ms(TIMEOUT_MS);
    while workload.mix.emphasis == Emphasis::Leaders && workload.continues_after(0..8000).await {
        assign(NODE_IDS.len()).await;
        Client::default().call_any(2, &election).await;
    }
}

/// Takes one replica from each partition for a moment.
pub(crate) async fn shrink_and_grow() {
    if assign(NODE_IDS.len() - 1).await.is_none() {
        // The request may still arrive.
        pause(MAX_DELAY_MS..MAX_DELAY_MS + 1).await;
    }
    pause(0..5000).await;
    eventually("the third replicas", async || assign(NODE_IDS.len()).await).await;
    // A deletion cancels the topic's moves, and an undelete does not start them again.
    eventually("the move of the deleted topic", async || {
        let partitions = Client::default().topic(BRIEF.name).await?.partitions;
        if partitions
            .iter()
            .any(|it| it.replica_nodes.len() < NODE_IDS.len())
        {
            assign(NODE_IDS.len()).await;
        }
        let mut in_sync = partitions.iter().map(|it| it.isr_nodes.len());
        in_sync.all(|count| count == NODE_IDS.len()).then_some(())
    })
    .await;
}

/// Gives the transactions' state these replicas, and waits until it has them.
pub(crate) async fn move_transaction_state(replicas: &[i32]) {
    eventually("the replicas of the transactions' state", async || {
        let topic = Client::default().topic(TRANSACTION_STATE_TOPIC).await?;
        let mut partitions = topic.partitions.iter();
        if partitions.all(|it| {
            it.replica_nodes.len() == replicas.len() && it.isr_nodes.len() == replicas.len()
        }) {
            return Some(());
        }
        let moves = topic
            .partitions
            .iter()
            .map(|it| reassignment(TRANSACTION_STATE_TOPIC, it.partition_index, replicas));
        reassign(moves.collect()).await;
        None
    })
    .await;
}

/// Asks for this number of replicas of each partition, in a new order.
async fn assign(count: usize) -> Option<()> {
    let moves = Place::all().map(|place| {
        let mut replicas = NODE_IDS;
        replicas.rotate_left(draw(0..3) as usize);
        reassignment(place.topic.name, place.partition, &replicas[..count])
    });
    reassign(moves.collect()).await
}

fn reassignment(topic: &str, index: i32, replicas: &[i32]) -> ReassignableTopic {
    let partition = ReassignablePartition::default()
        .with_partition_index(index)
        .with_replicas(Some(replicas.iter().copied().map(m::BrokerId).collect()));
    ReassignableTopic::default()
        .with_name(text(topic).into())
        .with_partitions(vec![partition])
}

async fn reassign(moves: Vec<ReassignableTopic>) -> Option<()> {
    let request = m::AlterPartitionReassignmentsRequest::default()
        .with_topics(moves)
        .with_timeout_ms(TIMEOUT_MS);
    let response = Client::default().call_any(0, &request).await?;
    succeeded(response.error_code)?;
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|partition| succeeded(partition.error_code))
}
