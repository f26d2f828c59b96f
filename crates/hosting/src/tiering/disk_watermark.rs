//! Keeps tiered partitions from filling the disks while the object store is down.
//!
//! Above the watermark, the broker takes these steps until one of them is enough:
//!
//! 1. It deletes local copies of tiered segments.
//! 2. If the store is down, it deletes un-tiered segments of topics with the policy `drop`.
//! 3. If the store is down, the other tiered partitions refuse new records. If it is up, only
//!    those refuse whose uploads fail with a permanent error, or do not keep up.
//!
//! The store is down if two test writes fail. Followers upload nothing, so they cannot find out in
//! another way. `docs/formats/bucket-protocol.md` describes the crash safety of step 2.

mod backlogs;
mod plan;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::Shutdown;
use strandline_log::LogDir;
use strandline_tiering::RemoteTier;
use strandline_types::TopicId;

use crate::host::Host;
use crate::partition::Partition;
use crate::tiering::disk_watermark::backlogs::Backlogs;
use crate::tiering::{local_retention, outage, snapshot};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A test write fails if it takes longer.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a successful test write.
const TEST_INTERVAL: Duration = Duration::from_secs(4);

struct Watermark {
    host: Host,
    tier: Arc<RemoteTier>,
    store: Mutex<Store>,
    backlogs: Mutex<Backlogs<(TopicId, i32)>>,
}

/// The result of the last test of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Store {
    Untested,
    Up,
    Down,
}

/// Starts watching the disks if the cold tier is enabled.
pub fn start(host: &Host, shutdown: &Shutdown) {
    let Some(tier) = host.replicas.tier().cloned() else {
        return;
    };
    let watermark = Arc::new(Watermark {
        host: host.clone(),
        tier,
        store: Mutex::new(Store::Untested),
        backlogs: Mutex::default(),
    });
    let shutdown = shutdown.clone();
    host.tasks.spawn("watch the disk watermark", async move {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = watermark.watch_disks() => {}
            () = watermark.watch_store() => {}
        }
    });
}

impl Watermark {
    /// Returns the flag that says whether step 1 was not enough at the last check.
    fn is_exceeded(&self) -> &AtomicBool {
        &self.host.replicas.neighbours().is_above_watermark
    }

    async fn watch_disks(self: &Arc<Self>) {
        loop {
            self.host.clock.sleep(CHECK_INTERVAL).await;
            let this = Arc::clone(self);
            // The pool logs a panic.
            let _ = self.host.io.run(move || this.check()).await;
        }
    }

    async fn watch_store(&self) {
        let (clock, mut is_down) = (&self.host.clock, false);
        loop {
            clock.sleep(CHECK_INTERVAL).await;
            if is_down || self.is_exceeded().load(Ordering::Relaxed) {
                // One failure may only mean that this process was stalled.
                let test = || self.tier.accepts_uploads(TEST_TIMEOUT);
                let was_down = is_down;
                is_down = !test().await && (was_down || !test().await);
                if was_down && !is_down {
                    // Their next attempt shows whether the outage was the only cause.
                    for p in self.host.replicas.led() {
                        p.with_progress(p.leader_epoch(), |it| it.has_failed_for_good = false);
                    }
                }
                *self.store.lock() = if is_down { Store::Down } else { Store::Up };
                if !is_down {
                    clock.sleep(TEST_INTERVAL).await;
                }
            } else {
                *self.store.lock() = Store::Untested;
            }
        }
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
        let mut above: Vec<_> = dirs
            .filter(|dir| dir.bytes_above(percent) > 0)
            .map(|dir| (dir, self.tiered_partitions(dir)))
            .collect();
        for (dir, partitions) in &above {
            self.delete_copies(partitions, dir.bytes_above(percent));
        }
        above.retain(|(dir, partitions)| {
            let is_separate = partitions
                .first()
                .is_some_and(|p| !snapshot::is_store_on_log_disk(p));
            is_separate && dir.bytes_above(percent) > 0
        });
        self.is_exceeded()
            .store(!above.is_empty(), Ordering::Relaxed);
        let store = *self.store.lock();
        above.retain(|(dir, partitions)| match store {
            Store::Untested => false,
            Store::Up => true,
            Store::Down => !self.drop_untiered(partitions, dir.bytes_above(percent)),
        });
        let exceeded: Vec<_> = above.iter().map(|(dir, _)| dir.path()).collect();
        self.refuse_in(&exceeded, store);
    }

    fn tiered_partitions(&self, dir: &LogDir) -> Vec<Arc<Partition>> {
        let mut partitions = self.host.replicas.led_and_followed();
        partitions.retain(|p| p.log.log_dir() == dir.path() && snapshot::is_uploading(p));
        partitions
    }

    fn delete_copies(&self, partitions: &[Arc<Partition>], bytes: u64) {
        let copies: Vec<_> = partitions
            .iter()
            .map(|p| outage::tiered_copies(p))
            .collect();
        for (at, end) in plan::oldest_first(&copies, bytes) {
            local_retention::delete_below(&partitions[at], end);
        }
    }

    /// Returns `true` if it dropped at least `bytes`.
    fn drop_untiered(&self, partitions: &[Arc<Partition>], bytes: u64) -> bool {
        let droppable: Vec<_> = partitions
            .iter()
            .map(|p| outage::droppable_segments(p))
            .collect();
        let plan = plan::oldest_first(&droppable, bytes).into_iter();
        let dropped: u64 = plan
            .map(|(at, end)| outage::drop_below(&partitions[at], end))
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
        for p in self.host.replicas.led_and_followed() {
            let mut only_grows = || match store {
                Store::Down => !outage::can_drop_enough(&p),
                Store::Untested | Store::Up => {
                    outage::is_stuck(&p)
                        || backlogs.is_lasting(
                            &earlier,
                            p.identity(),
                            outage::backlog_bytes(&p),
                            now_ms,
                        )
                }
            };
            let refuses =
                dirs.contains(&p.log.log_dir()) && snapshot::is_uploading(&p) && only_grows();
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
