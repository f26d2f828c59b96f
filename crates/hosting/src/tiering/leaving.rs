//! Runs the steps with which a partition leaves the bucket. `strandline_partition::tiering::leaving`
//! chooses them, and the caller asks the other replicas. Rules: H-1, H-7.

use std::sync::Arc;

use strandline_log::LogError;
use strandline_partition::tiering::leaving::{self, Leave, LogStarts, OtherReplica};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::host::Host;
use crate::partition::Partition;
use crate::replication::damage;

/// A led partition whose topic has ended its tiering, and whose records the bucket may still have.
#[derive(Debug, Clone)]
pub struct Leaving {
    /// The partition.
    pub partition: Arc<Partition>,
    epoch: LeaderEpoch,
}

/// Waits until [`all`] may have a new entry.
pub async fn may_have_begun(host: &Host) {
    host.replicas
        .broker_context()
        .urgent_work
        .tiering_may_end
        .notified()
        .await;
}

/// Returns the partitions that have a step to take.
pub fn all(host: &Host) -> Vec<Leaving> {
    let led = host.replicas.led().into_iter();
    led.filter(|partition| partition.has_ended_tiering())
        .filter_map(Leaving::of)
        .collect()
}

/// Returns a replica's start across both tiers and on its disk, once it knows of the end of tiering.
pub fn starts(partition: &Partition) -> Option<(Offset, Offset)> {
    let log = &partition.log;
    let is_damaged = partition.replica().damage.exists();
    let local = log.local_log_start_offset();
    // A replica that is about to delete its log has nothing to offer.
    let local = if is_damaged && partition.term_epoch().is_none() {
        Offset::MAX
    } else {
        local
    };
    partition
        .has_ended_tiering()
        .then_some((log.start().stored_offset(), local))
}

impl Leaving {
    fn of(partition: Arc<Partition>) -> Option<Self> {
        let epoch = partition.term_epoch()?;
        let chain = partition.chain();
        let has_segments = chain
            .get()
            .is_some_and(|remote| remote.view().end_offset().is_some());
        let is_due = match partition.settings().topic.remote_log_delete_on_disable {
            // The purge of a single replica needs no preparation.
            true => partition.is_replicated(),
            false => {
                has_segments
                    || partition.log.start().depends_on_bucket() && partition.is_replicated()
            }
        };
        let is_done = partition.with_progress(epoch, |progress| progress.may_purge)?;
        (is_due && !is_done && chain.exists()).then_some(Self { partition, epoch })
    }

    /// Takes the next step. `others` has the result of [`starts`] on each other replica. Blocks.
    pub fn step(&self, others: &[(BrokerId, Option<(Offset, Offset)>)]) -> Result<(), LogError> {
        let partition = &self.partition;
        let log = &self.partition.log;
        let members = partition.members();
        let settings = partition.settings();
        if !settings.ends_tiering || !partition.has_led_since(self.epoch) {
            return Ok(());
        }
        let other = |(id, starts): &(BrokerId, Option<(Offset, Offset)>)| OtherReplica {
            starts: starts.map(|(stored, local)| LogStarts { stored, local }),
            is_alive: partition.broker_context.is_alive(*id),
            is_in_sync: members.in_sync.contains(id),
        };
        let others: Vec<_> = others.iter().map(other).collect();
        let own = LogStarts {
            stored: log.start().stored_offset(),
            local: log.local_log_start_offset(),
        };
        let is_confirmed = settings.gives_up_bucket;
        let is_short = partition.replica().damage.exists();
        match leaving::next(own, &others, is_confirmed, is_short) {
            Leave::Wait => {}
            Leave::HandOver => drop(damage::hand_over(partition)),
            Leave::RaiseStart => {
                log.start().advance_to(own.local)?;
                log.start().persist()?;
                partition.configure(None);
            }
            Leave::Purge => {
                partition.configure(None);
                partition.with_progress(self.epoch, |progress| progress.may_purge = true);
                partition.note_change();
                partition.watchers.wake();
            }
        }
        Ok(())
    }
}
