//! Turns a broker's parcels off after failures, and on again after a test. Rules: Z-6.

use bytes::Bytes;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_env::{Clock, random_uuid};
use strandline_telemetry::{MetricsRegistry, metric_set};
use tokio::sync::watch;

use crate::envelope::Piece;
use crate::error::TransferError;
use crate::fall_back::{Pauses, is_slow};
use crate::parcels::layout::MIN_ROUND_BYTES;
use crate::parcels::store::Store;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(super) struct ReasonLabel {
    reason: &'static str,
}

metric_set! {
    /// Replication through the bucket.
    pub(super) struct ParcelMetrics {
        /// Parcels that this broker uploaded for its followers.
        pub(super) parcels: Counter = "strandline_parcels_total",
        /// Bytes of these parcels.
        pub(super) bytes: Counter = "strandline_parcel_bytes_total",
        /// Times that records crossed a zone because a parcel could not be used.
        fall_backs: Family<ReasonLabel, Counter> = "strandline_parcel_fallbacks_total",
        /// 1 while this broker uses no parcels, because the store failed or was slow.
        paused: Gauge = "strandline_parcels_paused",
    }
}

#[derive(Debug)]
pub(super) struct Switch {
    is_paused: watch::Sender<bool>,
    pub(super) metrics: ParcelMetrics,
}

impl Switch {
    pub(super) fn new(registry: &MetricsRegistry) -> Self {
        let metrics = ParcelMetrics::register(registry);
        for reason in ["upload", "download", "memory"] {
            drop(metrics.fall_backs.get_or_create(&ReasonLabel { reason }));
        }
        Self {
            is_paused: watch::Sender::new(false),
            metrics,
        }
    }

    pub(super) fn is_on(&self) -> bool {
        !*self.is_paused.borrow()
    }

    pub(super) fn count_fall_back(&self, reason: &'static str) {
        let label = ReasonLabel { reason };
        self.metrics.fall_backs.get_or_create(&label).inc();
    }

    pub(super) fn pause(&self, error: &TransferError) {
        if !self.is_paused.send_replace(true) {
            self.metrics.paused.set(1);
            tracing::warn!(%error, "cannot replicate through the bucket: records cross the zones directly, at their full price, until the store passes a test");
        }
    }

    /// Ends each pause once the store passes a test. Runs until cancelled.
    pub(super) async fn resume_after_tests(&self, store: &Store, clock: &Clock) {
        let mut pauses = Pauses::default();
        let mut changes = self.is_paused.subscribe();
        while changes.wait_for(|is_paused| *is_paused).await.is_ok() {
            clock.sleep(pauses.next(clock.instant())).await;
            match test(store, clock).await {
                Ok(()) => {
                    self.metrics.paused.set(0);
                    self.is_paused.send_replace(false);
                    tracing::info!("replicating through the bucket again");
                }
                Err(error) => tracing::debug!(%error, "the store is not ready for parcels"),
            }
        }
    }
}

/// Lets slow requests finish, because one may have to renew the credentials first.
async fn test(store: &Store, clock: &Clock) -> Result<(), TransferError> {
    let piece = Piece {
        parcel: random_uuid(),
        start: 0,
        len: MIN_ROUND_BYTES as u32,
    };
    let began = clock.instant();
    let body = Bytes::from(vec![0; MIN_ROUND_BYTES]);
    store.put(piece.parcel, vec![body.clone()]).await?;
    let uploaded = clock.instant();
    if store.get(store.node_id(), piece).await? != body {
        return Err(TransferError::Damaged);
    }
    let is_quick = !is_slow(
        MIN_ROUND_BYTES,
        (uploaded - began).max(clock.since(uploaded)),
    );
    is_quick.then_some(()).ok_or(TransferError::Slow)
}
