//! What a voter knows while its disk does not finish a write of the metadata log.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;

/// A write that takes this long delays the voter's image noticeably.
const STALLED_AFTER: Duration = Duration::from_millis(500);
/// After this time, the disk counts as hanging.
const HANGING_AFTER: Duration = Duration::from_secs(8);

/// The state of a voter's stall.
#[derive(Debug, Default)]
pub(crate) struct Stall {
    length_ms: AtomicU64,
    /// The newest leader that other voters have reported during the stall: its term and address.
    pub(crate) leader: watch::Sender<Option<(u64, String)>>,
}

impl Stall {
    /// Returns how long the current write has taken.
    pub(crate) fn length(&self) -> Duration {
        Duration::from_millis(self.length_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn set_length(&self, length: Duration) {
        let ms = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
        self.length_ms.store(ms, Ordering::Relaxed);
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.length() >= STALLED_AFTER
    }

    pub(crate) fn is_hanging(&self) -> bool {
        self.length() >= HANGING_AFTER
    }

    /// Returns the address of a leader that raft has missed. Raft is in `term`.
    pub(crate) fn newer_leader(&self, term: u64, has_leader: bool) -> Option<String> {
        let (reported, address) = self.leader.borrow().clone()?;
        (reported > term || reported == term && !has_leader).then_some(address)
    }
}
