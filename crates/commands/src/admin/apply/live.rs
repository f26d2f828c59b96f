//! Reads what a cluster has. It asks only for what the file covers, so a team needs no rights beyond its own topics.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use strandline_client::{
    Client, Error, Result, Router, To, acls, check, incomplete, metadata_request, quotas, string,
};
use strandline_config::{ConfigSource, may_be_secret};
use strandline_types::{AclOperation, Operations, TopicId};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_configs_request::DescribeConfigsResource;
use strandline_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_wire::messages::{
    DescribeConfigsRequest, ListConfigResourcesRequest, ListPartitionReassignmentsRequest,
};

use crate::admin::apply::removal::in_topic_unit;
use crate::admin::apply::state::{Described, Live, LiveTopic, Section, Setting, Wanted};

const RESOURCES_PER_REQUEST: usize = 100;
/// Kafka's type of a setting that is a string.
const STRING: i8 = 2;

/// A type of resource that has settings.
#[derive(Clone, Copy)]
struct Kind {
    title: &'static str,
    /// Kafka's id of the type.
    resource_type: i8,
    /// The source of the resource's own values.
    own_source: ConfigSource,
}

const TOPIC: Kind = Kind {
    title: "topic",
    resource_type: 2,
    own_source: ConfigSource::Topic,
};
const BROKER: Kind = Kind {
    title: "broker",
    resource_type: 4,
    own_source: ConfigSource::DynamicBroker,
};
const CLUSTER: Kind = Kind {
    title: "the cluster",
    resource_type: 4,
    own_source: ConfigSource::DynamicDefaultBroker,
};
const GROUP: Kind = Kind {
    title: "group",
    resource_type: 32,
    own_source: ConfigSource::Group,
};

/// Reads the sections of a file. `whole` has those of which the caller needs every entry.
pub(super) async fn read(router: &Router, wanted: &Wanted, whole: &[Section]) -> Result<Live> {
    router
        .retry(async || Box::pin(read_once(router, wanted, whole)).await)
        .await
}

async fn read_once(router: &Router, wanted: &Wanted, whole: &[Section]) -> Result<Live> {
    let has = |section| wanted.sections.contains_key(&section);
    let id = router.metadata(Some(&[])).await?.cluster_id;
    let mut live = Live {
        cluster_id: id.unwrap_or_default().to_string(),
        ..Live::default()
    };
    if wanted.cluster.is_some() {
        live.cluster = describe(router, To::Controller, CLUSTER, vec![String::new()])
            .await?
            .remove("")
            .ok_or_else(incomplete)?;
    }
    // A dump has no lines, and needs no settings of brokers.
    let plans_acls = wanted
        .sections
        .get(&Section::Acls)
        .is_some_and(|line| *line > 0);
    if wanted
        .cluster
        .as_ref()
        .is_some_and(|cluster| !cluster.0.is_empty())
        || plans_acls
    {
        live.brokers = brokers(router, router.brokers()).await?;
    }
    if has(Section::Topics) {
        live.topics = topics(router).await?;
        let names = live
            .topics
            .keys()
            .filter(|name| whole.contains(&Section::Topics) || wanted.topics.contains_key(*name));
        for (name, settings) in
            describe(router, To::Controller, TOPIC, names.cloned().collect()).await?
        {
            live.topics
                .entry(name)
                .and_modify(|topic| topic.settings = settings);
        }
    }
    if has(Section::Groups) {
        let mut all = BTreeSet::from_iter(wanted.groups.keys().cloned());
        if whole.contains(&Section::Groups) {
            all.extend(names(router, GROUP).await?);
        }
        live.groups = describe(router, To::Controller, GROUP, Vec::from_iter(all)).await?;
    }
    if has(Section::Acls) {
        live.acls = acls::all(router).await?;
    }
    if has(Section::Quotas) {
        let own = |(key, limit): (String, f64)| {
            (
                key,
                Setting {
                    value: limit.to_string(),
                    is_own: true,
                    ..Setting::default()
                },
            )
        };
        let all = quotas::describe(router).await?.into_iter();
        live.quotas = all
            .map(|quota| (quota.0, quota.1.into_iter().map(own).collect()))
            .collect();
    }
    Ok(live)
}

/// Returns the settings of these brokers, unless the user may not read them.
pub(super) async fn brokers(router: &Router, ids: Vec<i32>) -> Result<Vec<Described>> {
    let mut all = Vec::new();
    for id in ids {
        let found = describe(router, To::Broker(id), BROKER, vec![id.to_string()]).await;
        all.extend(
            if_allowed(found)?
                .into_iter()
                .flat_map(BTreeMap::into_values),
        );
    }
    Ok(all)
}

/// Lists the resources that have settings, including those that the user may not describe.
async fn names(router: &Router, kind: Kind) -> Result<Vec<String>> {
    let request =
        ListConfigResourcesRequest::default().with_resource_types(vec![kind.resource_type]);
    let response = router.send(To::Controller, &request).await?;
    check(
        &format!("the list of all {}s", kind.title),
        response.error_code,
        None,
    )?;
    Ok(response
        .config_resources
        .iter()
        .map(|resource| resource.resource_name.to_string())
        .collect())
}

/// Returns `None` if the user lacks a right on the cluster.
fn if_allowed<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(Error::Code(ErrorCode::ClusterAuthorizationFailed, _)) => Ok(None),
        result => result.map(Some),
    }
}

/// Tests a response's authorized operations, which are negative if they are unknown.
pub(super) fn allows(operations: i32, operation: AclOperation) -> bool {
    operations < 0 || Operations(operations as u16).contains(operation)
}

async fn topics(router: &Router) -> Result<BTreeMap<String, LiveTopic>> {
    // A moving partition has its old and its new replicas. Without Describe on the cluster, the list is empty.
    let request = ListPartitionReassignmentsRequest::default().with_topics(None);
    let moves = router.send(To::Controller, &request).await?.topics;
    let mut targets = HashMap::new();
    for topic in &moves {
        targets.extend(topic.partitions.iter().map(|partition| {
            (
                (topic.name.as_str(), partition.partition_index),
                partition
                    .replicas
                    .len()
                    .saturating_sub(partition.removing_replicas.len()),
            )
        }));
    }
    let request = metadata_request(None).with_include_topic_authorized_operations(true);
    let mut all = BTreeMap::new();
    let found = router.send(To::Controller, &request).await?.topics;
    for topic in found.iter().filter(|topic| !topic.is_internal) {
        let name = topic.name.as_ref().ok_or_else(incomplete)?.as_str();
        let replicas = topic.partitions.iter().map(|partition| {
            targets
                .get(&(name, partition.partition_index))
                .copied()
                .unwrap_or(partition.replica_nodes.len())
        });
        let live_topic = LiveTopic {
            id: TopicId(topic.topic_id),
            partitions: topic.partitions.len() as i32,
            replicas: replicas.min().ok_or_else(incomplete)? as i16,
            may_delete: allows(topic.topic_authorized_operations, AclOperation::Delete),
            settings: Described::new(),
        };
        all.insert(name.to_owned(), live_topic);
    }
    Ok(all)
}

async fn describe(
    router: &Router,
    to: To<'_>,
    kind: Kind,
    names: Vec<String>,
) -> Result<BTreeMap<String, Described>> {
    let mut all = BTreeMap::new();
    for some in names.chunks(RESOURCES_PER_REQUEST) {
        let resources = some.iter().map(|name| {
            DescribeConfigsResource::default()
                .with_resource_type(kind.resource_type)
                .with_resource_name(string(name))
                .with_configuration_keys(None)
        });
        let request = DescribeConfigsRequest::default()
            .with_include_synonyms(true)
            .with_resources(resources.collect());
        for result in router.send(to, &request).await?.results {
            let title = format!("the settings of {} {}", kind.title, result.resource_name);
            check(
                title.trim_end(),
                result.error_code,
                result.error_message.as_deref(),
            )?;
            all.insert(
                result.resource_name.to_string(),
                result
                    .configs
                    .iter()
                    .filter_map(|config| setting(kind, config))
                    .collect(),
            );
        }
    }
    (all.len() == names.len())
        .then_some(all)
        .ok_or_else(incomplete)
}

/// A secret of the cluster never counts as its own value, so that no file has or removes it.
fn setting(kind: Kind, entry: &DescribeConfigsResourceResult) -> Option<(String, Setting)> {
    let own = kind.own_source.wire();
    let is_secret = kind.own_source == CLUSTER.own_source && may_be_secret(&entry.name);
    let mut others = entry
        .synonyms
        .iter()
        .filter(|synonym| synonym.source != own);
    let setting = Setting {
        value: if is_secret {
            String::new()
        } else {
            entry.value.as_ref()?.to_string()
        },
        is_own: entry.config_source == own && !is_secret,
        inherited: others
            .find_map(|synonym| Some(in_topic_unit(&synonym.name, synonym.value.as_ref()?))),
        is_text: entry.config_type == STRING,
    };
    Some((entry.name.to_string(), setting))
}
