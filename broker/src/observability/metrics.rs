//! The broker's counters and registered gauges. `scrape/` computes the other metrics. All are
//! documented in `docs/reference/metrics.md`.

mod cold_clients;
mod requests;
mod topics;

use std::sync::Arc;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_console::Replays;
use strandline_hosting::CleanerMetrics;
use strandline_telemetry::MetricsRegistry;

use crate::observability::metrics::cold_clients::ColdClients;
use crate::observability::metrics::requests::RequestMetrics;
use crate::observability::metrics::topics::TopicMetrics;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct TopicLabel {
    pub(crate) topic: String,
}

/// All metrics of the broker.
#[derive(Debug)]
pub(crate) struct BrokerMetrics {
    pub(crate) requests: RequestMetrics,
    pub(crate) topics: TopicMetrics,
    pub(crate) disk_throttle_seconds: Counter<f64>,
    pub(crate) cold: ColdMetrics,
    pub(crate) cold_clients: ColdClients,
    pub(crate) replays: Arc<Replays>,
    pub(crate) replication: ReplicationMetrics,
    pub(crate) sizes: SizeMetrics,
    pub(crate) cleaner: Arc<CleanerMetrics>,
    pub(crate) transactions: TransactionMetrics,
}

impl BrokerMetrics {
    pub(crate) fn register(registry: &MetricsRegistry) -> Arc<Self> {
        Arc::new(Self {
            requests: RequestMetrics::register(registry),
            topics: TopicMetrics::default(),
            disk_throttle_seconds: registry.register(
                "strandline_disk_throttle_seconds_total",
                "Time that producers have waited for uploads to free a disk",
                Counter::default(),
            ),
            cold: ColdMetrics::register(registry),
            cold_clients: ColdClients::default(),
            replays: Arc::default(),
            replication: ReplicationMetrics::register(registry),
            sizes: SizeMetrics::register(registry),
            cleaner: Arc::new(CleanerMetrics::register(registry)),
            transactions: TransactionMetrics::register(registry),
        })
    }
}

/// Replication traffic between brokers.
#[derive(Debug, Default)]
pub(crate) struct ReplicationMetrics {
    pub(crate) bytes_in: Counter,
    pub(crate) bytes_out: Counter,
}

impl ReplicationMetrics {
    fn register(registry: &MetricsRegistry) -> Self {
        let this = Self::default();
        registry.register(
            "strandline_replication_bytes_in",
            "Bytes of records that this broker fetched from leaders",
            this.bytes_in.clone(),
        );
        registry.register(
            "strandline_replication_bytes_out",
            "Bytes of records that this broker sent to followers",
            this.bytes_out.clone(),
        );
        this
    }
}

/// Counts the remote reads of fetch requests.
#[derive(Debug)]
pub(crate) struct ColdMetrics {
    reads: Counter,
    timeouts: Counter,
    errors: Counter,
}

impl ColdMetrics {
    fn register(registry: &MetricsRegistry) -> Self {
        let this = Self {
            reads: Counter::default(),
            timeouts: Counter::default(),
            errors: Counter::default(),
        };
        registry.register(
            "strandline_cold_fetches_total",
            "Partition fetches served from the bucket or its cache",
            this.reads.clone(),
        );
        registry.register(
            "strandline_cold_fetch_timeouts_total",
            "Partition fetches whose data did not arrive within remote.fetch.max.wait.ms",
            this.timeouts.clone(),
        );
        registry.register(
            "strandline_cold_fetch_errors_total",
            "Partition fetches that failed in the cold tier",
            this.errors.clone(),
        );
        this
    }

    pub(crate) fn observe<T, E>(&self, result: &Result<Option<T>, E>) {
        match result {
            Ok(Some(_)) => self.reads.inc(),
            Ok(None) => self.timeouts.inc(),
            Err(_) => self.errors.inc(),
        };
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct StateLabel {
    pub(crate) state: &'static str,
}

/// Transaction gauges, refreshed on each scrape.
#[derive(Debug)]
pub(crate) struct TransactionMetrics {
    pub(crate) ids: Family<StateLabel, Gauge>,
    pub(crate) longest_seconds: Gauge,
    pub(crate) open: Family<TopicLabel, Gauge>,
    pub(crate) late_partitions: Gauge,
    pub(crate) without_marker: Gauge,
}

impl TransactionMetrics {
    fn register(registry: &MetricsRegistry) -> Self {
        let this = Self {
            ids: Family::default(),
            longest_seconds: Gauge::default(),
            open: Family::default(),
            late_partitions: Gauge::default(),
            without_marker: Gauge::default(),
        };
        registry.register(
            "strandline_transactional_ids",
            "Transactional ids that this broker coordinates",
            this.ids.clone(),
        );
        registry.register(
            "strandline_transaction_longest_seconds",
            "Age of the oldest transaction that has not ended",
            this.longest_seconds.clone(),
        );
        registry.register(
            "strandline_open_transactions",
            "Transactions that are open on a topic's partitions",
            this.open.clone(),
        );
        registry.register(
            "strandline_partitions_with_late_transactions",
            "Partitions with an open transaction that has been idle for longer than transaction.max.timeout.ms plus five minutes",
            this.late_partitions.clone(),
        );
        registry.register(
            "strandline_partitions_without_marker",
            "Partitions to which the marker of an ended transaction could not be written yet",
            this.without_marker.clone(),
        );
        this
    }
}

/// Size gauges, refreshed on each scrape.
#[derive(Debug)]
pub(crate) struct SizeMetrics {
    pub(crate) log_bytes: Family<TopicLabel, Gauge>,
    pub(crate) tail_bytes: Gauge,
    pub(crate) offline_log_dirs: Gauge,
    pub(crate) full_log_dirs: Gauge,
    pub(crate) stray_folders: Gauge,
    pub(crate) stray_bytes: Gauge,
    pub(crate) fetch_sessions: Gauge,
}

impl SizeMetrics {
    fn register(registry: &MetricsRegistry) -> Self {
        let this = Self {
            log_bytes: Family::default(),
            tail_bytes: Gauge::default(),
            offline_log_dirs: Gauge::default(),
            full_log_dirs: Gauge::default(),
            stray_folders: Gauge::default(),
            stray_bytes: Gauge::default(),
            fetch_sessions: Gauge::default(),
        };
        registry.register(
            "strandline_log_bytes",
            "Bytes of segments on the local disk",
            this.log_bytes.clone(),
        );
        registry.register(
            "strandline_tail_bytes",
            "Bytes of batches in the in-memory tail",
            this.tail_bytes.clone(),
        );
        registry.register(
            "strandline_offline_log_directories",
            "Log directories that failed; the partitions in them are offline",
            this.offline_log_dirs.clone(),
        );
        registry.register(
            "strandline_full_log_directories",
            "Log directories whose disk is full; their partitions reject new records",
            this.full_log_dirs.clone(),
        );
        registry.register(
            "strandline_stray_partitions",
            "Partition directories that are not in the metadata",
            this.stray_folders.clone(),
        );
        registry.register(
            "strandline_stray_bytes",
            "Bytes in partition directories that are not in the metadata",
            this.stray_bytes.clone(),
        );
        registry.register(
            "strandline_fetch_sessions",
            "Cached fetch sessions",
            this.fetch_sessions.clone(),
        );
        this
    }
}
