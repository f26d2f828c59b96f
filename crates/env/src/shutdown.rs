//! A shutdown signal that tasks can share and wait for.

use tokio_util::sync::CancellationToken;

/// A signal that stays set once it is set. Cheap to clone; all clones share the same signal.
#[derive(Debug, Clone, Default)]
pub struct Shutdown(CancellationToken);

impl Shutdown {
    /// Creates a signal that is not set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a signal that is set with this one, and that can also be set alone.
    pub fn child(&self) -> Self {
        Self(self.0.child_token())
    }

    /// Sets the signal. Further calls have no effect.
    pub fn cancel(&self) {
        self.0.cancel();
    }

    /// Returns `true` if the signal is set. Takes a lock that all clones share.
    pub fn is_cancelled(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits until the signal is set. This method is cancel safe, so it can be used in `select!`.
    pub async fn cancelled(&self) {
        // Each poll locks the token. With a token of its own, a connection does not contend with the others.
        self.0.child_token().cancelled().await;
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
        tokio::task::yield_now().await;
        assert!(!shutdown.is_cancelled());
        shutdown.cancel();
        shutdown.cancel();
        assert!(waiting.await.unwrap());
        shutdown.cancelled().await;
        assert_eq!(shutdown.run_until(std::future::pending::<()>()).await, None);
        assert_eq!(shutdown.run_until(async { 1 }).await, None);
    }
}
