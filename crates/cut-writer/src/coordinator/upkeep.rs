//! Restores the small objects that are written only once, and that a lifecycle rule removes first.
//!
//! **Consistency**: each is written with put-if-absent, and only into a location with the cluster's id.

use strandline_hosting::Host;
use strandline_metadata::Image;
use strandline_tiering::{CopyMark, LastRun, RemoteTier, TieringError};

use crate::bucket_id::{self, IdentityError};

const INTERVAL_MS: i64 = 3_600_000;

/// Remembers the cluster's mark, which only the bucket has.
#[derive(Debug, Default)]
pub struct Upkeep {
    /// The monotonic time of the last successful pass.
    last_ms: Option<i64>,
    mark: Option<CopyMark>,
}

impl Upkeep {
    /// Returns `true` if the last pass has found the cluster marked as a copy.
    pub(super) fn is_copy(&self) -> bool {
        self.mark.as_ref().is_some_and(CopyMark::is_copy)
    }

    /// Checks the objects once an hour.
    pub async fn run_if_due(&mut self, host: &Host, tier: &RemoteTier, image: &Image) {
        let now_ms = host.clock.monotonic_ms();
        if self
            .last_ms
            .is_some_and(|last_ms| now_ms - last_ms < INTERVAL_MS)
        {
            return;
        }
        match self.run(host, tier, image).await {
            Ok(()) => self.last_ms = Some(now_ms),
            Err(error) => tracing::debug!(%error, "cannot check the cluster's small objects"),
        }
    }

    async fn run(
        &mut self,
        host: &Host,
        tier: &RemoteTier,
        image: &Image,
    ) -> Result<(), IdentityError> {
        let config = host.config.get();
        let found = bucket_id::find_identity(tier, image, &config.store_url).await?;
        if found.map(|identity| identity.id) != image.bucket().map(|known| known.id) {
            return Ok(());
        }
        let run = LastRun {
            broker_epoch: host.controller.broker_epoch(),
            has_ended: false,
        };
        tier.restore_run(run).await?;
        Ok(self.follow_mark(tier).await?)
    }

    async fn follow_mark(&mut self, tier: &RemoteTier) -> Result<(), TieringError> {
        let bucket = tier.bucket();
        let Some(mark) = CopyMark::read(bucket, tier.cluster_id()).await? else {
            if let Some(lost) = self.mark.as_ref().filter(|mark| mark.is_copy()) {
                lost.restore(bucket, tier.cluster_id()).await?;
            }
            return Ok(());
        };
        if mark.is_copy() && !self.is_copy() {
            tracing::info!(
                "this cluster is marked as a copy: if it serves as production, run 'strandline copies unmark'"
            );
        }
        self.mark = Some(mark);
        Ok(())
    }
}
