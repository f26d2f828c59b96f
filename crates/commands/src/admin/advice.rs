//! What a user must know after changing a topic's settings.

use strandline_client::Router;
use strandline_node::call::commands::EstimateTable;

use crate::admin::requests::ask;
use crate::exit::print_error;

const BUCKET_PATH: &str = "\
replication through the bucket saves money above 0.8 MB/s of compressed records per leader. Below that rate, records go directly
each acknowledgement now takes about 400 ms, also with acks=1, so give the producers linger.ms=100
Java also needs batch.size=262144 or more: with its defaults, it sends at most 0.3 MB/s to each partition
librdkafka can keep its batch.size of 1000000. With idempotence, it sends one batch per partition every 250 ms or more
use another producer for topics that need a low latency";

/// Prints the advice for these new settings, if there is any.
pub(super) fn print_for(settings: &[(String, String)]) {
    let is_bucket_path = |(name, value): &(String, String)| {
        name == "strandline.replication.path" && value.trim() == "bucket"
    };
    if settings.iter().any(is_bucket_path) {
        BUCKET_PATH.lines().for_each(print_error);
    }
}

/// Prints the cost of the topic's table, if these new settings affect it.
pub(super) async fn print_table_cost(router: &Router, topic: &str, settings: &[(String, String)]) {
    const NAMES: [&str; 3] = [
        "strandline.table.format",
        "strandline.table.iceberg.enable",
        "strandline.tier.max.delay.ms",
    ];
    // The change has succeeded, even if an older broker or a missing permission prevents the estimate.
    if settings.iter().any(|setting| NAMES.contains(&&*setting.0))
        && let Ok(Some(cost)) = ask(router, EstimateTable(topic.to_owned())).await
    {
        print_error(&format!("topic {topic}: {cost}"));
    }
}
