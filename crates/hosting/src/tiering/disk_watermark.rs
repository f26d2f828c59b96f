//! Keeps tiered partitions from filling the disks while the object store is down or too slow.
//!
//! `disk_pressure.rs` normally keeps the disks below the watermark. The broker takes these steps until one of
//! them is enough:
//!
//! 1. It deletes local copies of tiered segments. This starts a little below the watermark.
//! 2. It deletes un-tiered segments of topics with the policy `drop`, if the store is down or their
//!    uploads do not keep up. It keeps those that another in-sync replica can upload.
//! 3. If the store is down, the other tiered partitions refuse new records. If it is up, only
//!    those refuse whose uploads fail with a permanent error, wait for a transaction, or do not keep up despite throttling.
//!
//! `health/store.rs` tests the store. `docs/formats/bucket-protocol.md` describes the crash safety of
//! step 2.

mod backlogs;
mod plan;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::Shutdown;
use strandline_log::LogDir;
use strandline_partition::tiering::disk::Disk;
use strandline_partition::work::Store;
use strandline_tiering::RemoteTier;
use strandline_types::TopicId;

use crate::host::Host;
use crate::partition::Partition;
use crate::tier_state::{demand, gaps, local_retention, snapshot};
use crate::tiering::disk_watermark::backlogs::Backlogs;
use crate::tiering::{disk_pressure, outage};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The interval while the disks have space. `disk_pressure.rs` measures them, and ends this wait.
const CALM_INTERVAL: Duration = Duration::from_secs(30);
/// A backlog may last this long before it counts, in ms.
const GRACE_MS: i64 = 30_000;
/// The same for dropping, once the disk is halfway from its watermark to full.
const URGENT_GRACE_MS: i64 = 5_000;

struct Watermark {
    host: Host,
    tier: Arc<RemoteTier>,
    disk_pressure: disk_pressure::Findings,
    backlogs: Mutex<Backlogs<(TopicId, i32)>>,
    /// The same for the partitions with the policy `drop`.
    droppable: Mutex<Backlogs<(TopicId, i32)>>,
}

/// Starts watching the disks if the cold tier is enabled.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let Some(tier) = host.replicas.tier().cloned() else {
        return;
    };
    let watermark = Arc::new(Watermark {
        host: host.clone(),
        tier,
        disk_pressure: disk_pressure::Findings::default(),
        backlogs: Mutex::default(),
        droppable: Mutex::default(),
    });
    let shutdown = shutdown.clone();
    host.tasks.spawn("watch the disk watermark", async move {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = watermark.watch_disks() => {}
            () = disk_pressure::watch(&watermark.host, &watermark.disk_pressure) => {}
            () = disk_pressure::ask_for_cuts(&watermark.host) => {}
        }
    });
}

impl Watermark {
    async fn watch_disks(self: &Arc<Self>) {
        let clock = &self.host.clock;
        let mut interval = CHECK_INTERVAL;
        loop {
            let woken = self.disk_pressure.needs_space.notified();
            let is_woken = clock
                .timeout_at(clock.next_tick(interval), woken)
                .await
                .is_ok();
            let this = Arc::clone(self);
            // The pool logs a panic.
            let _ = self.host.io.run(move || this.check()).await;
            interval = match is_woken || self.is_acting() {
                true => CHECK_INTERVAL,
                false => CALM_INTERVAL,
            };
        }
    }

    /// Returns `true` if the last check has left a state that a later one must end.
    fn is_acting(&self) -> bool {
        let pressures = self.host.replicas.broker_context().pressures();
        pressures.is_above_watermark
            || self.tier.metrics().refusing_partitions.get() > 0
            || !self.droppable.lock().is_empty()
    }

    fn check(&self) {
        let percent = self.host.config.get().strandline.disk_watermark_percent;
        let dirs = self
            .host
            .log_dirs
            .all()
            .iter()
            .filter(|dir| !dir.is_offline());
        // Finish each step in all directories first, because they may share a disk.
        dirs.clone()
            .for_each(|dir| self.delete_copies(dir, percent));
        let mut above: Vec<_> = dirs
            .filter(|dir| dir.bytes_above(percent) > 0)
            .map(|dir| (dir, self.tiered_partitions(dir)))
            .collect();
        above.retain(|(dir, partitions)| {
            let is_separate = partitions
                .first()
                .is_some_and(|p| !snapshot::is_store_on_log_disk(p));
            is_separate && dir.bytes_above(percent) > 0
        });
        let broker_context = self.host.replicas.broker_context();
        broker_context.pressures.lock().is_above_watermark = !above.is_empty();
        let store = broker_context.pressures().store;
        let earlier = std::mem::take(&mut *self.droppable.lock());
        if !earlier.is_empty() {
            // A backlog keeps its age below the watermark, or each drop would start a new grace period.
            let is_below =
                |dir: &&Arc<LogDir>| above.iter().all(|other| other.0.path() != dir.path());
            for dir in self.host.log_dirs.all().iter().filter(is_below) {
                self.too_slow(&self.tiered_partitions(dir), &earlier, dir, percent);
            }
        }
        above.retain(|(dir, partitions)| match store {
            Store::Untested => false,
            Store::Up => {
                let slow = self.too_slow(partitions, &earlier, dir, percent);
                self.drop_untiered(&slow, dir.bytes_above(percent));
                true
            }
            Store::Down => !self.drop_untiered(partitions, dir.bytes_above(percent)),
        });
        let exceeded: Vec<_> = above.iter().map(|(dir, _)| dir.path()).collect();
        self.refuse_in(&exceeded, store);
    }

    fn tiered_partitions(&self, dir: &LogDir) -> Vec<Arc<Partition>> {
        let mut partitions = self.host.replicas.led_and_followed();
        partitions.retain(|p| p.log.is_in(dir.path()) && snapshot::is_uploading(p));
        partitions
    }

    fn delete_copies(&self, dir: &LogDir, percent: u64) {
        let surplus = || {
            let usage = dir.usage().filter(|_| percent < 100);
            usage.map_or(0, |(used, free)| Disk::new(used, free, percent).surplus())
        };
        if surplus() == 0
            && !self
                .host
                .replicas
                .broker_context()
                .pressures()
                .is_near_watermark
        {
            return;
        }
        dir.remove_deleted_files();
        let bytes @ 1.. = surplus() else { return };
        let mut partitions = self.host.replicas.led_and_followed();
        partitions.retain(|p| p.log.is_in(dir.path()) && snapshot::may_free_copies(p));
        let copies: Vec<_> = partitions
            .iter()
            .map(|p| outage::tiered_copies(p))
            .collect();
        for (at, end) in plan::oldest_first(&copies, bytes) {
            local_retention::delete_below(&partitions[at], end);
            dir.remove_deleted_files();
        }
    }

    /// Returns the partitions with the policy `drop` whose uploads do not keep up.
    fn too_slow(
        &self,
        partitions: &[Arc<Partition>],
        earlier: &Backlogs<(TopicId, i32)>,
        dir: &LogDir,
        percent: u64,
    ) -> Vec<Arc<Partition>> {
        let is_urgent = dir.is_full() || !dir.has_room_for(0, percent.midpoint(100));
        let grace_ms = if is_urgent { URGENT_GRACE_MS } else { GRACE_MS };
        let mut backlogs = self.droppable.lock();
        let now_ms = self.host.clock.monotonic_ms();
        let slow = partitions.iter().filter(|p| {
            let bytes = outage::backlog_bytes(p);
            gaps::has_drop_policy(p)
                && backlogs.is_lasting(earlier, p.identity(), bytes, now_ms, grace_ms)
        });
        slow.cloned().collect()
    }

    /// Returns `true` if it dropped at least `bytes`.
    fn drop_untiered(&self, partitions: &[Arc<Partition>], bytes: u64) -> bool {
        let partitions = partitions.iter().filter(|p| !outage::has_other_uploader(p));
        let partitions: Vec<_> = partitions.collect();
        let droppable: Vec<_> = partitions
            .iter()
            .map(|p| outage::droppable_segments(p))
            .collect();
        let plan = plan::oldest_first(&droppable, bytes).into_iter();
        let dropped: u64 = plan
            .map(|(at, end)| outage::drop_below(partitions[at], end))
            .sum();
        self.tier.metrics().dropped_bytes.inc_by(dropped);
        if dropped < bytes {
            partitions.iter().for_each(|p| outage::roll_for_dropping(p));
        }
        dropped >= bytes
    }

    /// Makes the partitions in `dirs` that cannot free space refuse records. All others accept them.
    fn refuse_in(&self, dirs: &[&std::path::Path], store: Store) {
        let gauge = &self.tier.metrics().refusing_partitions;
        let mut backlogs = self.backlogs.lock();
        let earlier = std::mem::take(&mut *backlogs);
        let now_ms = self.host.clock.monotonic_ms();
        if dirs.is_empty() && gauge.get() == 0 {
            return;
        }
        let mut partitions = 0;
        let within_budget = self.disk_pressure.within_budget.lock().clone();
        for p in self.host.replicas.led_and_followed() {
            let mut only_grows = || match store {
                Store::Down => !outage::can_drop_enough(&p),
                Store::Untested | Store::Up => {
                    let is_throttled = within_budget.iter().any(|directory| p.log.is_in(directory))
                        && !demand::is_blocked(&p);
                    // The policy `drop` promises that producers continue.
                    let counts =
                        p.term_epoch().is_some() && !gaps::has_drop_policy(&p) && !is_throttled;
                    let bytes = outage::backlog_bytes(&p);
                    demand::is_stuck(&p)
                        || outage::is_held(&p)
                        || counts
                            && backlogs.is_lasting(&earlier, p.identity(), bytes, now_ms, GRACE_MS)
                }
            };
            let refuses = dirs.iter().any(|directory| p.log.is_in(directory))
                && snapshot::is_uploading(&p)
                && only_grows();
            p.replica().is_refusing = refuses;
            partitions += i64::from(refuses);
        }
        match (gauge.get(), partitions) {
            (0, 1..) => tracing::error!(
                ?dirs,
                partitions,
                "refusing records, because uploads fail or are too slow, and the disk is above its watermark: repair the object store or enlarge the disk"
            ),
            (1.., 0) => tracing::info!("tiered partitions accept records again"),
            _ => {}
        }
        gauge.set(partitions);
    }
}
