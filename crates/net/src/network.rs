//! State shared by all connections: settings, request memory, counters and log throttles.

use std::net::SocketAddr;
use std::sync::Arc;

use strandline_config::LiveConfig;
use strandline_env::{Background, Buffer, BufferPool, Clock, EventLoop, Pool};
use strandline_security::{AuditLog, SaslMetrics, ScramUsers, TlsContexts};
use tokio::sync::watch;

use crate::connection_count::ConnectionCount;
use crate::connection_rates::ConnectionRates;
use crate::key_sets::KeySets;
use crate::metrics::NetworkMetrics;
use crate::request_memory::{RequestMemory, Share};
use crate::writer_pace::ProduceCount;

/// What the listeners need to secure their connections.
#[derive(Debug)]
pub struct Security {
    /// The certificates of the listeners that use TLS.
    pub tls: Arc<TlsContexts>,
    /// The cluster's SCRAM credentials.
    pub scram: Arc<dyn ScramUsers>,
    /// The metrics of the listeners that use SASL.
    pub sasl_metrics: SaslMetrics,
    /// Records the logins.
    pub audit: AuditLog,
}

/// State shared by all connections.
#[derive(Debug)]
pub struct Network {
    pub(crate) config: Arc<LiveConfig>,
    /// The memory budget for requests and responses.
    pub memory: RequestMemory,
    /// Buffers for the records that responses read from files.
    buffers: BufferPool,
    /// The certificates of the listeners that use TLS.
    pub tls: Arc<TlsContexts>,
    /// The keys of the listeners that accept tokens.
    pub key_sets: Arc<KeySets>,
    pub(crate) scram: Arc<dyn ScramUsers>,
    pub(crate) sasl_metrics: SaslMetrics,
    pub(crate) audit: AuditLog,
    /// Pool for reads that may block on the disk.
    pub(crate) io: Pool,
    /// Serves the connections that carry only heartbeats and offset commits.
    pub(crate) member_threads: Background,
    /// Serves the connections that carry only small produce and fetch requests.
    pub event_loop: EventLoop,
    pub(crate) connections: Arc<ConnectionCount>,
    /// Whatever may still answer a client holds one of its receivers.
    pub(crate) serving: watch::Sender<()>,
    pub(crate) rates: ConnectionRates,
    pub(crate) metrics: NetworkMetrics,
    pub(crate) produces: ProduceCount,
    pub(crate) clock: Clock,
}

impl Network {
    /// Creates the shared state. `handles` is the process's open file limit.
    pub fn new(
        config: Arc<LiveConfig>,
        clock: Clock,
        metrics: NetworkMetrics,
        handles: u64,
        security: Security,
        io: Pool,
    ) -> Self {
        let memory = config.get().settings.queued_max_request_bytes;
        let idle_bytes = config.get().pool_sizes().idle_buffer_bytes;
        let key_sets = KeySets::new(&config.get().metadata_log_dir, io.clone(), clock.clone());
        Self {
            config,
            key_sets: Arc::new(key_sets),
            memory: RequestMemory::new(memory, clock.clone()),
            buffers: BufferPool::new(
                usize::try_from(idle_bytes).unwrap_or(usize::MAX),
                clock.clone(),
            ),
            connections: Arc::new(ConnectionCount::new(handles)),
            serving: watch::Sender::new(()),
            tls: security.tls,
            scram: security.scram,
            sasl_metrics: security.sasl_metrics,
            audit: security.audit,
            io,
            member_threads: Background::batch_threads("members"),
            event_loop: EventLoop::default(),
            metrics,
            clock,
            produces: ProduceCount::default(),
            rates: ConnectionRates::default(),
        }
    }

    /// Returns a buffer for `bytes` of a response, and its share of the memory. Returns `None` unless
    /// the budget has memory to spare.
    pub fn try_buffer(&self, bytes: usize) -> Option<(Buffer, Share)> {
        let mut share = self.memory.try_spare(bytes)?;
        let buffer = self.buffers.take_unaligned(bytes);
        share.resize(buffer.allocated_bytes());
        Some((buffer, share))
    }

    /// Brings the gauges up to date.
    pub fn refresh_metrics(&self) {
        let signed = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
        let connections = self.connections.total() as u64;
        self.metrics.connections.set(signed(connections));
        let memory = self.memory.used_bytes();
        self.metrics.request_memory.set(signed(memory));
    }

    /// Returns the number of open connections of each listener that has any.
    pub fn connections_by_listener(&self) -> Vec<(Arc<str>, usize)> {
        self.connections.by_listener().into_iter().collect()
    }

    /// Records that a connection was refused because too many are open.
    pub(super) fn note_refused(&self, peer: SocketAddr) {
        self.metrics.refused_connections.inc();
        tracing::warn!(%peer, "connection refused: max.connections, max.connections.per.ip or the open file limit is reached");
    }

    /// Records that a stalled connection was closed to free its memory. The log line is throttled,
    /// because a network failure can stall thousands of clients at once.
    pub(super) fn note_stalled(&self, peer: SocketAddr) {
        self.metrics.stalled_connections.inc();
        tracing::warn!(%peer, "connection closed: the client stalled while other requests waited for memory (queued.max.request.bytes)");
    }

    /// Logs that a client uses TLS or HTTP.
    pub(super) fn note_other_protocol(&self, peer: SocketAddr, protocol: &'static str) {
        tracing::info!(%peer, "connection closed: this looks like {protocol}, but the listener expects the Kafka protocol without encryption");
    }
}
