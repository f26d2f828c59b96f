//! Remembers the rewinds whose reports lack the answer of a transaction coordinator. Rules: H-10.

use parking_lot::Mutex;
use strandline_metadata::RewindRecord;
use tokio::sync::Notify;

use crate::restore_state::coordinators::{Answer, Question};

/// A partition that serves, although a coordinator has not said which of its commits may lack records.
#[derive(Debug)]
pub(crate) struct Unanswered {
    pub(crate) question: Question,
    /// With the report so far.
    pub(crate) record: RewindRecord,
    /// What the other coordinators have said. The report may omit some of it.
    pub(crate) answer: Answer,
}

/// This broker's unanswered rewinds.
#[derive(Debug, Default)]
pub(crate) struct UnansweredRewinds {
    all: Mutex<Vec<Unanswered>>,
    added: Notify,
}

impl UnansweredRewinds {
    pub(crate) fn add(&self, rewinds: Vec<Unanswered>) {
        if !rewinds.is_empty() {
            self.all.lock().extend(rewinds);
            self.added.notify_one();
        }
    }

    /// Waits until more are added.
    pub(crate) async fn added(&self) {
        self.added.notified().await;
    }

    pub(crate) fn take(&self) -> Vec<Unanswered> {
        std::mem::take(&mut self.all.lock())
    }
}
