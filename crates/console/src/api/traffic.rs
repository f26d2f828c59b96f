//! Reports the traffic of the cluster or of a topic. Its sums cover only the topics that the caller may describe.

use axum::response::Response;
use strandline_text::position::Position;
use strandline_types::AclOperation::Describe;
use strandline_types::BrokerId;

use crate::api::call::Call;
use crate::error::{ErrorKind, Result, json};
use crate::model::traffic::{BrokerTraffic, Rates, TopicTraffic, Traffic, TrafficQuery};
use crate::reports::traffic::history::{TopicKey, View};

const MAX_BUSIEST_TOPICS: usize = 10;

/// Reports the bytes and records per second of the topics that the principal may describe.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/traffic", tag = "traffic",
    params(TrafficQuery),
    responses((status = 200, description = "OK", body = Traffic)),
))]
pub(super) async fn get_traffic(call: Call) -> Result<Response> {
    report(&call, |topic| call.may_see(&topic.name)).await
}

/// Reports the bytes and records per second of one topic.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}/traffic", tag = "traffic",
    params(("topic" = String, Path), TrafficQuery),
    responses((status = 200, description = "OK", body = Traffic)),
))]
pub(super) async fn get_topic_traffic(call: Call) -> Result<Response> {
    let id = call.topic(call.topic_name(), Describe)?.id();
    report(&call, |topic| topic.id == Some(id)).await
}

async fn report(call: &Call, is_wanted: impl Fn(&TopicKey) -> bool) -> Result<Response> {
    let query: TrafficQuery = call.query()?;
    let from_ms = start_ms(query.from.as_deref(), call.now_ms())?;
    let broker = query.broker.map(|id| registered(call, id)).transpose()?;
    let overview = &call.console.overview;
    let freshness = overview.sample_traffic().await?;
    let clock = &call.client.node.host.clock;
    let origin_ms = clock.now_ms() - clock.monotonic_ms();
    let history = overview.traffic_history.lock();
    let view = history.view(is_wanted);
    let brokers = call.image.cluster().brokers().map(|each| BrokerTraffic {
        id: each.id.0,
        is_down: each.fenced,
        rates: view.current(Some(each.id)),
    });
    Ok(json(&Traffic {
        current: view.current(broker),
        history: view.samples(broker, from_ms, origin_ms),
        brokers: brokers.collect(),
        busiest_topics: busiest_topics(call, &view, broker),
        freshness: (*freshness).clone(),
    }))
}

fn start_ms(from: Option<&str>, now_ms: i64) -> Result<i64> {
    match Position::at(from.unwrap_or("start"), now_ms) {
        Ok(Position::Start) => Ok(i64::MIN),
        Ok(Position::Time(ms)) => Ok(ms),
        _ => Err(ErrorKind::Invalid.with(
            "from must be start, an age such as -1h, or a time such as 2026-01-31T12:00:00Z",
        )),
    }
}

fn registered(call: &Call, id: i32) -> Result<BrokerId> {
    let broker = call.image.cluster().broker(BrokerId(id));
    broker
        .map(|broker| broker.id)
        .ok_or_else(|| ErrorKind::NotFound.with(format!("the cluster has no broker {id}")))
}

fn busiest_topics(call: &Call, view: &View<'_>, broker: Option<BrokerId>) -> Vec<TopicTraffic> {
    let bytes = |rates: &Rates| {
        rates.bytes_in_per_second.unwrap_or(0.0) + rates.bytes_out_per_second.unwrap_or(0.0)
    };
    let exists = |topic: &TopicKey| {
        let found = topic.id.and_then(|id| call.image.topics().by_id(id));
        found.is_some()
    };
    let mut topics = view.current_by_topic(broker);
    topics.retain(|(topic, _)| exists(topic));
    topics.sort_unstable_by(|a, b| {
        let order = bytes(&b.1).total_cmp(&bytes(&a.1));
        order.then_with(|| a.0.name.cmp(&b.0.name))
    });
    let busiest = topics.into_iter().take(MAX_BUSIEST_TOPICS);
    let each = busiest.map(|(topic, rates)| TopicTraffic {
        name: topic.name.clone(),
        rates,
    });
    each.collect()
}
