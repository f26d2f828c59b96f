//! Asks the coordinators for the members of the groups that have a quota for cold reads.
//!
//! **Retries**: a failed request changes nothing, and the next round repeats it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_env::Shutdown;
use strandline_group_coordinator::GroupError;
use strandline_metadata::Image;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC};
use strandline_wire::messages::{DescribeGroupsRequest, GroupId};
use strandline_wire::{ErrorCode, StrBytes};

use crate::broker::Broker;
use crate::cluster::peers::{Peers, SENDER_TAG};
use crate::coordinators::coordinator_of;

/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
/// This version has tagged fields, and describes an unknown group as dead instead of failing.
const DESCRIBE_GROUPS_VERSION: i16 = 5;

/// Starts the task. It has no timer and no connection while no group has a quota.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let tasks = &broker.tasks;
    let broker = Arc::clone(broker);
    let shutdown = shutdown.clone();
    tasks.spawn("track the members of groups", async move {
        while shutdown.run_until(track(&broker)).await.is_some() {}
    });
}

/// Waits until a group has a quota, and returns when none has one.
async fn track(broker: &Broker) {
    broker.quotas.has_groups.notified().await;
    let peers = broker.peers();
    loop {
        let groups = broker.quotas.begin_tracking_round();
        if groups.is_empty() {
            return;
        }
        let calls = by_coordinator(&broker.metadata.image(), groups).into_iter();
        join_all(calls.map(|(id, groups)| ask(broker, &peers, id, groups))).await;
        broker.clock.sleep(INTERVAL).await;
    }
}

/// Omits the groups that have no coordinator.
fn by_coordinator(image: &Image, groups: Vec<String>) -> BTreeMap<BrokerId, Vec<String>> {
    let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for group in groups {
        if let Some(id) = coordinator_of(image, CONSUMER_OFFSETS_TOPIC, &group) {
            found.entry(id).or_default().push(group);
        }
    }
    found
}

async fn ask(broker: &Broker, peers: &Peers, coordinator: BrokerId, groups: Vec<String>) {
    if coordinator == broker.node_id {
        return groups.iter().for_each(|id| ask_locally(broker, id));
    }
    let ids = groups.into_iter().map(StrBytes::from_string).map(GroupId);
    let request = DescribeGroupsRequest::default()
        .with_groups(ids.collect())
        .with_unknown_tagged_field(SENDER_TAG, peers.stamp());
    let response = peers.call(coordinator, DESCRIBE_GROUPS_VERSION, &request, TIMEOUT);
    let groups = match response.await {
        Ok(response) => response.groups,
        Err(error) => {
            tracing::debug!(%coordinator, %error, "cannot describe groups: their quotas apply to the last known members");
            return;
        }
    };
    for group in &groups {
        if group.error_code != ErrorCode::None.code() {
            let code = group.error_code;
            let group = group.group_id.as_str();
            tracing::debug!(%coordinator, group, code, "cannot describe a group: its quota applies to the last known members");
            continue;
        }
        let members = group.members.iter();
        let members = members.map(|m| (&*m.client_id, &*m.client_host, &*m.member_assignment));
        broker
            .quotas
            .update_group(&group.group_id, &group.group_state, members);
    }
}

fn ask_locally(broker: &Broker, id: &str) {
    match broker.groups.describe_any(id) {
        Ok(group) => {
            let members = group.members.iter();
            let members = members.map(|m| (&*m.client_id, &*m.client_host, &*m.assignment));
            broker
                .quotas
                .update_group(id, group.state.as_str(), members);
        }
        Err(GroupError::GroupIdNotFound) => broker.quotas.update_group(id, "Dead", [].into_iter()),
        // The coordinator is loading or has moved.
        Err(_) => {}
    }
}
