//! Lets a role fence the appends to its log. Rules: R-9.

use std::sync::atomic::Ordering;

use strandline_log::Log;
use strandline_partition::{ReplicaLog, Violation};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::broker_context::BrokerContext;

pub(super) struct FencedLog<'a> {
    pub(super) log: &'a Log,
    pub(super) broker_context: &'a BrokerContext,
}

impl ReplicaLog for FencedLog<'_> {
    fn end_offset(&self) -> Offset {
        self.log.log_end_offset()
    }

    fn accept_appends(&mut self, epoch: LeaderEpoch) {
        let Self {
            log,
            broker_context,
        } = self;
        if let Some(seen) = log.epochs().latest().filter(|seen| *seen > epoch) {
            let missing = &broker_context.isr.missing_epochs;
            missing.fetch_max(seen.abs_diff(epoch) + 1, Ordering::Relaxed);
        }
        log.compaction().tombstones().limit_to(log.log_end_offset());
        if let Err(error) = log.epochs().begin_leadership(epoch) {
            tracing::error!(partition = %log.partition(), %error, "failed to record the leader epoch");
        }
    }

    fn reject_appends(&mut self, epoch: LeaderEpoch) {
        self.log.epochs().end_leadership(epoch);
        self.log.compaction().tombstones().keep_from(Offset::MAX);
    }

    fn forget_empty_epochs(&mut self) {
        self.log.epochs().forget_empty();
    }

    fn halt(&mut self, Violation(rule): Violation) {
        self.log.halt(&rule);
    }
}
