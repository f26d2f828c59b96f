//! The work of tiering: gives a partition a turn when it has something to upload or to delete.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_env::Parallelism;
use strandline_partition::tiering::{self as plan, SweepStage};
use strandline_partition::work::{Kind, Need, Outcome, Room, Uploads};
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::LeaderEpoch;

use crate::host::Host;
use crate::led_partition::LedPartition;
use crate::partition::Partition;
use crate::partition::changed::Scanner;
use crate::replica_manager::ReplicaManager;
use crate::suspicion;
use crate::tier_state::snapshot::{self, Outlook};
use crate::tier_state::{demand, lag};
use crate::tiering::turn::TierTurn;
use crate::tiering::upload::LARGE_BYTES;
use crate::tiering::{fencing, grants};
use crate::work::scheduler::{Job, Scan, Work};
use crate::work::visits::{MAX_PERIOD_MS, Visits};

/// Finds the due turns, and runs them.
#[derive(Debug)]
pub struct Turns {
    host: Host,
    visits: Visits,
    uploads: Arc<Mutex<Uploads>>,
}

impl Turns {
    /// Creates the work. A broker must have only one.
    pub fn new(host: &Host) -> Self {
        Self {
            host: host.clone(),
            visits: Visits::new(Scanner::Tiering, ReplicaManager::led),
            uploads: Arc::default(),
        }
    }

    fn bytes_per_s(&self) -> u64 {
        let config = self.host.config.get();
        config.settings.remote_log_manager_copy_max_bytes_per_second
    }
}

impl Drop for Turns {
    fn drop(&mut self) {
        // The last cut must not wait for uploads.
        self.host
            .replicas
            .broker_context()
            .pressures
            .lock()
            .may_upload = false;
    }
}

impl Work for Turns {
    const KIND: Kind = Kind::Tiering;
    const FAILURE: &'static str = "tiering failed, will try again";

    fn room(&mut self) -> Room {
        let host = &self.host;
        let mut uploads = self.uploads.lock();
        let broker_context = host.replicas.broker_context();
        uploads.observe(
            broker_context.client_load.totals(),
            host.clock.monotonic_ms(),
        );
        let written = host.replicas.tier().map_or(0, |tier| tier.written_bytes());
        broker_context.pressures.lock().may_upload =
            uploads.is_within_rate(written, self.bytes_per_s());
        let pressures = broker_context.pressures();
        if let Some(tier) = host.replicas.tier() {
            tier.set_ahead_rate(uploads.ahead_rate(&pressures));
        }
        uploads.room(host.config.copiers(), &pressures)
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.host.scan_interval())
    }

    async fn scan(&mut self) -> Scan {
        if self.host.log_dirs.all().iter().any(|dir| dir.is_full()) {
            // A full disk ends the delays of uploads and deletions.
            self.visits.end_period();
        }
        let now = snapshot::now(&self.host.clock);
        let mut led = self.visits.next(&self.host.replicas, now, MAX_PERIOD_MS);
        let checked = led.len();
        let mut waiting = Vec::new();
        led.retain(|partition| {
            find_disabled_table(partition);
            let outlook = match partition.failure(Kind::Tiering) {
                // Only a turn can show that the failures are over.
                Some(_) => Outlook::Due,
                None => snapshot::outlook(
                    partition,
                    snapshot::now(&partition.clock),
                    self.visits.period_end(),
                ),
            };
            if outlook != Outlook::Idle {
                self.visits.repeat(partition);
            }
            if outlook == Outlook::Waiting {
                waiting.push(Arc::clone(partition));
            }
            outlook == Outlook::Due
        });
        grants::give_next(self.host.replicas.broker_context(), &waiting);
        let lags: Vec<_> = led
            .iter()
            .map(|partition| large_upload(partition))
            .collect();
        self.uploads
            .lock()
            .observe_backlog(lags.iter().flatten().copied());
        let needs = led
            .into_iter()
            .zip(lags)
            .map(|(partition, lag)| (need(&partition, lag.is_some()), partition));
        let due = needs.map(|(need, partition)| (partition, need)).collect();
        Scan { due, checked }
    }

    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        Some(need(partition, large_upload(partition).is_some()))
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        let host = self.host.clone();
        let uploads = Arc::clone(&self.uploads);
        let partition = Arc::clone(&job.partition);
        let key = job.partition.identity();
        if job.is_heavy {
            uploads.lock().started(key);
        }
        // Several ranges at once would overshoot a rate limit.
        let is_limited = self.bytes_per_s() < i64::MAX.cast_unsigned();
        let most = if is_limited {
            1
        } else {
            Parallelism::get().upload_connections
        };
        let is_demanded = demand::open_end(&partition).is_some();
        let pressures = partition.broker_context.pressures();
        let ranges = uploads
            .lock()
            .ranges(most, job.running, is_demanded, &pressures);
        Box::pin(async move {
            let (outcome, bytes) = take_turn(&host, &partition, ranges).await;
            let load = partition.broker_context.client_load.totals();
            let mut uploads = uploads.lock();
            uploads.observe(load, host.clock.monotonic_ms());
            uploads.ended(key, bytes);
            outcome
        })
    }
}

/// A demanded upload goes first, and then the one with the oldest records.
fn need(partition: &Partition, is_heavy: bool) -> Need {
    let rank = match demand::open_end(partition) {
        Some(_) => i64::MIN,
        None => lag::oldest_untiered_ms(partition).unwrap_or(partition.clock.now_ms()),
    };
    Need { rank, is_heavy }
}

/// Returns the un-tiered bytes and their age in ms, if a large upload is due and may be delayed.
fn large_upload(partition: &Partition) -> Option<(u64, i64)> {
    let is_mostly_sent =
        (partition.chain().get()).is_some_and(|remote| remote.uploader().is_sending_ahead());
    if is_mostly_sent || demand::open_end(partition).is_some() {
        return None;
    }
    let now = snapshot::now(&partition.clock);
    let is_due = plan::is_upload_due(&snapshot::current(partition, now)?, now);
    let lag = is_due.then(|| lag::tier_lag(partition, now.wall_ms));
    lag.filter(|lag| lag.bytes >= LARGE_BYTES)
        .map(|lag| (lag.bytes, lag.age_ms))
}

/// Uploads up to `ranges` ranges, and returns their mean size.
async fn take_turn(host: &Host, partition: &Arc<Partition>, ranges: usize) -> (Outcome, u64) {
    let epoch = partition.leader_epoch();
    let chain = partition.chain();
    let uploaded = || {
        chain
            .get()
            .map_or(0, |remote| remote.uploader().uploaded_bytes())
    };
    let before = uploaded();
    let mut turn = TierTurn::new(partition, epoch, chain.clone(), &host.io);
    turn.turn.is_over_rate = ranges == 0;
    turn.ranges = ranges;
    let tiered = turn.run().await;
    let bytes = uploaded().saturating_sub(before) / turn.ranges.max(1) as u64;
    if turn.must_list {
        partition.with_progress(epoch, |progress| progress.sweep_stage = SweepStage::Listing);
        partition.ask_for(Kind::Listing);
    }
    if let Some(remote) = &turn.used {
        update_table(partition, remote, epoch);
        // The index's scan does not visit a topic that lost its setting under another leader.
        if remote.runs().object_bytes() > 0 && partition.memory(Kind::Index).is_none() {
            partition.ask_for(Kind::Index);
        }
    }
    let errors = || turn.step_failures.errors().chain(tiered.as_ref().err());
    errors().for_each(|error| suspicion::suspect_object(partition, error));
    if errors().any(may_be_outdated) {
        host.controller.has_newest_metadata().await;
    }
    turn.log_step_failures();
    let outcome = match tiered {
        // A turn without an upload does not show that uploads work.
        Ok(has_more) if ranges == 0 => Outcome::Inconclusive { has_more },
        Ok(has_more) => Outcome::Done { has_more },
        // The topic was deleted, or another broker leads: there is nothing left to do here.
        Err(TieringError::LeadershipOver { .. }) => Outcome::DONE,
        Err(_) if !partition.has_led_since(epoch) => Outcome::DONE,
        Err(TieringError::Fenced { by_epoch, .. }) => {
            fencing::on_fenced(host, partition, by_epoch).await;
            Outcome::DONE
        }
        Err(error) => Outcome::failed(&error, !error.is_retriable()),
    };
    (outcome, bytes)
}

/// An idle partition gets no turn if other work has opened its chain. Its table may still have to move or expire.
fn find_disabled_table(partition: &Arc<Partition>) {
    if let Some(remote) = partition.chain().get()
        && remote.table().exists()
        && let Some(led) = LedPartition::of(partition).filter(|led| !led.has_table())
    {
        update_table(partition, &remote, led.epoch());
    }
}

fn update_table(partition: &Arc<Partition>, remote: &RemotePartition, epoch: LeaderEpoch) {
    let has_files = remote.table().exists()
        && matches!(remote.table().state(), Ok(Some(state)) if state.has_files());
    partition.with_progress(epoch, |progress| progress.has_table_files = has_files);
    if LedPartition::of(partition).is_some_and(|partition| partition.has_table()) {
        partition.ask_for(Kind::Table);
    }
}

/// Returns `true` if `error` can mean that another broker has learned of the topic's deletion or of a
/// leader change before this one.
fn may_be_outdated(error: &TieringError) -> bool {
    error.is_gone() || matches!(error, TieringError::NotTheTieredLog { .. })
}
