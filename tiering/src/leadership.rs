//! Tracks the epoch in which this broker leads a partition.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

use strandline_types::LeaderEpoch;

use crate::error::TieringError;

/// The value stored while this broker is not the leader.
const NONE: i32 = -1;

/// The current leadership of one partition. The broker sets it, and the cold tier only reads it.
///
/// An upload, commit or deletion is tied to the epoch in which it started, and is rejected once
/// that epoch has ended.
#[derive(Debug, Clone)]
pub struct Leadership(Arc<AtomicI32>);

impl Default for Leadership {
    fn default() -> Self {
        Self(Arc::new(AtomicI32::new(NONE)))
    }
}

impl Leadership {
    /// Records that this broker is the leader for `epoch`.
    pub fn begin(&self, epoch: LeaderEpoch) {
        self.0.store(epoch, Ordering::Release);
    }

    /// Records that this broker is no longer the leader.
    pub fn end(&self) {
        self.0.store(NONE, Ordering::Release);
    }

    /// Returns the epoch, or `None` if this broker is not the leader.
    pub fn epoch(&self) -> Option<LeaderEpoch> {
        Some(self.0.load(Ordering::Acquire)).filter(|epoch| *epoch != NONE)
    }

    pub(crate) fn check(&self, epoch: LeaderEpoch) -> Result<(), TieringError> {
        if self.epoch() == Some(epoch) {
            Ok(())
        } else {
            Err(TieringError::LeadershipOver { epoch })
        }
    }
}
