//! Keeps the last list of the source's ACLs on every broker, because a failover needs it after the source is lost.
//!
//! **Crash safety**: the list is only in memory. A restarted broker gets it from the others.

use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_metadata::ImportRecord;
use strandline_types::BrokerId;

use crate::backend::{AclList, Node};
use crate::source::acls::Listed;

/// It outlives its import, because cancelled topics can still be promoted.
#[derive(Default)]
pub(crate) struct LastAcls(Mutex<Option<Arc<AclList>>>);

impl LastAcls {
    pub(crate) fn get(&self) -> Option<Arc<AclList>> {
        self.0.lock().clone()
    }

    pub(super) fn of(&self, cluster_id: &str) -> Option<Arc<AclList>> {
        self.get().filter(|list| list.cluster_id == cluster_id)
    }

    /// Keeps the older list after a failure.
    pub(super) fn remember(&self, node: &Node, import: &ImportRecord, listed: &Listed) {
        if let Ok(acls) = listed {
            let list = AclList {
                cluster_id: import.cluster_id.clone(),
                read_ms: node.host.clock.now_ms(),
                acls: acls.clone().unwrap_or_default(),
            };
            *self.0.lock() = Some(Arc::new(list));
        }
    }

    /// Takes the newest list that these brokers have of the source.
    pub(super) async fn adopt(&self, node: &Node, cluster_id: &str, brokers: &[BrokerId]) {
        let others = brokers.iter().filter(|id| **id != node.id);
        let calls = Vec::from_iter(others.map(|id| node.backend.progress(*id, None)));
        let replies = join_all(calls).await.into_iter().flatten();
        for list in replies.filter_map(|reply| reply.source_acls) {
            self.keep_if_newer(cluster_id, list);
        }
    }

    fn keep_if_newer(&self, cluster_id: &str, list: AclList) {
        let mut own = self.0.lock();
        let is_newer = own
            .as_ref()
            .is_none_or(|own| own.cluster_id != cluster_id || own.read_ms < list.read_ms);
        if list.cluster_id == cluster_id && is_newer {
            *own = Some(Arc::new(list));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn only_a_newer_list_of_the_same_source_is_adopted() {
        let last = LastAcls::default();
        let offer = |wanted, cluster_id: &str, read_ms| {
            let list = AclList {
                cluster_id: cluster_id.to_owned(),
                read_ms,
                acls: BTreeSet::new(),
            };
            last.keep_if_newer(wanted, list);
            last.of(wanted).map(|list| list.read_ms)
        };
        assert_eq!(offer("east", "north", 9), None);
        assert_eq!(offer("east", "east", 5), Some(5));
        assert_eq!(offer("east", "east", 4), Some(5));
        assert_eq!(offer("east", "east", 6), Some(6));
        assert_eq!(offer("south", "south", 1), Some(1));
    }
}
