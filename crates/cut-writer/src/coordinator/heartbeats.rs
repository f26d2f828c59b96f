//! Writes the heartbeat, after the quorum has committed its number. Rules: H-6.

use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore, Heartbeat, Voters, Writer};
use strandline_env::Clock;
use strandline_metadata::{KnownCut, Metadata, NextHeartbeat, location};

use crate::coordinator::capture::Brokers;
use crate::coordinator::commit::Newest;

/// Without a quorum, a heartbeat repeats the last number after this wait.
const NUMBER_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn interval(config: &BrokerConfig) -> Duration {
    Duration::from_millis(config.heartbeat_interval_ms())
}

/// Writes a heartbeat, which confirms the `newest` cut.
pub(super) async fn beat(brokers: &Brokers, cut_store: &CutStore, newest: Option<&Newest>) {
    let host = &brokers.own.host;
    record(brokers, newest).await;
    let heartbeat = Heartbeat {
        cut: newest.map_or(0, |newest| newest.cut.number),
        confirmed_ms: newest.map_or(0, |newest| newest.confirmed_ms),
        ..heartbeat(
            &host.config.get(),
            host.controller.broker_epoch(),
            &brokers.metadata,
        )
    };
    if let Err(error) = write(&brokers.metadata, cut_store, heartbeat, &host.clock).await {
        tracing::debug!(%error, "cannot write the heartbeat");
    }
}

/// Writes `heartbeat` with the quorum's members, for which an automatic rebuild waits.
pub async fn write(
    metadata: &Metadata,
    cut_store: &CutStore,
    heartbeat: Heartbeat,
    clock: &Clock,
) -> Result<(), CutError> {
    let listed = metadata.listed_voters();
    if listed.is_empty() {
        return cut_store.beat(heartbeat, &Voters::default()).await;
    }
    let quorum = clock.timeout(NUMBER_TIMEOUT, metadata.describe_quorum());
    let members = quorum.await.unwrap_or_default().voters;
    let members = Vec::from_iter(members.iter().filter_map(|member| member.node_id));
    // A broker may outlive the quorum.
    if members.is_empty() {
        return cut_store.beat(heartbeat, &cut_store.voters().await?).await;
    }
    let mut removed = listed.to_vec();
    removed.retain(|voter| !members.contains(&voter.node_id));
    cut_store
        .beat(heartbeat, &Voters { members, removed })
        .await
}

/// Records the `newest` cut and the next heartbeat's number in the metadata, if that is quick.
pub(super) async fn record(brokers: &Brokers, newest: Option<&Newest>) {
    let image = brokers.metadata.image();
    let own = image.cluster().broker(brokers.node_id);
    // On a single node, the write would block all other requests to the controller.
    if image.cluster().brokers().count() == 1 && own.is_some_and(|own| own.health.has_bad_disk()) {
        return;
    }
    // A cut coordinator that has skipped a damaged cut knows no time for its number.
    let committed = newest.filter(|newest| newest.has_committed);
    let request = NextHeartbeat {
        above: 0,
        cut: committed.map(|newest| KnownCut {
            number: newest.cut.number,
            taken_ms: newest.cut.taken_ms,
        }),
    };
    let numbered = brokers.metadata.next_heartbeat(request);
    let clock = &brokers.own.host.clock;
    if !matches!(clock.timeout(NUMBER_TIMEOUT, numbered).await, Ok(Ok(_))) {
        tracing::debug!("cannot record the next heartbeat in the metadata");
    }
}

/// Returns the heartbeat of this broker's run, which confirms no cut.
pub fn heartbeat(config: &BrokerConfig, broker_epoch: i64, metadata: &Metadata) -> Heartbeat {
    let image = metadata.image();
    Heartbeat {
        timeout_ms: config.heartbeat_timeout_ms(),
        cut: 0,
        confirmed_ms: 0,
        writer: Some(Writer {
            broker_id: config.settings.node_id,
            broker_epoch,
            generation: image.generation(),
            place: location::current(config),
            number: image.cuts().heartbeat,
        }),
    }
}
