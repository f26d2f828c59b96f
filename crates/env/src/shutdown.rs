//! A shutdown signal that tasks can share and wait for.

use std::sync::Arc;

use tokio::sync::watch;

/// A signal that stays set once it is set. Cheap to clone; all clones share the same signal.
#[derive(Debug, Clone)]
pub struct Shutdown(Arc<watch::Sender<bool>>);

impl Default for Shutdown {
    fn default() -> Self {
        Self::new()
    }
}

impl Shutdown {
    /// Creates a signal that is not set.
    pub fn new() -> Self {
        Self(Arc::new(watch::Sender::new(false)))
    }

    /// Sets the signal. Further calls have no effect.
    pub fn cancel(&self) {
        self.0.send_replace(true);
    }

    /// Returns `true` if the signal is set.
    pub fn is_cancelled(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until the signal is set. This method is cancel safe, so it can be used in `select!`.
    pub async fn cancelled(&self) {
        let mut receiver = self.0.subscribe();
        // `wait_for` cannot fail, because `self` keeps the sender alive.
        let _ = receiver.wait_for(|is_cancelled| *is_cancelled).await;
    }

    /// Runs `future` and returns its output. If the signal is set first, drops the future and
    /// returns `None`.
    pub async fn run_until<F: Future>(&self, future: F) -> Option<F::Output> {
        tokio::select! {
            biased;
            () = self.cancelled() => None,
            output = future => Some(output),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn signal_reaches_every_clone_and_stays_set() {
        let shutdown = Shutdown::new();
        let other = shutdown.clone();
        assert_eq!(shutdown.run_until(async { 1 }).await, Some(1));
        let waiting = tokio::spawn(async move {
            other.cancelled().await;
            other.is_cancelled()
        });
        assert!(!shutdown.is_cancelled());
        shutdown.cancel();
        shutdown.cancel();
        assert!(waiting.await.unwrap());
        shutdown.cancelled().await;
        assert_eq!(shutdown.run_until(std::future::pending::<()>()).await, None);
    }
}
