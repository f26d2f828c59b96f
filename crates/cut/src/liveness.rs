//! Finds out whether a cluster still writes to the bucket. All times are the store's. Rules: H-6.

use std::time::{Duration, Instant};

use strandline_types::millis_or_zero;

use crate::discovery::BrokerRun;
use crate::error::CutError;
use crate::heartbeat::{DEFAULT_TIMEOUT_MS, Heartbeat, has_outlived};
use crate::store::CutStore;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What a [`LivenessCheck`] has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// The cluster has given a new sign of life. This is its heartbeat, if that is readable.
    Alive(Option<Heartbeat>),
    /// Its last sign of life has expired, or all its brokers have stopped cleanly.
    Stopped,
    /// It is too early to tell.
    Unknown,
}

/// A cluster's last sign of life.
#[derive(Debug, Clone)]
pub struct LivenessCheck {
    cut_store: CutStore,
    heartbeat: Option<(Option<Heartbeat>, i64)>,
    runs: Vec<BrokerRun>,
    expires: Instant,
}

impl LivenessCheck {
    /// Reads the heartbeat. The start of one of `runs` is a sign of life too.
    pub async fn take(cut_store: &CutStore, runs: &[BrokerRun]) -> Result<Self, CutError> {
        let heartbeat = cut_store.heartbeat().await?;
        let beat_ms = heartbeat.map_or(0, |(_, modified_ms)| modified_ms);
        let is_stopped =
            runs.iter().all(has_ended) && runs.iter().any(|run| run.modified_ms >= beat_ms);
        let running = runs.iter().filter(|run| !has_ended(run));
        let last_ms = running.map(|run| run.modified_ms).fold(beat_ms, i64::max);
        let beat = heartbeat.and_then(|stored| stored.0);
        let end_ms =
            last_ms.saturating_add(beat.map_or(DEFAULT_TIMEOUT_MS, |beat| beat.timeout_ms));
        let wait_ms = match is_stopped {
            true => 0,
            false => end_ms.saturating_sub(cut_store.store_time_ms().await?),
        };
        Ok(Self {
            cut_store: cut_store.clone(),
            heartbeat,
            runs: runs.to_vec(),
            expires: cut_store.bucket.clock().after(millis_or_zero(wait_ms)),
        })
    }

    /// Returns the time until the sign of life expires.
    pub fn remaining(&self) -> Duration {
        let now = self.cut_store.bucket.clock().instant();
        self.expires.saturating_duration_since(now)
    }

    /// Returns `true` if this cluster has written a heartbeat after that of `other` had expired.
    pub fn has_outlived(&self, other: &Self) -> bool {
        has_outlived(self.heartbeat, other.heartbeat)
    }

    /// Stops counting the starts of brokers, which may be those of the caller's own cluster.
    pub fn ignore_starts(&mut self) {
        self.runs.clear();
    }

    /// Looks for a new sign of life.
    pub async fn check(&self) -> Result<Liveness, CutError> {
        let has_expired = self.remaining().is_zero();
        let keys = self.runs.iter().map(|run| run.key.clone()).collect();
        let runs = self.cut_store.runs(keys).await?;
        let mut pairs = runs.iter().zip(&self.runs);
        let has_started = pairs.any(|(now, before)| now.run != before.run && !has_ended(now));
        let heartbeat = self.cut_store.heartbeat().await?;
        Ok(if has_started || heartbeat != self.heartbeat {
            Liveness::Alive(heartbeat.and_then(|stored| stored.0))
        } else if has_expired {
            Liveness::Stopped
        } else {
            Liveness::Unknown
        })
    }

    /// Waits until the result is known.
    pub async fn decide(&self) -> Result<Liveness, CutError> {
        loop {
            let pause = self.remaining().min(POLL_INTERVAL);
            if !pause.is_zero() {
                self.cut_store.bucket.clock().sleep(pause).await;
            }
            match self.check().await? {
                Liveness::Unknown => {}
                known => return Ok(known),
            }
        }
    }
}

fn has_ended(run: &BrokerRun) -> bool {
    run.run.is_some_and(|run| run.has_ended)
}
