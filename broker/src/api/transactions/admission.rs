//! Verifies a partition with the transaction coordinator, or adds it to the transaction, before the
//! transaction's first batch is appended. Rules: P-70 … P-75, T-22.
//!
//! The partition issues a token, the verification guard, before the coordinator is contacted. A
//! transaction marker invalidates the guard, so the append can detect an outdated approval.

use std::sync::Arc;

use strandline_coordinator::Producer;
use strandline_hosting::{Appender, Partition};
use strandline_log::VerificationGuard;
use strandline_transaction_coordinator::{
    AddPartitionsRequest, TransactionError, TransactionVersion,
};
use strandline_types::TopicPartition;

use crate::api::context::RequestContext;
use crate::broker::Broker;

/// The client's transaction protocol, derived from the request version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Generation {
    /// The client adds partitions itself and does not know TRANSACTION_ABORTABLE.
    First,
    /// The client adds partitions itself and knows TRANSACTION_ABORTABLE.
    FirstWithAbortable,
    /// The broker adds partitions for the client, and each transaction has a new epoch.
    Second,
}

/// A partition that a producer wants to write to.
#[derive(Debug, Clone)]
pub(crate) struct WriteTarget {
    pub(crate) partition: Arc<Partition>,
    /// Base sequence of the batch, or -1 for offset commits, which have no sequence.
    pub(crate) base_sequence: i32,
}

/// Maximum number of retries if markers invalidate the guards before the coordinator responds. The
/// end of the previous transaction causes one retry. If the retries run out, the append is rejected
/// and the client can retry.
const MAX_GUARD_RETRIES: u32 = 3;

type Guards = Vec<Option<VerificationGuard>>;

/// Returns the guard to pass to the append for each target, in order. The guard is `None` if the
/// transaction is already open on that partition.
pub(crate) async fn admit(
    context: &RequestContext,
    transactional_id: &str,
    producer: Producer,
    targets: &[WriteTarget],
    generation: Generation,
) -> Vec<Result<Option<VerificationGuard>, TransactionError>> {
    let broker = &*context.broker;
    let admission = Admission {
        broker,
        transactional_id,
        producer,
        targets,
        bumps_epoch: generation == Generation::Second,
    };
    let guards = admission.issue_guards();
    let partitions = admission.guarded_partitions(&guards);
    // P-75
    let is_trusted = generation != Generation::Second
        && !broker.config.transaction_partition_verification_enable();
    if partitions.is_empty() || is_trusted {
        return guards.into_iter().map(Ok).collect();
    }
    let (guards, verdicts) = if generation == Generation::Second {
        let (added, guards) = admission.add().await;
        (guards, added.map(|()| Vec::new()))
    } else {
        let transactions = &broker.transactions;
        let verdicts = transactions.verify_anywhere(transactional_id, producer, partitions);
        (guards, verdicts.await)
    };
    let admitted = apply_verdicts(guards, verdicts);
    for (target, result) in targets.iter().zip(&admitted) {
        if result.as_ref().is_err_and(|e| !e.is_retriable()) {
            target
                .partition
                .log
                .producers()
                .end_verification(producer.id, producer.epoch);
        }
    }
    admitted
}

/// The admission check for one request.
struct Admission<'r> {
    broker: &'r Broker,
    transactional_id: &'r str,
    producer: Producer,
    targets: &'r [WriteTarget],
    bumps_epoch: bool,
}

impl Admission<'_> {
    /// Obtains a guard from each partition on which the transaction is not open.
    fn issue_guards(&self) -> Guards {
        let now_ms = self.broker.clock.now_ms();
        let issue = |target: &WriteTarget| {
            Appender::of(&target.partition).begin_verification(
                self.producer,
                target.base_sequence,
                self.bumps_epoch,
                now_ms,
            )
        };
        self.targets.iter().map(issue).collect()
    }

    /// Returns the partitions that issued a guard.
    fn guarded_partitions(&self, guards: &Guards) -> Vec<TopicPartition> {
        let guarded = guards.iter().zip(self.targets).filter(|(g, _)| g.is_some());
        guarded
            .map(|(_, target)| target.partition.id.clone())
            .collect()
    }

    fn are_valid(&self, guards: &Guards) -> bool {
        let is_valid = |(guard, target): (&Option<VerificationGuard>, &WriteTarget)| {
            guard.is_none_or(|guard| {
                Appender::of(&target.partition).holds_guard(self.producer, guard)
            })
        };
        guards.iter().zip(self.targets).all(is_valid)
    }

    /// Asks the coordinator to add the partitions. Also returns the guards of the last attempt.
    async fn add(&self) -> (Result<(), TransactionError>, Guards) {
        retry_until_guards_valid(|| self.add_once(), |guards| self.are_valid(guards)).await
    }

    async fn add_once(&self) -> (Result<(), TransactionError>, Guards) {
        let request = AddPartitionsRequest {
            transactional_id: self.transactional_id.to_owned(),
            producer: self.producer,
            partitions: Vec::new(),
            client_version: TransactionVersion::V2,
        };
        let mut guards = Guards::new();
        // This request may wait for the markers of the previous transaction. The markers invalidate
        // the guards and end the open transaction on each partition. Each attempt therefore checks
        // again which partitions must be added.
        let before_each = |request: &mut AddPartitionsRequest| {
            guards = self.issue_guards();
            request.partitions = self.guarded_partitions(&guards);
        };
        let transactions = &self.broker.transactions;
        let retry = self.broker.transaction_retry_policy();
        let added = transactions.add_anywhere(request, retry, before_each);
        (added.await, guards)
    }
}

/// Repeats `attempt` if its guards are no longer valid once the coordinator has agreed.
///
/// The previous transaction may end during an attempt. Its markers then invalidate the guards,
/// although the coordinator has approved the next transaction.
async fn retry_until_guards_valid<G, E, F: Future<Output = (Result<(), E>, G)>>(
    attempt: impl Fn() -> F,
    are_valid: impl Fn(&G) -> bool,
) -> (Result<(), E>, G) {
    let mut latest = attempt().await;
    for _ in 0..MAX_GUARD_RETRIES {
        let (result, guards) = &latest;
        if result.is_err() || are_valid(guards) {
            break;
        }
        latest = attempt().await;
    }
    latest
}

/// Combines the guards with the coordinator's results. `verdicts` only has entries for partitions
/// with a guard. A missing entry counts as approval.
fn apply_verdicts(
    guards: Guards,
    verdicts: Result<Vec<Result<(), TransactionError>>, TransactionError>,
) -> Vec<Result<Option<VerificationGuard>, TransactionError>> {
    let mut verdicts = match verdicts {
        Ok(verdicts) => verdicts.into_iter(),
        Err(e) => {
            let reject = |guard: Option<_>| if guard.is_some() { Err(e) } else { Ok(None) };
            return guards.into_iter().map(reject).collect();
        }
    };
    let combine = |guard: Option<VerificationGuard>| match guard {
        None => Ok(None),
        guard => verdicts.next().unwrap_or(Ok(())).map(|()| guard),
    };
    guards.into_iter().map(combine).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Runs attempts that issue the guards 1, 2, 3 and so on. Guards below `valid_from` are
    /// invalid.
    async fn attempt_with_valid_from(
        valid_from: u32,
        result: Result<(), ()>,
    ) -> (Result<(), ()>, u32) {
        let latest = Cell::new(0);
        let attempt = || {
            latest.set(latest.get() + 1);
            std::future::ready((result, latest.get()))
        };
        retry_until_guards_valid(attempt, |guard| *guard >= valid_from).await
    }

    // P-74: a marker that arrives while the broker waits for approval must not fail the request.
    #[tokio::test]
    async fn guards_dropped_by_a_marker_are_issued_again() {
        assert_eq!(attempt_with_valid_from(1, Ok(())).await, (Ok(()), 1));
        assert_eq!(attempt_with_valid_from(2, Ok(())).await, (Ok(()), 2));
        // When the retries run out, the invalid guard is returned for the append to reject.
        assert_eq!(attempt_with_valid_from(9, Ok(())).await, (Ok(()), 4));
        // A rejection is not retried: no append follows, so the guard does not matter.
        assert_eq!(attempt_with_valid_from(9, Err(())).await, (Err(()), 1));
    }
}
