//! The metrics of requests, connections and worker threads.
//!
//! Kafka reports quantiles and idle shares of the recent past, where Prometheus would use counters.
//! A [`Window`] keeps earlier values of our counters to compute them.

use std::time::{Duration, Instant};

use strandline_telemetry::{Labels, LatencyCounts, Page};
use strandline_wire::served_apis;
use tokio::runtime::RuntimeMetrics;

use crate::broker::Broker;

/// The minimum length of a window, once the broker has run that long.
const WINDOW: Duration = Duration::from_secs(30);
/// The quantiles, with the labels that the JMX exporter gives them.
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];

/// The counters at two earlier scrapes. The window starts at the older one.
#[derive(Debug)]
pub(super) struct Window {
    older: Snapshot,
    newer: Snapshot,
}

#[derive(Debug, Clone)]
struct Snapshot {
    at: Instant,
    durations: Vec<LatencyCounts>,
    busy: Duration,
}

impl Window {
    pub(super) fn new(at: Instant) -> Self {
        let zero = Snapshot {
            at,
            durations: vec![LatencyCounts::default(); served_apis().len()],
            busy: Duration::ZERO,
        };
        Self {
            older: zero.clone(),
            newer: zero,
        }
    }

    /// Returns the start of the window that ends at `now`.
    fn advance(&mut self, now: &Snapshot) -> &Snapshot {
        if now.at.saturating_duration_since(self.newer.at) >= WINDOW {
            self.older = std::mem::replace(&mut self.newer, now.clone());
        }
        &self.older
    }
}

pub(super) fn write(
    page: &mut Page,
    broker: &Broker,
    runtime: &RuntimeMetrics,
    window: &mut Window,
) {
    let workers = runtime.num_workers();
    let busy = (0..workers).map(|worker| runtime.worker_total_busy_duration(worker));
    let now = Snapshot {
        at: broker.clock.instant(),
        durations: broker.metrics.requests.durations(),
        busy: busy.sum(),
    };
    let start = window.advance(&now);
    write_durations(page, start, &now);
    write_workers(page, start, &now, workers);
    let errors = broker.metrics.requests.errors();
    for (name, label) in [
        ("strandline_request_errors_total", "api"),
        ("kafka_network_requestmetrics_errors_total", "request"),
    ] {
        let samples = errors.iter();
        let samples =
            samples.map(|(api, error, n)| (Labels::of(label, api).and("error", error), n));
        page.counters(&[name], "Error codes in responses", samples);
    }
    let connections = broker.network.connections_by_listener();
    let connections = connections.iter();
    page.gauges(
        &["kafka_server_socket_server_metrics_connection_count"],
        "Open client connections",
        connections.map(|(listener, count)| (Labels::of("listener", listener), count)),
    );
}

fn write_durations(page: &mut Page, start: &Snapshot, now: &Snapshot) {
    let mut totals = Vec::new();
    let mut quantiles = Vec::new();
    for ((api, all), earlier) in served_apis()
        .iter()
        .zip(&now.durations)
        .zip(&start.durations)
    {
        if all.total() == 0 {
            continue;
        }
        let labels = Labels::of("request", api.name);
        let recent = all.since(earlier);
        for (name, quantile) in QUANTILES {
            let ms = recent.quantile(quantile) * 1000.0;
            quantiles.push((labels.clone().and("quantile", name), ms));
        }
        totals.push((labels, all.total()));
    }
    let name = "kafka_network_requestmetrics_requests_total";
    page.counters(&[name], "Completed requests", totals);
    let name = "kafka_network_requestmetrics_totaltimems";
    page.gauges(&[name], "Recent request durations in ms", quantiles);
}

fn write_workers(page: &mut Page, start: &Snapshot, now: &Snapshot, workers: usize) {
    let help = "Threads that serve connections and requests";
    page.gauge(&["strandline_workers"], help, workers);
    page.counters(
        &["strandline_worker_busy_seconds_total"],
        "Time for which these threads were busy",
        [(Labels::default(), now.busy.as_secs_f64())],
    );
    let available = now.at.saturating_duration_since(start.at).as_secs_f64() * workers as f64;
    let busy = now.busy.saturating_sub(start.busy).as_secs_f64();
    page.gauge(
        &[
            "kafka_network_socketserver_networkprocessoravgidle_percent",
            "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        ],
        "Recent idle share of the threads that serve connections and requests, from 0 to 1",
        (1.0 - busy / available.max(f64::MIN_POSITIVE)).max(0.0),
    );
}
