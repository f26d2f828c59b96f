//! The background work that protects history and needs the broker's connections or settings.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_env::Shutdown;
use strandline_hosting::tiering::leaving::{self, Leaving};
use strandline_metadata::{BrokerDefaultsRecord, Image, location};
use strandline_types::{BrokerId, Offset, Retention};

use crate::broker::Broker;
use crate::cluster::calls::TIMEOUT;
use crate::cluster::peers::Peers;
use crate::history::calls::ReplicaStarts;
use crate::history::orphaned_transactions::end_orphans;
use crate::history::rewinds::AllCoordinators;
use crate::history::torn_transactions::list_torn;
use crate::security::authorization::registered_settings;

const RETRY_DELAY: Duration = Duration::from_secs(1);
const STEP_INTERVAL: Duration = Duration::from_millis(250);
const LEAVING_CHECK_INTERVAL: Duration = Duration::from_secs(10);
const LIFECYCLE_CHECK_INTERVAL: Duration = Duration::from_secs(3600);

/// Runs that work until shutdown.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) {
    strandline_hosting::time_checks::start(&broker.host(), &broker.metadata, shutdown);
    strandline_undo::start(&broker.host(), &broker.metadata, shutdown);
    let of = Arc::clone(broker);
    let shutdown = shutdown.clone();
    broker.tasks.spawn("watch over history", async move {
        let work = futures::future::join4(
            compare_defaults(&of),
            compare_retention(&of),
            leave_bucket(&of),
            check_lifecycle(&of),
        );
        let coordinators = AllCoordinators::of(&of);
        shutdown
            .run_until(futures::future::join3(
                work,
                end_orphans(&of, &coordinators),
                list_torn(&of),
            ))
            .await;
    });
}

/// Notices lifecycle rules that were added after the start.
async fn check_lifecycle(broker: &Broker) {
    while let Some(tier) = broker.replicas.tier() {
        broker.clock.sleep(LIFECYCLE_CHECK_INTERVAL).await;
        if let Err(error) = tier.bucket().check_protection().await {
            tracing::debug!(%error, "cannot check the bucket's lifecycle rules");
        }
    }
}

/// Warns when the brokers' default retentions differ (H-2).
async fn compare_retention(broker: &Broker) {
    let mut images = broker.metadata.subscribe();
    let mut known = Vec::new();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        let defaults: Vec<_> = image.default_retentions().collect();
        if defaults != known {
            warn_of_differences(&image, &defaults);
            known = defaults;
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}

/// Registers this broker's other defaults that remove data, and warns when the brokers' differ (H-12).
async fn compare_defaults(broker: &Broker) {
    let mut images = broker.metadata.subscribe();
    let mut known = BTreeMap::new();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        let broker_id = broker.node_id;
        let mut defaults = registered_settings(&broker.config.get());
        let registered = image.cluster().broker(broker_id);
        let entries = registered.iter().flat_map(|own| &own.defaults);
        defaults.extend(entries.filter(|entry| location::is_claim(entry)).cloned());
        let is_news = registered.is_some_and(|registration| {
            registration.epoch == broker.broker_epoch && registration.defaults != defaults
        });
        let record = BrokerDefaultsRecord {
            broker_id,
            defaults,
        };
        if is_news && broker.metadata.set_defaults(record).await.is_err() {
            broker.clock.sleep(RETRY_DELAY).await;
            continue;
        }
        let mut values = image.broker_defaults();
        values.retain(|_, variants| variants.len() > 1);
        if !is_news && values != known {
            if !values.is_empty() {
                tracing::warn!(
                    ?values,
                    "the brokers have different defaults that remove data, or different topic policies, so the safest applies: give all of them the same settings"
                );
            }
            known = values;
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}

fn warn_of_differences(image: &Image, defaults: &[(BrokerId, Retention)]) {
    let mut brokers = BTreeMap::<_, Vec<_>>::new();
    for (id, Retention { ms, bytes }) in defaults {
        brokers
            .entry(format!("log.retention.ms={ms} log.retention.bytes={bytes}"))
            .or_default()
            .push(id.0);
    }
    if let Some(longest) = image.default_retention().filter(|_| brokers.len() > 1) {
        tracing::warn!(
            ?brokers,
            retention_ms = longest.ms,
            retention_bytes = longest.bytes,
            "the brokers have different default retentions, so the longest applies: give all of them the same settings"
        );
    }
}

/// Takes the steps with which partitions leave the bucket after the end of their tiering (H-7).
async fn leave_bucket(broker: &Broker) {
    let host = broker.host();
    let peers = broker.peers();
    while broker.replicas.tier().is_some() {
        let all = leaving::all(&host);
        if all.is_empty() {
            let next_check = broker.clock.next_tick(LEAVING_CHECK_INTERVAL);
            let _ = broker
                .clock
                .timeout_at(next_check, leaving::may_have_begun(&host))
                .await;
            continue;
        }
        let others = starts_of_others(broker, &peers, &all).await;
        let steps = broker.io.run(move || {
            for (leaving, others) in all.iter().zip(others) {
                if let Err(error) = leaving.step(&others) {
                    tracing::debug!(partition = %leaving.partition.id, %error, "cannot prepare the end of tiering yet");
                }
            }
        });
        let _ = steps.await;
        broker.clock.sleep(STEP_INTERVAL).await;
    }
}

type Starts = Option<(Offset, Offset)>;

/// Returns, for each partition, where its other replicas start.
async fn starts_of_others(
    broker: &Broker,
    peers: &Peers,
    all: &[Leaving],
) -> Vec<Vec<(BrokerId, Starts)>> {
    let image = broker.metadata.image();
    let mut wanted = HashMap::<_, Vec<_>>::new();
    for (at, Leaving { partition, .. }) in all.iter().enumerate() {
        let key = (partition.log.topic_id(), partition.id.partition);
        let state = image
            .topics()
            .by_id(key.0)
            .and_then(|topic| topic.partition(key.1));
        let replicas = state.iter().flat_map(|state| state.replicas.iter());
        for id in replicas.filter(|id| **id != broker.node_id) {
            wanted.entry(*id).or_default().push((at, key));
        }
    }
    let replies = wanted.iter().map(async |(id, keys)| {
        let call = ReplicaStarts(keys.iter().map(|entry| entry.1).collect());
        match image.cluster().is_alive(*id) {
            true => broker
                .ask(peers, *id, call, TIMEOUT)
                .await
                .unwrap_or_default(),
            false => Vec::new(),
        }
    });
    let mut others = vec![Vec::new(); all.len()];
    for ((id, keys), reply) in wanted.iter().zip(join_all(replies).await) {
        for (position, (at, _)) in keys.iter().enumerate() {
            others[*at].push((*id, reply.get(position).copied().flatten()));
        }
    }
    others
}
