//! The work of repairing the partitions that have suspected damage.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_env::Pool;
use strandline_partition::work::{Kind, Need, Outcome, Room};
use strandline_tiering::TieringError;

use crate::host::Host;
use crate::log_repair::disk;
use crate::partition::Partition;
use crate::partition::suspected_damage::PartitionDamage;
use crate::peers::{NoAnswer, Question};
use crate::repair::bucket::ObjectRepair;
use crate::work::scheduler::{Job, Scan, Work};

const PARALLEL: usize = 4;

pub(crate) struct Repairs(pub(crate) Host);

impl Work for Repairs {
    const KIND: Kind = Kind::Repair;
    const FAILURE: &'static str = "the repair failed, will try again";

    fn room(&mut self) -> Room {
        Room::of(PARALLEL)
    }

    fn interval(&self) -> Option<Duration> {
        Some(Duration::from_secs(1))
    }

    async fn scan(&mut self) -> Scan {
        let replicas = self.0.replicas.clone();
        let mut scan = Scan::default();
        for key in replicas.broker_context().suspected_damage.keys() {
            scan.checked += 1;
            match replicas.hosted_by_id(key) {
                Some(partition) => scan
                    .due
                    .extend(self.need(&partition).map(|need| (partition, need))),
                None if replicas.is_assigned(key) => {}
                None => replicas
                    .broker_context()
                    .suspected_damage
                    .with(key, |damage| *damage = PartitionDamage::default()),
            }
        }
        scan
    }

    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        let leads = partition.term_epoch().is_some();
        partition
            .broker_context
            .suspected_damage
            .with(partition.identity(), |damage| {
                let is_urgent = damage.on_disk.is_some()
                    || !damage.corrupt_ranges.is_empty()
                    || damage
                        .objects
                        .values()
                        .any(|object| leads || !object.is_shared);
                let rank = i64::from(!is_urgent);
                (is_urgent || damage.listing.is_some()).then_some(Need {
                    rank,
                    is_heavy: false,
                })
            })
    }

    fn start(&mut self, Job { partition, .. }: Job) -> BoxFuture<'static, Outcome> {
        let io = self.0.io.clone();
        Box::pin(async move {
            let on_disk = repair_log(&partition, &io).await;
            let in_bucket = repair_chain(&partition, &io).await;
            match (on_disk, in_bucket) {
                (Left::Nothing, Ok(true)) => Outcome::DONE,
                (_, Err(error))
                    if !error.is_retriable()
                        && error.damaged_key().is_none()
                        && partition.term_epoch().is_some() =>
                {
                    Outcome::failed(error, true)
                }
                // The repair has logged what it lacks, and tiering reports an outage.
                (left, in_bucket) => {
                    Outcome::failed("", left != Left::Waiting && in_bucket.is_ok())
                }
            }
        })
    }
}

#[derive(PartialEq)]
enum Left {
    Nothing,
    Waiting,
    Lost,
}

async fn repair_log(partition: &Partition, io: &Pool) -> Left {
    let suspected_damage = &partition.broker_context.suspected_damage;
    let key = partition.identity();
    let mut ranges = suspected_damage.with(key, |damage| {
        [
            damage.corrupt_ranges.clone(),
            Vec::from_iter(damage.on_disk.take()),
        ]
        .concat()
    });
    ranges.sort_by_key(|range| range.start);
    let Some(first) = ranges.first() else {
        return Left::Nothing;
    };
    let Some(end) = ranges.iter().map(|range| range.end).max() else {
        return Left::Nothing;
    };
    let offsets = first.start..end.saturating_add(1);
    match disk::repair(partition, io, offsets.clone()).await {
        Ok(left) if left.is_empty() => Left::Nothing,
        Ok(left) if left.iter().all(|entry| entry.1) => Left::Lost,
        Ok(_) => Left::Waiting,
        Err(error) => {
            tracing::debug!(partition = %partition.id, %error, "cannot repair the log yet");
            suspected_damage.add_offsets(key, offsets);
            Left::Waiting
        }
    }
}

/// Returns `true` if no damaged object remains.
async fn repair_chain(partition: &Partition, io: &Pool) -> Result<bool, TieringError> {
    let suspected_damage = &partition.broker_context.suspected_damage;
    let key = partition.identity();
    let (listing, has_objects) = suspected_damage.with(key, |damage| {
        (damage.listing.take(), !damage.objects.is_empty())
    });
    let chain = partition.chain();
    let Some(epoch) = partition.term_epoch() else {
        return Ok(tell_leader(partition).await);
    };
    if let Some(listing) = listing
        && let Some(remote) = chain.get()
    {
        for object in remote.scrubber().unlisted(&listing).await? {
            suspected_damage.add_object(key, &object, true, partition.clock.monotonic_ms());
        }
    } else if !has_objects {
        return Ok(true);
    }
    let remote = &chain.open().await?;
    let object_repair = ObjectRepair {
        partition,
        remote,
        epoch,
        io,
    };
    let mut result = Ok(true);
    for (object, known) in suspected_damage.with(key, |damage| damage.objects.clone()) {
        match object_repair.repair(&object, &known).await {
            Ok(true) => {
                suspected_damage.with(key, |damage| damage.objects.remove(&object));
                object_repair.unpin(&object).await;
            }
            // One object must not keep the others from their repair.
            left => result = result.and(left),
        }
    }
    result
}

/// Returns `true` if the leader knows of all objects that this follower has found damaged.
async fn tell_leader(partition: &Partition) -> bool {
    let broker_context = &partition.broker_context;
    let key = partition.identity();
    let leader = partition.replica().followed_leader().map(|leader| leader.0);
    let objects = broker_context
        .suspected_damage
        .with(key, |damage| damage.objects.clone());
    for (object, _) in objects.into_iter().filter(|object| !object.1.is_shared) {
        let Some(leader) = leader else {
            return false;
        };
        let Some(peer_brokers) = broker_context.health.peer_brokers.get() else {
            return false;
        };
        let question = Question::Damaged {
            partition: key,
            key: object.clone(),
        };
        if peer_brokers.ask(leader, question).await == Err(NoAnswer) {
            return false;
        }
        broker_context.suspected_damage.add_object(
            key,
            &object,
            true,
            partition.clock.monotonic_ms(),
        );
    }
    true
}
