//! A member of a group that only sends heartbeats. It must stay, whatever the other members and the clocks do.

use std::convert::Infallible;
use std::time::Duration;

use strandline_env::random_uuid;
use strandline_wire::{ErrorCode, messages as m};

use super::Workload;
use super::client::{Client, KeyType, succeeded, text};
use crate::oracle::topics::EVENTS;
use crate::world::{pause, system};

const GROUP: &str = "idlers";
/// The default of `group.consumer.session.timeout.ms`, less what the broker rounds off.
const SESSION: Duration = Duration::from_secs(44);

pub(super) async fn stay(workload: &Workload) {
    let mut client = Client::default();
    loop {
        run_member(workload, &mut client).await;
        client.back_off().await;
    }
}

/// Returns the first heartbeat of a new member.
pub(super) fn joining(group: &str) -> m::ConsumerGroupHeartbeatRequest {
    m::ConsumerGroupHeartbeatRequest::default()
        .with_group_id(text(group).into())
        .with_member_id(text(&random_uuid().to_string()))
        .with_rebalance_timeout_ms(30_000)
        .with_subscribed_topic_names(Some(vec![text(EVENTS.name).into()]))
        .with_topic_partitions(Some(Vec::new()))
}

/// Joins, and stays until the first failure.
async fn run_member(workload: &Workload, client: &mut Client) -> Option<Infallible> {
    let coordinator = client.coordinator(GROUP, KeyType::Group).await?;
    let mut heartbeat = joining(GROUP);
    let mut session_end = Duration::ZERO;
    loop {
        let sent_at = system::wall_time();
        let response = client.call(coordinator, 1, &heartbeat).await?;
        // A rewind makes all members join again, and may come long after its disaster (H-10).
        assert!(
            response.error_code != ErrorCode::UnknownMemberId.code()
                || session_end <= system::wall_time()
                || workload.disasters.get() > 0,
            "evicted: the group has dropped a member within its session"
        );
        succeeded(response.error_code)?;
        session_end = sent_at + SESSION;
        heartbeat.member_epoch = response.member_epoch;
        pause(0..5000).await;
    }
}
