//! Sequences a share group's actions for the share coordinator, and the request that waits for them.
//!
//! **Consistency**: a group has one order in progress, so a creation cannot overtake a deletion.
//! **Retries**: a failed action fails the waiting request. The group repeats creations and deletions
//! until they succeed, and the client repeats a reset.
//!
//! Rules: SG-9, SG-10.

use std::collections::{BTreeMap, BTreeSet};

use strandline_coordinator::RequestId;
use strandline_types::{Offset, TopicId};

use super::messages::StateChange;
use super::partitions::Partitions;
use crate::error::GroupError;
use crate::records::PartitionId;
use crate::reply::{Effects, Reply};

#[derive(Debug, Default)]
pub(crate) struct Actions {
    pub(super) waiting: Option<(RequestId, Operation)>,
    is_in_progress: bool,
    /// True from a failed action until one succeeds.
    pub(super) is_failing: bool,
}

/// What an administrator has requested.
#[derive(Debug)]
pub(crate) enum Operation {
    /// A reset or a deletion of offsets.
    Offsets {
        /// The resets that no action has yet.
        resets: BTreeMap<PartitionId, Offset>,
        /// The topics that were skipped.
        unknown: BTreeSet<TopicId>,
    },
    DeleteGroup,
}

impl Actions {
    pub(crate) fn is_in_progress(&self) -> bool {
        self.is_in_progress
    }

    /// Starts the next action, if there is anything to change.
    pub(crate) fn start(
        &mut self,
        partitions: &Partitions,
    ) -> Option<Vec<(PartitionId, StateChange)>> {
        let mut changes = partitions.due_changes();
        if let Some((_, Operation::Offsets { resets, .. })) = &mut self.waiting {
            let resets = std::mem::take(resets).into_iter();
            changes
                .extend(resets.map(|(partition, offset)| (partition, StateChange::Reset(offset))));
        }
        self.is_in_progress = !changes.is_empty();
        self.is_in_progress.then_some(changes)
    }

    pub(super) fn finish(&mut self, has_failed: bool) {
        self.is_in_progress = false;
        self.is_failing = has_failed;
    }

    pub(crate) fn take_request(&mut self) -> Option<(RequestId, Operation)> {
        self.waiting.take()
    }

    pub(crate) fn fail_request(&mut self, error: GroupError, effects: &mut Effects) {
        match self.waiting.take() {
            Some((id, Operation::Offsets { .. })) => {
                effects.reply(id, Reply::ShareOffsets(Err(error.into())))
            }
            Some((id, Operation::DeleteGroup)) => effects.reply(id, Reply::DeleteGroup(Err(error))),
            None => {}
        }
    }
}
