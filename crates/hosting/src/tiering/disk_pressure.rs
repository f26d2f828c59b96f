//! Keeps the disks below their watermark while the store works. Rules: S-40.
//!
//! `crates/partition/src/tiering/disk.rs` decides. This loop rolls logs, demands their uploads and
//! throttles producers. It waits for no deletion and no other broker, so its limits stay current.

mod disks;
pub(crate) mod leaders;

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_partition::tiering::disk::LogSpace;
use tokio::sync::Notify;

use crate::host::Host;
use crate::partition::produce_throttle::Source;
use crate::peers::Question;
use crate::tier_state::demand;
use crate::tiering::disk_pressure::disks::{MeasuredDisk, MeasuredLog};
use crate::tiering::disk_pressure::leaders::{Blocked, Leaders, Requests};

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval for a disk that can fill quickly.
const SHORT_INTERVAL: Duration = Duration::from_millis(100);
/// Lengthens that interval, so that many logs do not cost much CPU.
const INTERVAL_PER_LOG: Duration = Duration::from_micros(50);
/// While the disks do not change, a check only renews the limits.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);
const MIN_CUT_INTERVAL: Duration = Duration::from_secs(2);

/// What the deletions and refusals at the watermark need to know.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Notified while a disk needs the space of tiered copies or deleted files.
    pub(super) needs_space: Notify,
    /// The log directories for which throttling is still enough.
    pub(super) within_budget: Mutex<Vec<PathBuf>>,
}

/// The result of one check of all disks.
#[derive(Debug, Default)]
struct Round {
    usage: Vec<Option<(u64, u64)>>,
    requests: Requests,
    within_budget: Vec<PathBuf>,
    is_pressed: bool,
    is_backlogged: bool,
    needs_space: bool,
    can_fill_quickly: bool,
    logs: u32,
}

/// Runs until cancelled.
pub(super) async fn watch(host: &Host, findings: &Findings) {
    let mut leaders = Leaders::new(host);
    loop {
        let of = host.clone();
        let blocked = leaders.blocked();
        // The pool logs a panic.
        let round = host
            .io
            .run(move || check(&of, &blocked))
            .await
            .unwrap_or_default();
        {
            let mut pressures = host.replicas.broker_context().pressures.lock();
            pressures.is_near_watermark = round.is_pressed;
            pressures.is_backlogged = round.is_backlogged;
        }
        *findings.within_budget.lock() = round.within_budget;
        if round.needs_space || round.is_pressed {
            findings.needs_space.notify_one();
        }
        let interval = match round.can_fill_quickly {
            true => (INTERVAL_PER_LOG * round.logs).clamp(SHORT_INTERVAL, INTERVAL),
            false => INTERVAL,
        };
        leaders.send(round.requests);
        // The ticks can come slightly less than their interval after this point.
        let renew_at = host.clock.after(IDLE_INTERVAL - SHORT_INTERVAL);
        loop {
            leaders.take_answers(interval).await;
            let of = host.clone();
            // Without logs to measure, a check costs no more than a look at the usage.
            let is_cheap = round.logs == 0 && !round.can_fill_quickly;
            let is_due = is_cheap || round.is_pressed || host.clock.instant() >= renew_at;
            if is_due
                || !host
                    .io
                    .run(move || usage(&of))
                    .await
                    .is_ok_and(|usage| usage == round.usage)
            {
                break;
            }
        }
    }
}

/// Asks the cut coordinator for the cuts that demanded uploads wait for. Runs until cancelled.
pub(super) async fn ask_for_cuts(host: &Host) {
    let broker_context = host.replicas.broker_context();
    loop {
        broker_context.urgent_work.needs_cut.notified().await;
        if !broker_context
            .pressures()
            .expects_cut(host.clock.monotonic_ms())
        {
            // No upload waits for cuts that are late or disabled.
            continue;
        }
        match (
            broker_context.cut_coordinator(),
            broker_context.health.peer_brokers.get(),
        ) {
            (Some(id), Some(peer_brokers)) if id != broker_context.node_id => {
                // The next check repeats the demand.
                let _ = peer_brokers.ask(id, Question::TakeCut).await;
            }
            _ => broker_context.urgent_work.take_cut.notify_one(),
        }
        host.clock.sleep(MIN_CUT_INTERVAL).await;
    }
}

fn usage(host: &Host) -> Vec<Option<(u64, u64)>> {
    host.log_dirs.all().iter().map(|dir| dir.usage()).collect()
}

fn check(host: &Host, blocked: &Blocked) -> Round {
    let mut round = Round {
        usage: usage(host),
        ..Round::default()
    };
    for measured in disks::measure(host, blocked) {
        round.needs_space |= measured.disk.surplus() > 0;
        round.can_fill_quickly |= measured.disk.can_fill_quickly() && measured.is_watched;
        round.logs += measured.logs.len() as u32;
        round.demand_uploads(&measured);
        round.hold_back(&measured);
        round.throttle(host, measured);
    }
    round
}

impl Round {
    fn demand_uploads(&mut self, MeasuredDisk { disk, logs, .. }: &MeasuredDisk) {
        let spaces: Vec<_> = logs.iter().map(|log| log.space).collect();
        let rolls: Option<HashSet<_>> = disk.rolls(&spaces).map(HashSet::from_iter);
        self.is_pressed |= rolls.is_some();
        for (at, measured) in logs.iter().enumerate() {
            let partition = &measured.partition;
            let log = &measured.partition.log;
            let must_roll = rolls.as_ref().is_some_and(|rolls| rolls.contains(&at));
            if must_roll {
                // This fails only if the log is closed.
                let _ = log
                    .appender()
                    .roll_below(measured.active_base + 1, partition.clock.now_ms());
            }
            // Only another request shows that a leader can upload again.
            if !(must_roll || rolls.is_some() && measured.space.sealed > 0 || measured.is_blocked) {
                continue;
            }
            let end = log.segments().active_base_offset();
            match measured.leader {
                // A full follower can give up its whole log once the bucket has passed it.
                Some(id) => self.requests.upload(
                    id,
                    partition.identity(),
                    end + i64::from(log.disk().is_full()),
                ),
                None => drop(demand::free_below(partition, end)),
            }
        }
    }

    /// Makes the producers of the logs wait that uploads cannot free, so that all others continue.
    fn hold_back(&mut self, MeasuredDisk { disk, logs, .. }: &MeasuredDisk) {
        let spaces: Vec<_> = logs.iter().map(|log| log.space).collect();
        for log in disk
            .holds(&spaces)
            .into_iter()
            .filter_map(|at| logs.get(at))
        {
            match log.leader {
                Some(id) => self
                    .requests
                    .hold(id, log.partition.identity(), disk.must_stop()),
                None => demand::hold_back(&log.partition),
            }
        }
    }

    /// Each broker that leads some of the disk's logs gets an equal share of the rate.
    fn throttle(&mut self, host: &Host, measured: MeasuredDisk) {
        let MeasuredDisk {
            disk,
            logs,
            dirs,
            is_watched,
        } = measured;
        let space = |log: &MeasuredLog| match log.may_drop {
            true => LogSpace {
                copies: log.space.copies,
                ..LogSpace::default()
            },
            false => log.space,
        };
        let throttle = disk.throttle(&logs.iter().map(space).collect::<Vec<_>>());
        let throttle = throttle.filter(|_| is_watched);
        self.is_backlogged |= throttle.is_some_and(|throttle| throttle.is_backlogged);
        let leaders: HashSet<_> = logs.iter().map(|log| log.leader).collect();
        let share =
            throttle.and_then(|throttle| Some(throttle.bytes_per_s? / leaders.len().max(1) as u64));
        if let Some(share) =
            share.filter(|_| throttle.is_some_and(|throttle| throttle.binds_leaders))
        {
            leaders
                .into_iter()
                .flatten()
                .for_each(|id| self.requests.limit(id, share));
        }
        if throttle.is_some_and(|throttle| !throttle.is_exhausted) {
            self.within_budget.extend(dirs.iter().cloned());
        }
        let produce_throttle = &host.replicas.broker_context().produce_throttle;
        produce_throttle.set(Source::Disk(dirs), share, host.clock.monotonic());
    }
}
