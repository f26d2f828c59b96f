//! What a user must know after changing settings.

use strandline_client::Router;
use strandline_client::configs::Resource;
use strandline_node::call::commands::{EstimateLag, EstimateTable, Lag};

use crate::admin::requests::ask;
use crate::exit::print_error;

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

/// Prints the advice for these new settings, if there is any.
pub(super) fn print_for(settings: &[(String, String)]) {
    let is_bucket_path = |(name, value): &(String, String)| {
        name == "strandline.replication.path" && value.trim() == "bucket"
    };
    if settings.iter().any(is_bucket_path) {
        BUCKET_PATH.lines().for_each(print_error);
    }
    let has_minimum = |(name, value): &(String, String)| {
        name == "strandline.tier.storage.class"
            && !["none", "STANDARD", "Hot", "INTELLIGENT_TIERING"].contains(&value.trim())
    };
    if settings.iter().any(has_minimum) {
        STORAGE_CLASS.lines().for_each(print_error);
    }
}

/// Prints the fees that these new settings of a topic or of brokers cause.
///
/// The change has succeeded, even if Kafka or a missing permission prevents an estimate.
pub(super) async fn print_costs(
    router: &Router,
    resource: Resource<'_>,
    settings: &[(String, String)],
) {
    let sets = |names: [&str; 3]| settings.iter().any(|setting| names.contains(&&*setting.0));
    match resource {
        Resource::Topic(topic) => {
            if sets(TABLE_SETTINGS)
                && let Ok(Some(cost)) = ask(router, EstimateTable(topic.to_owned())).await
            {
                print_error(&format!("topic {topic}: {cost}"));
            }
            if sets(LAG_SETTINGS)
                && let Ok(Some(cost)) =
                    ask(router, EstimateLag(Lag::OfTopic(topic.to_owned()))).await
            {
                print_error(&format!("topic {topic}: {cost}"));
            }
        }
        Resource::Cluster | Resource::Broker(_) => {
            let default = settings.iter().find(|setting| setting.0 == DEFAULT_LAG);
            if let Some(lag_ms) = default.and_then(|setting| setting.1.trim().parse().ok())
                && let Ok(Some(cost)) = ask(router, EstimateLag(Lag::Default(lag_ms))).await
            {
                print_error(&format!("as the default, {cost}"));
            }
        }
        Resource::Group(_) => {}
    }
}
