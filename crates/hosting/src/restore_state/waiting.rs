//! Remembers why partitions wait for a restore. Rules: H-3.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_types::{LeaderEpoch, TopicPartition};

use crate::restore_state::error::RestoreError;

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

/// The last failure of each queued partition, and the leader epoch in which it has halted, if any.
#[derive(Debug, Default)]
pub(crate) struct Obstacles(Mutex<HashMap<TopicPartition, (Obstacle, Option<LeaderEpoch>)>>);

impl Obstacles {
    pub(crate) fn set(
        &self,
        id: &TopicPartition,
        epoch: LeaderEpoch,
        result: &Result<(), RestoreError>,
    ) {
        let entry = match result {
            Ok(()) | Err(RestoreError::Superseded) => return drop(self.0.lock().remove(id)),
            Err(RestoreError::NeedsConsent) => (Obstacle::Consent, None),
            Err(RestoreError::Loss(why)) => (Obstacle::Loss(why.clone()), None),
            Err(RestoreError::Violated(why)) => (Obstacle::Loss(why.to_string()), Some(epoch)),
            Err(error) => (Obstacle::Other(error.to_string()), None),
        };
        self.0.lock().insert(id.clone(), entry);
    }

    pub(crate) fn of(&self, id: &TopicPartition) -> Obstacle {
        let known = self.0.lock().get(id).map(|entry| entry.0.clone());
        known.unwrap_or_else(|| Obstacle::Other("comparing its log with the bucket".to_owned()))
    }

    /// Returns the leader epoch in which the restore would have broken an invariant.
    pub(crate) fn halted_in(&self, id: &TopicPartition) -> Option<LeaderEpoch> {
        self.0.lock().get(id)?.1
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}
