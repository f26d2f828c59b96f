//! Keeps a copy of a node away from the bucket while its original is alive elsewhere. Rules: H-6.
//!
//! An ordinary restart costs one request. A node that may be a copy waits until the heartbeat in the
//! bucket expires, or proves to come from its own cluster.
//!
//! The quorum commits a heartbeat's number before the heartbeat is written. A higher number in the bucket
//! therefore proves that the metadata was restored, and a power cut never causes one.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_cut::{CutStore, Heartbeat, Liveness, LivenessCheck, Writer};
use strandline_cut_writer::heartbeats;
use strandline_metadata::{Image, Metadata, NextHeartbeat, location};
use strandline_tiering::{LastRun, RemoteTier};
use strandline_types::{BrokerId, millis_or_zero};

use crate::server::error::ServerError;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A fenced broker of this cluster may still write a few heartbeats.
const DOUBTFUL_BEATS: u32 = 4;

/// Fails if the node has met its twin before.
pub(super) fn refuse_if_known(config: &BrokerConfig) -> Result<(), ServerError> {
    let marker = location::twin_marker(config);
    // Opening the metadata reports a directory that cannot be read.
    match marker.try_exists().unwrap_or(false) {
        true => Err(ServerError::Twin(marker)),
        false => Ok(()),
    }
}

/// Looks for another cluster with this one's id.
#[derive(Debug)]
pub(super) struct SplitBrainCheck<'a> {
    pub(super) config: &'a BrokerConfig,
    pub(super) metadata: &'a Metadata,
    pub(super) tier: &'a RemoteTier,
    /// The broker's epoch before this run, according to the metadata.
    pub(super) previous_epoch: Option<i64>,
}

impl SplitBrainCheck<'_> {
    pub(super) fn cut_store(&self) -> CutStore {
        CutStore::new(Arc::clone(self.tier.bucket()), self.metadata.cluster_id())
    }

    /// Returns `true` if the node may be a copy. `last_run` is the bucket's record of this broker.
    pub(super) async fn is_needed(&self, last_run: Option<LastRun>) -> Result<bool, ServerError> {
        let Some((beat, _)) = self.cut_store().heartbeat().await? else {
            return Ok(false);
        };
        let config = self.config;
        let writer = beat.and_then(|beat| beat.writer);
        if self.has_missed(writer).await? {
            return Ok(true);
        }
        if !config.is_in_cluster()
            && writer.is_some_and(|writer| writer.place == location::current(config))
        {
            // The lock on the directory shows that this writer has stopped.
            return Ok(false);
        }
        let running = last_run.filter(|run| !run.has_ended);
        Ok(location::was_recovered(config)
            || writer.is_some_and(|writer| writer.generation != self.metadata.image().generation())
            || running.is_some_and(|run| {
                location::has_changed(config) == Some(true)
                    || Some(run.broker_epoch) > self.previous_epoch
            }))
    }

    /// Returns `true` if this node's quorum has never committed the number of the writer's heartbeat.
    pub(super) async fn has_missed(&self, writer: Option<Writer>) -> Result<bool, ServerError> {
        let is_ahead = || {
            let image = self.metadata.image();
            writer.is_some_and(|writer| {
                writer.generation == image.generation() && writer.number > image.cuts().heartbeat
            })
        };
        if !is_ahead() {
            return Ok(false);
        }
        self.metadata.catch_up().await?;
        Ok(is_ahead())
    }

    /// Waits until no twin can be alive. Fails if one is.
    pub(super) async fn wait(&self) -> Result<(), ServerError> {
        let cut_store = self.cut_store();
        let clock = self.tier.bucket().clock();
        let started = clock.instant();
        let mut foreign_beats = 0;
        // The controller of a copy needs this long to fence the registrations that it has copied.
        let fencing =
            millis_or_zero(self.config.settings.broker_session_timeout_ms) + 2 * POLL_INTERVAL;
        let mut liveness_check = self.start_liveness_check(&cut_store).await?;
        let mut beat = cut_store.heartbeat().await?.and_then(|stored| stored.0);
        if !liveness_check.remaining().is_zero() {
            tracing::info!(
                max_wait_s = liveness_check.remaining().as_secs() + 1,
                "this node may be a copy: waiting to be sure that its cluster does not run elsewhere"
            );
        }
        loop {
            let life = liveness_check.check().await?;
            if let Liveness::Alive(newest) = life {
                beat = newest;
                liveness_check = self.start_liveness_check(&cut_store).await?;
            }
            let writer = beat.and_then(|beat| beat.writer);
            let has_missed = self.has_missed(writer).await?;
            let image = self.metadata.image();
            let has_fenced = clock.since(started) >= fencing;
            if life == Liveness::Stopped
                || has_fenced && !has_missed && self.is_member(&image, writer)
            {
                return Ok(());
            }
            if let Liveness::Alive(_) = life {
                let is_certain = has_missed
                    || !self.config.is_in_cluster()
                    || writer.is_some_and(|writer| writer.generation != image.generation());
                foreign_beats += u32::from(has_fenced);
                if is_certain || foreign_beats >= DOUBTFUL_BEATS {
                    location::note_twin(self.config).map_err(ServerError::MetadataDir)?;
                    return Err(ServerError::Twin(location::twin_marker(self.config)));
                }
            }
            clock.sleep(POLL_INTERVAL).await;
        }
    }

    async fn start_liveness_check(
        &self,
        cut_store: &CutStore,
    ) -> Result<LivenessCheck, ServerError> {
        let image = self.metadata.image();
        let keys = image
            .cluster()
            .brokers()
            .map(|broker| self.tier.last_run_key_of(broker.id));
        let mut liveness_check =
            LivenessCheck::take(cut_store, &cut_store.runs(keys.collect()).await?).await?;
        if self.config.is_in_cluster() {
            liveness_check.ignore_starts();
        }
        Ok(liveness_check)
    }

    /// Returns `true` if a live broker of this node's own cluster wrote the heartbeat.
    pub(super) fn is_member(&self, image: &Image, writer: Option<Writer>) -> bool {
        let own = BrokerId(self.config.settings.node_id);
        let mut others = image
            .cluster()
            .unfenced_brokers()
            .filter(|broker| broker.id != own);
        match writer {
            Some(writer) => {
                writer.generation == image.generation()
                    && others.any(|other| {
                        (other.id.0, other.epoch) == (writer.broker_id, writer.broker_epoch)
                    })
            }
            // An earlier release does not name the writer.
            None => !location::was_recovered(self.config) && others.next().is_some(),
        }
    }

    /// Records that the bucket is this cluster's. After a wait, a heartbeat shows it to the others.
    pub(super) async fn settle(
        &self,
        broker_epoch: i64,
        has_waited: bool,
    ) -> Result<(), ServerError> {
        let has_moved = location::has_changed(self.config) == Some(true);
        let cut_store = self.cut_store();
        if (has_waited || has_moved)
            && let Some((old, _)) = cut_store.heartbeat().await?
        {
            let request = NextHeartbeat {
                above: old
                    .and_then(|beat| beat.writer)
                    .map_or(0, |writer| writer.number),
                cut: None,
            };
            self.metadata.next_heartbeat(request).await?;
            let (cut, confirmed_ms) = old.map_or((0, 0), |beat| (beat.cut, beat.confirmed_ms));
            let heartbeat = Heartbeat {
                cut,
                confirmed_ms,
                ..heartbeats::heartbeat(self.config, broker_epoch, self.metadata)
            };
            let clock = self.tier.bucket().clock();
            heartbeats::write(self.metadata, &cut_store, heartbeat, clock).await?;
        }
        if let Err(error) = location::settle(self.config) {
            tracing::debug!(%error, "cannot record the node's place: the next start checks again");
        }
        Ok(())
    }
}
