//! Sends the actions of share groups to the share coordinator.
//!
//! **Cancellation**: an action stops retrying when its group coordinator is unloaded. Otherwise a
//! late deletion could hit state that the next coordinator has created.

use std::sync::Arc;
use std::time::Duration;

use strandline_coordinator::Machine;
use strandline_group_coordinator::{GroupShard, StateAction, StateChange};
use strandline_share::{ShareKey, StateRequest};

use crate::coordinators::runtime::Runtime;
use crate::share::states::ShareStates;

/// Interval for checking whether the group coordinator was unloaded.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Carries out the action in the background, and reports its result to the shard.
pub(super) fn start(
    shard: &Arc<Runtime<GroupShard>>,
    states: &Arc<ShareStates>,
    action: StateAction,
) {
    let task = run(Arc::clone(shard), Arc::clone(states), action);
    shard.spawn("change the state of a share group", task);
}

async fn run(shard: Arc<Runtime<GroupShard>>, states: Arc<ShareStates>, action: StateAction) {
    let unloaded = async {
        while shard.read(GroupShard::is_active) {
            shard.clock().sleep(POLL_INTERVAL).await;
        }
    };
    let results = tokio::select! {
        biased;
        () = unloaded => return,
        results = states.call(requests(&action)) => results,
    };
    let outcomes = action.changes.iter().zip(results);
    let failed = outcomes.filter_map(|((partition, _), result)| result.err().map(|_| *partition));
    let failed = failed.collect();
    shard.call(|machine, now| machine.on_state_result(&action, &failed, now));
}

fn requests(action: &StateAction) -> Vec<(ShareKey, StateRequest)> {
    let request = |&((topic_id, partition), change): &_| {
        let request = match change {
            StateChange::Ensure(start_offset) => StateRequest::Ensure { start_offset },
            StateChange::Reset(start_offset) => StateRequest::Reset { start_offset },
            StateChange::Delete => StateRequest::Delete,
        };
        let key = ShareKey {
            group_id: Arc::clone(&action.group_id),
            topic_id,
            partition,
        };
        (key, request)
    };
    action.changes.iter().map(request).collect()
}
