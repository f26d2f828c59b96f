//! This broker's health, as its tasks share it.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use strandline_partition::work::Store;
use strandline_types::BrokerId;
use tokio::sync::watch;

use crate::peers::{Answer, NoAnswer, PeerBrokers};

/// The broker checks on a delayed image four times a second.
const STUCK_IMAGE_CHECKS: u32 = 12;

/// A broker's faults. A fault stays here for a few seconds after its end.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Each open log directory.
    pub dirs: Vec<DirVerdict>,
    /// Whether this broker cannot use the bucket although another broker can.
    pub has_no_bucket: bool,
    /// Whether the other brokers respond, but cannot connect to this one.
    pub is_unreachable: bool,
}

/// The faults of one log directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DirVerdict {
    /// The directory.
    pub path: PathBuf,
    /// Whether its disk is full.
    pub is_full: bool,
    /// Whether an operation has exceeded `strandline.disk.timeout.ms`.
    pub is_hanging: bool,
}

impl DirVerdict {
    pub(crate) fn is_bad(&self) -> bool {
        self.is_full || self.is_hanging
    }
}

impl Verdict {
    /// Returns `true` if the disk of a log directory is full.
    pub fn is_disk_full(&self) -> bool {
        self.dirs.iter().any(|dir| dir.is_full)
    }

    /// Returns `true` if the disk of a log directory hangs.
    pub fn is_disk_hanging(&self) -> bool {
        self.dirs.iter().any(|dir| dir.is_hanging)
    }
}

#[derive(Debug, Default)]
pub(crate) struct HealthState {
    pub(crate) verdict: watch::Sender<Verdict>,
    /// Why the last failed test of the store failed.
    pub(crate) store_error: Mutex<String>,
    /// The other brokers' latest answers about the store. Empty unless this broker needs them.
    pub(crate) store_answers: Mutex<HashMap<BrokerId, Result<Answer, NoAnswer>>>,
    /// How many checks have found the current image still waiting for a disk.
    pub(crate) delayed_images: AtomicU32,
    /// Whether the ISRs must stay, because this broker may be the cause of its followers' silence.
    pub(crate) holds_isrs: AtomicBool,
    /// Unset until the broker serves.
    pub(crate) peer_brokers: OnceLock<Arc<dyn PeerBrokers>>,
}

impl HealthState {
    /// Records that the partitions have followed an image.
    pub(crate) fn note_image(&self) {
        self.delayed_images.store(0, Ordering::Relaxed);
    }

    /// Returns `true` if no partition can take a new role, because an image has waited for seconds.
    pub(crate) fn is_image_stuck(&self) -> bool {
        self.delayed_images.load(Ordering::Relaxed) >= STUCK_IMAGE_CHECKS
    }

    /// Returns `true` unless it is known that the broker cannot upload records in place of this one.
    pub(crate) fn may_upload_instead(&self, broker: BrokerId, store: Store) -> bool {
        let answer = self.store_answers.lock().get(&broker).cloned();
        match answer {
            // If the store is slow for both, a broker without room must drop records too.
            Some(Ok(Answer::Store {
                has_bucket,
                has_room,
            })) => has_bucket && (has_room || store == Store::Down),
            Some(Ok(_)) => false,
            Some(Err(NoAnswer)) | None => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_rules_out_an_upload_by_another_broker() {
        let may_upload = |store, answer: Option<Result<Answer, NoAnswer>>| {
            let state = HealthState::default();
            state
                .store_answers
                .lock()
                .extend(answer.map(|answer| (BrokerId(2), answer)));
            state.may_upload_instead(BrokerId(2), store)
        };
        let says = |has_bucket, has_room| {
            Some(Ok(Answer::Store {
                has_bucket,
                has_room,
            }))
        };
        assert!(may_upload(Store::Down, None));
        assert!(may_upload(Store::Down, Some(Err(NoAnswer))));
        assert!(may_upload(Store::Down, says(true, false)));
        assert!(may_upload(Store::Up, says(true, true)));
        assert!(!may_upload(Store::Up, says(true, false)));
        assert!(!may_upload(Store::Down, says(false, true)));
    }
}
