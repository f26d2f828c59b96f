//! The types of the clients' traffic.

use serde::{Deserialize, Serialize};

use crate::model::lists::Freshness;

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct TrafficQuery {
    /// The start of the history: an age such as `-1h`, a time such as `2026-01-01T12:00:00Z`, or `start`, which is the default.
    pub(crate) from: Option<String>,
    /// Counts only this broker's traffic, except in `brokers`.
    pub(crate) broker: Option<i32>,
}

/// Every figure covers only the topics that the principal may describe.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Traffic {
    /// The average of the last 10 to 25 seconds.
    pub(crate) current: Rates,
    /// Up to a day since this broker's start, oldest first. Older samples are longer.
    pub(crate) history: Vec<TrafficSample>,
    /// The current rates of each registered broker.
    pub(crate) brokers: Vec<BrokerTraffic>,
    /// The current rates of the 10 topics with the most bytes. Idle topics are left out.
    pub(crate) busiest_topics: Vec<TopicTraffic>,
    pub(crate) freshness: Freshness,
}

/// What producers have sent, and consumers have received. Bytes are those of the batches, as compressed. Replication does not count.
#[derive(Serialize, Clone, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Rates {
    pub(crate) bytes_in_per_second: Option<f64>,
    pub(crate) records_in_per_second: Option<f64>,
    pub(crate) bytes_out_per_second: Option<f64>,
    /// It counts offsets, including those of transaction markers and of records that compaction has removed.
    pub(crate) records_out_per_second: Option<f64>,
    /// The brokers whose share is unknown. If there is one, each rate is a lower bound, and null instead of 0.
    pub(crate) missing_brokers: Vec<i32>,
}

/// The average between two times.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TrafficSample {
    pub(crate) start_ms: i64,
    pub(crate) end_ms: i64,
    pub(crate) rates: Rates,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct BrokerTraffic {
    pub(crate) id: i32,
    /// A broker that is down leads nothing, so the sums lack no share of it.
    pub(crate) is_down: bool,
    pub(crate) rates: Rates,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct TopicTraffic {
    pub(crate) name: String,
    pub(crate) rates: Rates,
}
