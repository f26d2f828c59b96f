//! Describes the partitions that wait for a restore.

use std::time::Duration;

use strandline_calls::history::Waiting;
use strandline_cut::{Content, Cut};
use strandline_hosting::Obstacle;
use strandline_metadata::Image;
use strandline_types::{BrokerId, TopicPartition};

use crate::broker::Broker;

const CUT_WAIT: Duration = Duration::from_secs(3);

pub(crate) async fn list(broker: &Broker) -> Vec<Waiting> {
    let all = broker.replicas.waiting_for_restore();
    describe(broker, all).await
}

/// Lists the partitions that wait for unregistered brokers, or for those in `gone`.
pub(crate) async fn awaiting_lost_brokers(broker: &Broker, gone: &[BrokerId]) -> Vec<Waiting> {
    let image = broker.metadata.image();
    let all = strandline_metadata::awaiting_lost_brokers(&image, gone);
    let all = all.map(|(topic, index, _)| {
        (
            TopicPartition::new(topic.name().clone(), index),
            Obstacle::Consent,
        )
    });
    let mut all = describe(broker, all.collect()).await;
    for waiting in &mut all {
        "its brokers are gone: it waits for 'strandline restore'".clone_into(&mut waiting.reason);
    }
    all
}

/// Lists the partitions that need no decision, and whose next leader may not know of them yet.
pub(crate) fn starting(image: &Image) -> Vec<Waiting> {
    let cluster = image.cluster();
    let mut all = Vec::new();
    for topic in image.topics().iter() {
        for (index, partition) in (0..).zip(topic.partitions()) {
            let rewind = image
                .rewind_history()
                .last_rewind(topic.id(), index)
                .filter(|rewind| rewind.report.is_some());
            let is_starting = match partition.leader {
                Some(leader) => {
                    cluster.is_alive(leader)
                        && rewind.map(|rewind| rewind.leader_epoch) < partition.unclean_epoch()
                        && partition.unclean_epoch() == Some(partition.leader_epoch)
                }
                None => {
                    partition.state().awaits_log_ends()
                        && partition.replicas.iter().all(|id| cluster.is_alive(*id))
                }
            };
            all.extend(is_starting.then(|| Waiting {
                partition: format!("{}-{index}", topic.name()),
                is_blocked: false,
                reason: "its leader is starting".to_owned(),
                recovery_point_ms: None,
            }));
        }
    }
    all
}

async fn describe(broker: &Broker, all: Vec<(TopicPartition, Obstacle)>) -> Vec<Waiting> {
    let cut = match all.iter().any(|waiting| waiting.1 == Obstacle::Consent) {
        true => broker
            .clock
            .timeout(CUT_WAIT, newest_cut(broker))
            .await
            .ok()
            .flatten(),
        false => None,
    };
    let image = broker.metadata.image();
    let recovery_point_ms = |id: &TopicPartition, (cut, confirmed_ms): &(Cut, i64)| {
        let log = image
            .topics()
            .by_name(&id.topic)
            .and_then(|topic| cut.log(topic.id(), id.partition));
        let log = log.filter(|log| log.content != Content::Nothing);
        log.map_or(0, |log| log.stale_since_ms.unwrap_or(*confirmed_ms))
    };
    let all = all.into_iter().map(|(id, obstacle)| Waiting {
        partition: id.to_string(),
        is_blocked: matches!(obstacle, Obstacle::Loss(_)),
        recovery_point_ms: cut
            .as_ref()
            .filter(|_| obstacle == Obstacle::Consent)
            .map(|cut| recovery_point_ms(&id, cut)),
        reason: match obstacle {
            Obstacle::Consent => {
                "its log is gone: it waits for an intact disk, or for 'strandline restore'"
                    .to_owned()
            }
            Obstacle::Loss(why) | Obstacle::Other(why) => why,
        },
    });
    all.collect()
}

/// Returns the newest cut, and the last time at which it was current.
async fn newest_cut(broker: &Broker) -> Option<(Cut, i64)> {
    let cut_store = broker.cuts.cut_store()?;
    let cut = cut_store
        .read(cut_store.numbers().await.ok()?.pop()?)
        .await
        .ok()?;
    let beat = cut_store
        .heartbeat()
        .await
        .ok()?
        .and_then(|stored| stored.0)
        .filter(|beat| beat.cut == cut.number);
    let confirmed_ms = beat.map_or(0, |beat| beat.confirmed_ms).max(cut.taken_ms);
    Some((cut, confirmed_ms))
}
