//! Prices the requests that `max.compaction.lag.ms` demands, for the command that sets it.

use strandline_calls::commands::{Lag, LagCost};
use strandline_config::{BrokerConfig, Overrides, TopicConfig, TopicKind};
use strandline_hosting::intervals_of_lag;
use strandline_metadata::Image;
use strandline_tiering::Prices;
use strandline_types::{Resource, TIERED_COMPACTION};

use crate::broker::Broker;
use crate::history::table_queries::price_list;

const LAG: &str = "max.compaction.lag.ms";
const MONTH_MS: f64 = 30.0 * 86_400_000.0;
/// Uploads, rounds and the scrub together read about this often per write.
const READS_PER_WRITE: f64 = 1.5;
/// Smaller monthly fees are not worth a mention.
const MIN_FEES: f64 = 1.0;
/// A default also applies to later topics, so it is judged as if it had this many partitions.
const MIN_PARTITIONS_OF_DEFAULT: usize = 100;

/// Compacted partitions with the same settings.
struct Partitions {
    config: TopicConfig,
    count: usize,
    followers: usize,
}

/// Returns what the caller must be allowed to describe.
pub(crate) fn resource(lag: &Lag) -> Resource<'_> {
    match lag {
        Lag::OfTopic(name) => Resource::topic(name),
        Lag::Default(_) => Resource::CLUSTER,
    }
}

/// Returns `None` unless the lag is costly.
pub(crate) async fn estimate(broker: &Broker, lag: &Lag) -> Option<LagCost> {
    // Another broker may just have confirmed the change.
    broker.controller.has_newest_metadata().await;
    let image = broker.metadata.image();
    let ours = broker.config.get();
    let prices = broker.replicas.tier()?.prices();
    let (all, min_partitions) = match lag {
        Lag::OfTopic(name) => {
            let overrides = image.configs().topic(name)?;
            (vec![of_topic(&image, name, overrides, &ours)?], 0)
        }
        Lag::Default(lag_ms) => (
            inheriting(&image, *lag_ms, &ours),
            MIN_PARTITIONS_OF_DEFAULT,
        ),
    };
    let priced = all
        .iter()
        .filter_map(|each| Some((each, monthly_fees(each, &ours, prices)?)));
    let priced = Vec::from_iter(priced);
    let (first, first_fees) = priced.first()?;
    let partitions: usize = priced.iter().map(|(each, _)| each.count).sum();
    let total: f64 = priced
        .iter()
        .map(|(each, fees)| each.count as f64 * fees)
        .sum();
    let fees_per_partition = match partitions {
        0 => *first_fees,
        _ => total / partitions as f64,
    };
    let lag_ms = first.config.max_compaction_lag_ms;
    let is_costly = fees_per_partition * partitions.max(min_partitions) as f64 >= MIN_FEES;
    (is_costly && lag_ms < i64::MAX).then(|| LagCost {
        lag_ms,
        fees_per_partition,
        partitions,
        prices: price_list(prices),
    })
}

fn of_topic(
    image: &Image,
    name: &str,
    overrides: &Overrides,
    broker: &BrokerConfig,
) -> Option<Partitions> {
    let all = image.topics().by_name(name)?.partitions();
    Some(Partitions {
        config: TopicConfig::resolve_stored(overrides, broker, TopicKind::User).0,
        count: all.len(),
        followers: all.first()?.replicas.len().saturating_sub(1),
    })
}

/// Returns the topics that would have this default. The first entry stands for a later topic.
fn inheriting(image: &Image, lag_ms: i64, broker: &BrokerConfig) -> Vec<Partitions> {
    let with_lag = |mut overrides: Overrides| {
        overrides.insert(LAG.to_owned(), lag_ms.to_string());
        overrides
    };
    let compacted = [("cleanup.policy", "compact"), (TIERED_COMPACTION, "true")];
    let compacted = compacted.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let later = Partitions {
        config: TopicConfig::resolve_stored(&with_lag(compacted.into()), broker, TopicKind::User).0,
        count: 0,
        followers: 0,
    };
    let topics = image
        .configs()
        .iter()
        .filter(|(_, own)| TopicConfig::compacts_in_bucket(own) && !own.contains_key(LAG))
        .filter_map(|(topic, own)| {
            of_topic(image, &topic.name, &with_lag(Overrides::clone(own)), broker)
        });
    std::iter::once(later).chain(topics).collect()
}

/// Returns the fees of one of the partitions, if they are compacted in the bucket.
fn monthly_fees(partitions: &Partitions, broker: &BrokerConfig, prices: &Prices) -> Option<f64> {
    let intervals = intervals_of_lag(&partitions.config, broker)?;
    let writes = intervals.requests(partitions.followers, MONTH_MS);
    Some(prices.requests(writes, writes * READS_PER_WRITE))
}
