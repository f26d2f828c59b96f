//! Builds the rows of the lists of topics, with only what the caller may see.

use std::collections::HashMap;
use std::sync::Arc;

use strandline_calls::index::IndexReport;
use strandline_hosting::topic_config;
use strandline_metadata::{Image, PartitionImage, TopicImage};
use strandline_types::AclOperation::{Describe, DescribeConfigs};
use strandline_types::{BrokerId, Resource, TopicId};

use crate::api::call::Call;
use crate::api::paging;
use crate::error::{ErrorKind, Result};
use crate::model::lists::{ListQuery, Paging, Sort};
use crate::model::topics::{Policy, Topic, TopicIndex};
use crate::model::traffic::Rates;
use crate::reports::overview::{ClusterUsage, Groups};

pub(super) struct TopicRows<'c> {
    call: &'c Call,
    pub(super) usage: Arc<ClusterUsage>,
    groups: Arc<Groups>,
    busy_rates: HashMap<TopicId, Rates>,
    /// The rates of all other topics.
    idle_rates: Rates,
}

/// The number of groups in each topic, and their greatest lag.
type Consumers<'g> = HashMap<&'g str, (usize, Option<i64>)>;

impl<'c> TopicRows<'c> {
    pub(super) async fn load(call: &'c Call, only: Option<TopicId>) -> Result<Self> {
        let overview = &call.console.overview;
        let (usage, groups, _) = Box::pin(futures::future::try_join3(
            overview.usage(only),
            overview.groups(),
            overview.sample_traffic(),
        ))
        .await?;
        let history = overview.traffic_history.lock();
        let traffic = history.view(|topic| only.is_none() || topic.id == only);
        let busy = traffic.current_by_topic(None).into_iter();
        let busy = busy.filter_map(|(topic, rates)| Some((topic.id?, rates)));
        Ok(Self {
            call,
            usage,
            groups,
            busy_rates: busy.collect(),
            idle_rates: traffic.current_of_idle_topic(),
        })
    }

    /// Also returns the matching topics.
    pub(super) async fn search(
        call: &'c Call,
        query: &ListQuery,
    ) -> Result<(Self, Vec<&'c TopicImage>)> {
        let only = query
            .topic
            .as_ref()
            .map(|name| call.topic(name, Describe))
            .transpose()?;
        let rows = Self::load(call, only.map(|topic| topic.id())).await?;
        if let Some(topic) = only {
            return Ok((rows, vec![topic]));
        }
        let matches = paging::matcher(query.search.as_deref());
        let all = call.image.topics().iter().map(|topic| &**topic);
        let listed =
            all.filter(|topic| query.internal == Some(true) || !topic.name().is_internal());
        Ok((
            rows,
            listed
                .filter(|topic| matches(topic.name()) && call.may_see(topic.name()))
                .collect(),
        ))
    }

    pub(super) fn page(
        &self,
        topics: &[&TopicImage],
        query: &ListQuery,
    ) -> Result<(Vec<Topic>, Paging)> {
        let consumers = self.consumers();
        let mut keyed = Vec::new();
        for topic in topics {
            let name = topic.name().as_str();
            let usage = || self.usage.topics.get(&topic.id());
            let key = match query.sort.unwrap_or_default() {
                Sort::Name => None,
                Sort::Partitions => Some(topic.partitions().len() as f64),
                Sort::Bytes => usage().map(|usage| usage.storage.bytes as f64),
                Sort::Cost => Some(self.usage.costs.shares.topic(topic.id()).total()),
                Sort::Lag => consumers
                    .get(name)
                    .and_then(|totals| totals.1)
                    .map(|lag| lag as f64),
                Sort::BytesIn => self.rates(topic).bytes_in_per_second,
                Sort::BytesOut => self.rates(topic).bytes_out_per_second,
                Sort::Members | Sort::LagMs => {
                    return Err(ErrorKind::Invalid.with(
                        "topics sort by name, partitions, bytes, cost, lag, bytes_in or bytes_out",
                    ));
                }
            };
            keyed.push((key.unwrap_or(-1.0), name));
        }
        let (names, paging) = paging::sorted_page(keyed, query)?;
        let topics = names
            .iter()
            .filter_map(|name| self.call.image.topics().by_name(name));
        Ok((
            topics.map(|topic| self.row(topic, &consumers)).collect(),
            paging,
        ))
    }

    pub(super) fn single(&self, topic: &TopicImage) -> Topic {
        self.row(topic, &self.consumers())
    }

    /// The rows must have been loaded for only this topic.
    pub(super) fn index(&self, topic: &TopicImage) -> Option<TopicIndex> {
        let call = self.call;
        if !call.may(DescribeConfigs, Resource::topic(topic.name())) {
            return None;
        }
        let config = topic_config(
            &call.image,
            topic.name(),
            &call.client.node.host.config.get(),
        );
        let reported = &self.usage.rest.indexes;
        IndexReport::of(&config.strandline_index, reported, topic.partitions().len())
            .map(Into::into)
    }

    fn rates(&self, topic: &TopicImage) -> &Rates {
        self.busy_rates.get(&topic.id()).unwrap_or(&self.idle_rates)
    }

    fn consumers(&self) -> Consumers<'_> {
        let mut consumers = Consumers::new();
        let visible = self
            .groups
            .by_name
            .values()
            .filter(|summary| self.call.may(Describe, Resource::group(&summary.name)));
        for topic in visible.flat_map(|group| &group.topics) {
            let (count, lag) = consumers.entry(&topic.topic).or_insert((0, Some(0)));
            *count += 1;
            *lag = lag.zip(topic.total.lag).map(|(a, b)| a.max(b));
        }
        consumers
    }

    fn row(&self, topic: &TopicImage, consumers: &Consumers<'_>) -> Topic {
        let call = self.call;
        let name = topic.name();
        let partitions = topic.partitions();
        let usage = self
            .usage
            .topics
            .get(&topic.id())
            .filter(|usage| usage.partitions == partitions.len());
        let (groups, lag) = consumers.get(name.as_str()).copied().unwrap_or_default();
        let config = call
            .may(DescribeConfigs, Resource::topic(name))
            .then(|| topic_config(&call.image, name, &call.client.node.host.config.get()));
        Topic {
            name: name.to_string(),
            is_internal: name.is_internal(),
            is_importing: topic.import().is_some(),
            partitions: partitions.len(),
            replication_factor: topic.replication_factor(),
            offline_partitions: partitions
                .iter()
                .filter(|partition| leader(&call.image, partition).is_none())
                .count(),
            under_replicated_partitions: partitions
                .iter()
                .filter(|partition| {
                    leader(&call.image, partition).is_some()
                        && in_sync(&call.image, partition).count() < partition.replication_factor()
                })
                .count(),
            policy: config.map(|config| Policy {
                is_tiered: config.remote_storage_enable,
                is_compacted: config.cleanup_policy.compact,
                retention_ms: config.retention().ms,
                retention_bytes: config.retention().bytes,
            }),
            storage: usage.map(|usage| usage.storage),
            cost: usage.map(|usage| self.usage.costs.of_topics(&[topic], &usage.storage)),
            groups,
            lag,
            traffic: self.rates(topic).clone(),
        }
    }
}

pub(super) fn leader(image: &Image, partition: &PartitionImage) -> Option<BrokerId> {
    partition.leader.filter(|id| image.cluster().is_alive(*id))
}

pub(super) fn in_sync(image: &Image, partition: &PartitionImage) -> impl Iterator<Item = i32> {
    partition
        .isr
        .iter()
        .filter(|id| image.cluster().is_alive(**id))
        .map(|id| id.0)
}
