//! Reads the newest cut once for all partitions of one round of restores.

use std::sync::Arc;

use strandline_recovery::{Catalogue, Cut, RecoveryError};
use strandline_tiering::RemoteTier;
use tokio::sync::{OnceCell, Semaphore};

/// Each load holds one piece in memory, which has up to about 20 MiB.
const PARALLEL_LOADS: usize = 4;

#[derive(Debug)]
pub(crate) struct NewestCut {
    pub(crate) catalogue: Catalogue,
    pub(crate) loads: Semaphore,
    found: OnceCell<Found>,
}

/// The newest readable cut. It is empty if there is none.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) cut: Cut,
    /// Why a newer cut was skipped.
    pub(crate) damage: Option<String>,
}

impl NewestCut {
    pub(crate) fn new(tier: &RemoteTier) -> Self {
        Self {
            catalogue: Catalogue::new(Arc::clone(tier.bucket()), tier.cluster_id()),
            loads: Semaphore::new(PARALLEL_LOADS),
            found: OnceCell::new(),
        }
    }

    pub(crate) async fn get(&self) -> Result<&Found, RecoveryError> {
        self.found.get_or_try_init(|| self.read()).await
    }

    async fn read(&self) -> Result<Found, RecoveryError> {
        let mut found = Found::default();
        for number in self.catalogue.numbers().await?.into_iter().rev() {
            match self.catalogue.read(number).await {
                Err(error) if error.is_loss() => found.damage = Some(error.to_string()),
                read => {
                    return Ok(Found {
                        cut: read?,
                        ..found
                    });
                }
            }
        }
        Ok(found)
    }
}
