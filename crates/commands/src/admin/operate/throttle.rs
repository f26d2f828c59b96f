//! Limits the speed of replica moves with Kafka's settings.
//!
//! **Cancellation**: the brokers keep their rates until [`remove_rates`]. The controller removes the
//! finished partitions from their topics' lists.

use std::collections::{BTreeMap, BTreeSet};

use strandline_client::configs::Resource;
use strandline_client::{Result, Router};

use crate::admin::operate::plan::Target;
use crate::admin::operate::selection::{PartitionName, States, by_topic, ids};

const LISTS: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const DISK_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
/// Kafka's source of a setting that is set for one running broker.
const DYNAMIC_BROKER: i8 = 2;

type Changes = Vec<(String, Option<String>)>;

/// The rates that each broker had before.
#[derive(Default)]
pub(super) struct Throttle(Vec<(i32, Changes)>);

impl Throttle {
    pub(super) async fn set(
        &mut self,
        router: &Router,
        plan: &[Target],
        states: &States,
        rate: i64,
    ) -> Result<()> {
        let mut topics = BTreeMap::<_, Vec<_>>::new();
        let mut brokers = BTreeSet::new();
        for target in plan {
            // Any replica may lead or follow during the move. Those in sync are never throttled.
            for id in ids(&states[&target.place()].replica_nodes)
                .iter()
                .chain(&target.replicas)
            {
                topics
                    .entry(&target.topic)
                    .or_default()
                    .push(format!("{}:{id}", target.partition));
                brokers.insert(*id);
            }
        }
        let has_dirs = plan.iter().any(|target| target.dirs().next().is_some());
        let names = || RATES.into_iter().chain(has_dirs.then_some(DISK_RATE));
        for id in router
            .brokers()
            .into_iter()
            .filter(|id| brokers.contains(id))
        {
            let old = router
                .retry(async || Resource::Broker(id).describe(router, false).await)
                .await?;
            let own = |name| {
                old.iter()
                    .find(|setting| {
                        &*setting.name == name && setting.config_source == DYNAMIC_BROKER
                    })?
                    .value
                    .as_deref()
                    .map(str::to_owned)
            };
            self.0.push((
                id,
                names().map(|name| (name.to_owned(), own(name))).collect(),
            ));
            alter(
                router,
                Resource::Broker(id),
                names()
                    .map(|name| (name.to_owned(), Some(rate.to_string())))
                    .collect(),
            )
            .await?;
        }
        for (topic, entries) in topics {
            edit_lists(router, topic, &|list| list.extend(entries.iter().cloned())).await?;
        }
        Ok(())
    }

    pub(super) async fn restore_rates(self, router: &Router) -> Result<()> {
        for (id, old) in self
            .0
            .into_iter()
            .filter(|saved| router.brokers().contains(&saved.0))
        {
            alter(router, Resource::Broker(id), old).await?;
        }
        Ok(())
    }
}

/// Returns the live brokers, which then follow the cluster's rates.
pub(super) async fn remove_rates(router: &Router) -> Result<Vec<i32>> {
    let names = || RATES.into_iter().chain([DISK_RATE]);
    let brokers = router.brokers();
    for &id in &brokers {
        alter(
            router,
            Resource::Broker(id),
            names().map(|name| (name.to_owned(), None)).collect(),
        )
        .await?;
    }
    Ok(brokers)
}

/// Removes partitions from their topics' lists, where they would slow down a returning replica.
pub(super) async fn release(router: &Router, places: &[&PartitionName]) -> Result<()> {
    for (topic, indexes) in by_topic(places.iter().copied()) {
        let is_kept = |entry: &String| {
            entry
                .split_once(':')
                .and_then(|parts| parts.0.parse().ok())
                .is_none_or(|index| !indexes.contains(&index))
        };
        edit_lists(router, topic, &|list| list.retain(is_kept)).await?;
    }
    Ok(())
}

async fn edit_lists(
    router: &Router,
    topic: &str,
    edit: &dyn Fn(&mut BTreeSet<String>),
) -> Result<()> {
    let topic = Resource::Topic(topic);
    let mut changes = Changes::new();
    let settings = router
        .retry(async || topic.describe(router, false).await)
        .await?;
    for setting in settings
        .iter()
        .filter(|setting| LISTS.contains(&&*setting.name))
    {
        let entries = setting
            .value
            .as_deref()
            .unwrap_or_default()
            .split([',', ' ']);
        let old = BTreeSet::from_iter(entries.filter(|entry| !entry.is_empty()).map(str::to_owned));
        let mut new = old.clone();
        edit(&mut new);
        if new != old && !old.contains("*") {
            changes.push((
                setting.name.to_string(),
                (!new.is_empty()).then(|| Vec::from_iter(new).join(",")),
            ));
        }
    }
    alter(router, topic, changes).await
}

async fn alter(router: &Router, resource: Resource<'_>, changes: Changes) -> Result<()> {
    match changes.is_empty() {
        true => Ok(()),
        false => {
            router
                .retry(async || resource.alter(router, &changes, false).await)
                .await
        }
    }
}
