//! Finds the log directories whose disks are full or hang. Only the probes touch a disk.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use strandline_log::{DiskWatch, LogDir};

use crate::health::hysteresis::Hysteresis;
use crate::host::Host;
use crate::partition::health_state::DirVerdict;

/// Producers wait for this check after a disk has filled. It shares its wake-ups with the quorum's checks.
const CLUSTER_INTERVAL: Duration = Duration::from_millis(250);
/// A standalone broker only logs its faults.
const STANDALONE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps the verdict of each directory current. Runs until cancelled.
pub(super) async fn watch(host: &Host) {
    let interval = match host.config.get().is_in_cluster() {
        true => CLUSTER_INTERVAL,
        false => STANDALONE_INTERVAL,
    };
    let dirs = host.log_dirs.all();
    let verdict = &host.replicas.broker_context().health.verdict;
    let mut hysteresis_by_fault = vec![[Hysteresis::default(); 2]; dirs.len()];
    loop {
        let began = host.clock.instant();
        host.clock.tick(interval).await;
        // A longer sleep means that the whole process was paused.
        let elapsed_ms = host.clock.since(began).min(2 * interval).as_millis() as i64;
        let timeout_ms = host.config.get().strandline.disk_timeout_ms;
        let now_ms = host.clock.monotonic_ms();
        let found = dirs
            .iter()
            .zip(&mut hysteresis_by_fault)
            .map(|(dir, [full, hanging])| {
                let is_overdue = DiskWatch::of(dir).count(elapsed_ms) >= timeout_ms;
                // The replicas of a failed directory are reported as lost.
                let is_online = !dir.is_offline();
                DirVerdict {
                    path: dir.path().to_owned(),
                    is_full: full.observe(is_online && dir.is_full(), now_ms),
                    is_hanging: hanging.observe(is_online && is_overdue, now_ms),
                }
            });
        let found: Vec<_> = found.collect();
        if verdict.borrow().dirs != found {
            log_hangs(&verdict.borrow().dirs, &found, timeout_ms);
            verdict.send_modify(|verdict| verdict.dirs = found);
            let is_hanging = verdict.borrow().is_disk_hanging();
            host.controller.is_disk_hanging.send_replace(is_hanging);
        }
    }
}

/// A directory logs by itself when its disk fills.
fn log_hangs(before: &[DirVerdict], now: &[DirVerdict], timeout_ms: i64) {
    for (before, now) in before.iter().zip(now) {
        let dir = now.path.display();
        match (before.is_hanging, now.is_hanging) {
            (false, true) => tracing::error!(
                %dir, timeout_ms,
                "the disk hangs: an operation has exceeded strandline.disk.timeout.ms, and this directory's partitions cannot be written; check the disk"
            ),
            (true, false) => tracing::info!(%dir, "the disk responds again"),
            _ => {}
        }
    }
}

/// Probes each directory, with at most one probe in progress. Runs until cancelled.
pub(super) async fn probe(host: &Host) {
    let probe = async |dir: &Arc<LogDir>| {
        loop {
            host.clock.tick(PROBE_INTERVAL).await;
            let dir = Arc::clone(dir);
            // An error means that the broker is stopping.
            let _ = host.io.run(move || DiskWatch::of(&dir).probe()).await;
        }
    };
    join_all(host.log_dirs.all().iter().map(probe)).await;
    std::future::pending().await
}

/// Returns `true` if a directory still has a fault, and is not merely waiting for its release.
pub(super) fn has_fault_now(host: &Host) -> bool {
    let mut online = host.log_dirs.online();
    online.any(|dir| dir.is_full() || is_slow(host, dir))
}

/// Returns `true` if the disk may soon count as hanging.
fn is_slow(host: &Host, dir: &LogDir) -> bool {
    DiskWatch::of(dir).count(0) >= host.config.get().strandline.disk_timeout_ms / 4
}

/// Returns `true` if a directory has no fault, and no sign of one.
pub(super) async fn can_write(host: &Host) -> bool {
    let verdicts = host
        .replicas
        .broker_context()
        .health
        .verdict
        .borrow()
        .dirs
        .clone();
    let dirs = host.log_dirs.all().iter().zip(verdicts);
    let good =
        dirs.filter(|(dir, verdict)| !verdict.is_bad() && !dir.is_offline() && !is_slow(host, dir));
    let checks = good.map(|(dir, _)| {
        let dir = Arc::clone(dir);
        host.io.run(move || dir.poll_disk_full())
    });
    let checks: FuturesUnordered<_> = checks.collect();
    checks
        .any(|is_full| async move { is_full == Ok(false) })
        .await
}
