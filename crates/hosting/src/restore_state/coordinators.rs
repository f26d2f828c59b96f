//! What a leader asks the group and transaction coordinators when its partition rewinds. Rules: H-10.

use std::fmt;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_types::{Offset, OpenTransaction, Outcome, ProducerId, TopicId};

/// The coordinators of the whole cluster.
pub trait Coordinators: Send + Sync + fmt::Debug {
    /// Makes them apply all rewinds so far, and returns an answer for each question. Never waits long.
    fn settle(&self, questions: Vec<Question>) -> BoxFuture<'_, Vec<Answer>>;
}

/// One rewound partition.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Question {
    /// The topic's id and the partition's index.
    pub partition: (TopicId, i32),
    /// The records from this time on may be lost, in ms since the Unix epoch. `None` if none are.
    pub lost_since_ms: Option<i64>,
    /// The transactions that the log has open.
    pub open: Vec<OpenTransaction>,
    /// Whether the partition serves clients. The transactions of live producers are then pending.
    pub is_serving: bool,
}

/// What the coordinators know of it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Answer {
    /// Whether all transaction coordinators have answered.
    pub is_complete: bool,
    /// The outcomes of the open transactions whose producers they know.
    pub outcomes: Vec<(ProducerId, Outcome)>,
    /// The groups that were ahead of the log, each with its former offset.
    pub lowered: Vec<(String, Offset)>,
    /// The transactional ids whose undecided transactions were aborted.
    pub fenced: Vec<String>,
    /// The transactional ids that have committed since `lost_since_ms`.
    pub torn: Vec<String>,
}

impl Answer {
    /// Returns a transaction's outcome, or `None` if its coordinator may be absent.
    pub fn outcome(&self, open: &OpenTransaction) -> Option<Outcome> {
        let found = self
            .outcomes
            .iter()
            .find(|entry| entry.0 == open.producer_id);
        found
            .map(|entry| entry.1)
            .or(self.is_complete.then_some(Outcome::Forgotten))
    }
}
