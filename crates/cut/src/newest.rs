//! Reads the newest cut once for all partitions of one round of restores.

use std::sync::Arc;

use strandline_tiering::RemoteTier;
use tokio::sync::{OnceCell, Semaphore};

use crate::{Cut, CutError, CutStore};

/// Each load holds one piece in memory, which has up to about 20 MiB.
const PARALLEL_LOADS: usize = 4;

/// The newest cut, which is read at the first request.
#[derive(Debug)]
pub struct NewestCut {
    /// Where its objects are.
    pub cut_store: CutStore,
    /// Limits the partitions that load its pieces at once.
    pub loads: Semaphore,
    found: OnceCell<Found>,
}

/// The newest readable cut. It is empty if there is none.
#[derive(Debug, Default)]
pub struct Found {
    /// The cut.
    pub cut: Cut,
    /// Why a newer cut was skipped.
    pub damage: Option<String>,
}

impl NewestCut {
    /// Sends no request.
    pub fn new(tier: &RemoteTier) -> Self {
        Self {
            cut_store: CutStore::new(Arc::clone(tier.bucket()), tier.cluster_id()),
            loads: Semaphore::new(PARALLEL_LOADS),
            found: OnceCell::new(),
        }
    }

    /// Reads the cut, unless an earlier call has succeeded.
    pub async fn get(&self) -> Result<&Found, CutError> {
        self.found.get_or_try_init(|| self.read()).await
    }

    async fn read(&self) -> Result<Found, CutError> {
        let mut found = Found::default();
        for number in self.cut_store.numbers().await?.into_iter().rev() {
            match self.cut_store.read(number).await {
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
