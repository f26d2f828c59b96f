//! Tells a request or a coordinator the outcome of its append.

use std::fmt;

use tokio::sync::oneshot;

use crate::partition::error::CommitError;

type Outcome = Result<(), CommitError>;

/// How a waiter is notified.
pub(crate) enum Wait {
    Channel(oneshot::Sender<Outcome>),
    /// Runs on the thread that advances the offset, and must not block.
    Callback(Box<dyn FnOnce(Outcome) + Send>),
}

impl Wait {
    pub(crate) fn end(self, outcome: Outcome) {
        match self {
            // The receiver may be gone.
            Self::Channel(sender) => drop(sender.send(outcome)),
            Self::Callback(callback) => callback(outcome),
        }
    }

    pub(super) fn end_all(waits: Vec<Self>, outcome: Outcome) {
        waits.into_iter().for_each(|wait| wait.end(outcome));
    }

    pub(super) fn is_request(&self) -> bool {
        matches!(self, Self::Channel(_))
    }
}

impl fmt::Debug for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Wait")
    }
}
