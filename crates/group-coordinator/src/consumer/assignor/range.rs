//! The `range` assignor. Rules: N-26.

use crate::consumer::assignor::problem::Problem;
use crate::records::Target;

pub(super) fn assign(problem: &Problem<'_>) -> Vec<Target> {
    // Static members are ordered by instance id, so that a restart does not change their ranges.
    let mut order: Vec<usize> = (0..problem.members.len()).collect();
    order.sort_by_key(|member| {
        let instance_id = problem.members[*member].instance_id;
        (instance_id.is_none(), instance_id)
    });
    let mut subscribers = vec![Vec::new(); problem.topics.len()];
    for member in order {
        for topic in &problem.subscriptions[problem.members[member].subscription] {
            subscribers[*topic].push(member);
        }
    }
    let mut targets = vec![Target::new(); problem.members.len()];
    for (&(id, count), members) in problem.topics.iter().zip(subscribers) {
        let mut indexes = 0..count;
        for (done, member) in members.iter().enumerate() {
            let share = indexes.len().div_ceil(members.len() - done);
            targets[*member].extend(indexes.by_ref().take(share).map(|index| (id, index)));
        }
    }
    targets
}
