//! Tells a waiting fetch which of its partitions have changed.

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Collects the changes of the partitions that a fetch watches.
#[derive(Debug, Default)]
pub struct Watch {
    tokens: Mutex<Vec<u64>>,
    notify: Notify,
}

impl Watch {
    /// Reports a change of the partition that was registered with `token`.
    pub fn wake(&self, token: u64) {
        self.tokens.lock().push(token);
        self.notify.notify_one();
    }

    /// Waits for a change. Returns at once if there was one since the last wait.
    pub async fn changed(&self) {
        self.notify.notified().await;
    }

    /// Removes and returns the tokens of the changed partitions. Call this before watching them
    /// again, or the list keeps growing.
    pub fn take_changed(&self) -> Vec<u64> {
        std::mem::take(&mut self.tokens.lock())
    }
}
