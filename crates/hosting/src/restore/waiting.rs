//! Remembers why partitions wait for a restore. Rules: H-3.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_types::TopicPartition;

use crate::restore::error::RestoreError;

/// Why a partition is offline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// Its disks are gone, and an operator has not agreed to continue from the bucket.
    Consent,
    /// Only `--accept-loss` or a repair of the bucket helps. The text says what is missing.
    Loss(String),
    /// The broker keeps trying. The text names the last failure, or what is awaited.
    Other(String),
}

/// The last failure of each queued partition.
#[derive(Debug, Default)]
pub(crate) struct Obstacles(Mutex<HashMap<TopicPartition, Obstacle>>);

impl Obstacles {
    pub(super) fn set(&self, id: &TopicPartition, result: &Result<(), RestoreError>) {
        let obstacle = match result {
            Ok(()) | Err(RestoreError::Superseded) => return drop(self.0.lock().remove(id)),
            Err(RestoreError::NeedsConsent) => Obstacle::Consent,
            Err(RestoreError::Loss(why)) => Obstacle::Loss(why.clone()),
            Err(error) => Obstacle::Other(error.to_string()),
        };
        self.0.lock().insert(id.clone(), obstacle);
    }

    pub(crate) fn of(&self, id: &TopicPartition) -> Obstacle {
        let known = self.0.lock().get(id).cloned();
        known.unwrap_or_else(|| Obstacle::Other("comparing its log with the bucket".to_owned()))
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}
