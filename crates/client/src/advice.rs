//! What a user must know about a change of settings or ACLs. A command prints these lines, and the console shows them.

use std::collections::BTreeSet;

use strandline_calls::commands::{EstimateLag, EstimateTable, Lag};
use strandline_config::{Removal, broker_setting, group_settings, topic_setting};
use strandline_types::Acl;

use crate::calls::try_ask;
use crate::client::Client;
use crate::configs::Resource;
use crate::{acls, new_names, open_access};

/// The warning before a topic becomes compacted.
pub const COMPACTION: &str = "compaction would remove the older values of each key. A tiered topic first waits for the undo window, if there is one and max.compaction.lag.ms allows it";

/// The warning before a group moves to a time that has not come.
pub const FUTURE_RESET: &str = "that is in the future, so the group skips all records so far";

/// Each check of a name costs a request.
const MAX_CHECKED_NAMES: usize = 4;
const TABLE_SETTINGS: [&str; 3] = [
    "strandline.table.format",
    "strandline.table.iceberg.enable",
    "strandline.tier.max.delay.ms",
];
/// With the last two, an earlier or inherited lag can begin to apply.
const LAG_SETTINGS: [&str; 3] = [
    "max.compaction.lag.ms",
    "cleanup.policy",
    "remote.storage.enable",
];
const DEFAULT_LAG: &str = "log.cleaner.max.compaction.lag.ms";

const BUCKET_PATH: &str = "\
replication through the bucket saves money above 0.8 MB/s of compressed records per leader on AWS. Below that rate, records go directly
on Google Cloud, it loses money below 1.3 MB/s, or 2.4 MB/s with the default soft delete, and always with a bucket in several regions
on Azure, it only adds fees, because traffic between zones is free
each acknowledgement now takes about 400 ms, also with acks=1, so give the producers linger.ms=100
Java also needs batch.size=262144 or more: with its defaults, it sends at most 0.3 MB/s to each partition
librdkafka can keep its batch.size of 1000000. With idempotence, it sends one batch per partition every 250 ms or more
use another producer for topics that need a low latency";

const STORAGE_CLASS: &str = "\
a cheaper storage class bills each move, each byte that is read, and at least 30 to 365 days of storage
it loses money if records expire within about three weeks after their move, or within a month on Google Cloud with soft delete";

/// Returns the warnings before these ACLs are added.
pub async fn of_new_acls(client: &impl Client, new: &[Acl]) -> Vec<String> {
    let doubts = BTreeSet::from_iter(new.iter().flat_map(acls::doubts));
    let doubt = |why| format!("this ACL may match nothing, because {why}");
    let mut lines = Vec::from_iter(doubts.into_iter().map(doubt));
    let names = BTreeSet::from_iter(new.iter().flat_map(new_names::of_acl));
    for name in names.into_iter().take(MAX_CHECKED_NAMES) {
        lines.extend(new_names::unknown(client, name, "the ACL").await);
    }
    lines.extend(open_access::of_addition(client, new).await);
    lines
}

/// Says what the change of a setting from one value to another can remove. `None` is an unknown value.
pub fn removal(
    resource: Resource<'_>,
    name: &str,
    old: Option<&str>,
    new: Option<&str>,
) -> Option<Removal> {
    let setting = match resource {
        Resource::Topic(_) => topic_setting(name),
        Resource::Group(_) => group_settings().find(|setting| setting.name == name),
        Resource::Broker(_) | Resource::Cluster => broker_setting(name),
    };
    setting?.data_removal.of_change(old, new).next()
}

/// Returns the advice for these new settings, if there is any.
pub fn of_settings(settings: &[(String, String)]) -> Vec<String> {
    let mut lines = Vec::new();
    let is_bucket_path = |(name, value): &(String, String)| {
        name == "strandline.replication.path" && value.trim() == "bucket"
    };
    if settings.iter().any(is_bucket_path) {
        lines.extend(BUCKET_PATH.lines().map(str::to_owned));
    }
    let has_minimum = |(name, value): &(String, String)| {
        name == "strandline.tier.storage.class"
            && !["none", "STANDARD", "Hot", "INTELLIGENT_TIERING"].contains(&value.trim())
    };
    if settings.iter().any(has_minimum) {
        lines.extend(STORAGE_CLASS.lines().map(str::to_owned));
    }
    lines
}

/// Returns the fees that these new settings of a topic or of brokers cause.
///
/// The change has succeeded, even if Kafka or a missing permission prevents an estimate.
pub async fn costs(
    client: &impl Client,
    resource: Resource<'_>,
    settings: &[(String, String)],
) -> Vec<String> {
    let sets = |names: [&str; 3]| settings.iter().any(|setting| names.contains(&&*setting.0));
    let mut lines = Vec::new();
    match resource {
        Resource::Topic(topic) => {
            if sets(TABLE_SETTINGS) {
                let cost = try_ask(client, &EstimateTable(topic.to_owned())).await;
                lines.extend(cost.flatten().map(|cost| format!("topic {topic}: {cost}")));
            }
            if sets(LAG_SETTINGS) {
                let cost = try_ask(client, &EstimateLag(Lag::OfTopic(topic.to_owned()))).await;
                lines.extend(cost.flatten().map(|cost| format!("topic {topic}: {cost}")));
            }
        }
        Resource::Cluster | Resource::Broker(_) => {
            let default = settings.iter().find(|setting| setting.0 == DEFAULT_LAG);
            if let Some(lag_ms) = default.and_then(|setting| setting.1.trim().parse().ok()) {
                let cost = try_ask(client, &EstimateLag(Lag::Default(lag_ms))).await;
                lines.extend(cost.flatten().map(|cost| format!("as the default, {cost}")));
            }
        }
        Resource::Group(_) => {}
    }
    lines
}
