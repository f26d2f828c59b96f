//! What one fetch request needs of its session. Rules: F-43, F-44.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::partitions::{ActivePartition, PartitionOutcome};
use crate::session::Session;
use crate::watch::{Token, Watch};

/// The session state for one fetch request. The default value has no session.
#[derive(Debug, Default)]
pub struct FetchContext {
    pub(crate) session_id: i32,
    pub(crate) session: Option<Arc<Mutex<Session>>>,
    pub(crate) is_incremental: bool,
}

impl FetchContext {
    /// Returns the session id for the response, or 0 without a session.
    pub fn session_id(&self) -> i32 {
        self.session_id
    }

    /// Returns the session's watch. The caller must register each partition with it before the read, or
    /// the session misses the partition's next change.
    pub fn watch(&self) -> Option<Arc<Watch>> {
        Some(Arc::clone(&self.session.as_ref()?.lock().active.watch))
    }

    /// Returns `false` if the response must have all partitions of the request. Their tokens are then
    /// their positions in it.
    pub fn is_incremental(&self) -> bool {
        self.is_incremental
    }

    /// Returns the partitions that an incremental fetch reads after a wait. Leaves out those whose
    /// `outcomes` show that they are idle, and adds those that have changed.
    pub fn refresh(&self, outcomes: &[(Token, PartitionOutcome)]) -> Vec<ActivePartition> {
        let Some(session) = &self.session else {
            return Vec::new();
        };
        let session = &mut *session.lock();
        for (token, outcome) in outcomes {
            session.deactivate_if_idle(*token, outcome);
        }
        session.active.partitions(&session.partitions)
    }

    /// Records the results, and returns for each whether the response must include it (F-43, F-44).
    pub fn finish(&self, outcomes: &[(Token, PartitionOutcome)]) -> Vec<bool> {
        let Some(session) = &self.session else {
            return vec![true; outcomes.len()];
        };
        let mut session = session.lock();
        outcomes
            .iter()
            .map(|(token, outcome)| session.record(*token, outcome) || !self.is_incremental)
            .collect()
    }
}
