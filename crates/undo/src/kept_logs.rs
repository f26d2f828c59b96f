//! Removes the kept logs of deleted topics once they are not needed, or a disk has no room for them.

use std::sync::Arc;
use std::time::Duration;

use strandline_hosting::Host;
use strandline_hosting::kept_logs::{Disposition, release};
use strandline_log::KeptLog;
use strandline_metadata::Image;

const INTERVAL: Duration = Duration::from_secs(1);
/// A disk above its watermark gives the cuts this many intervals.
const SHORT_CHECKS: u32 = 30;

/// Removes the logs whose undo window has ended, and those for which a disk has no room.
pub(super) async fn run(host: &Host) {
    let mut short_checks = 0;
    loop {
        if host.replicas.tails.is_empty() {
            short_checks = 0;
            host.replicas.tails.added.notified().await;
        }
        host.clock.sleep(INTERVAL).await;
        let dirs = Arc::clone(&host.log_dirs);
        let percent = host.config.get().strandline.disk_watermark_percent;
        let short = move || {
            Vec::from_iter(
                dirs.online()
                    .filter(|dir| dir.is_full() || dir.bytes_above(percent) > 0)
                    .cloned(),
            )
        };
        let mut short = host.io.run(short).await.unwrap_or_default();
        short_checks = if short.is_empty() {
            0
        } else {
            short_checks + 1
        };
        short.retain(|dir| short_checks > SHORT_CHECKS || short_checks > 5 && dir.is_full());
        let image = host.controller.image();
        release(host, |log| match disposition(&image, log) {
            Disposition::Wait if short.iter().any(|dir| dir.has_kept(log)) => {
                tracing::warn!(topic_id = %log.topic_id, partition = log.index, "the disk is full: deleting the log of a deleted topic before a cut has its last records");
                Disposition::Delete
            }
            Disposition::SetAside => {
                tracing::warn!(topic_id = %log.topic_id, partition = log.index, "the topic has returned without the last records of its earlier log: that log is set aside");
                Disposition::SetAside
            }
            disposition => disposition,
        })
        .await;
    }
}

fn disposition(image: &Image, log: &KeptLog) -> Disposition {
    let id = log.topic_id;
    let rewind_history = image.rewind_history();
    if image.topics().by_id(id).is_none() {
        return match image.undo().topic(id) {
            Some(kept) if !kept.window.is_purging => Disposition::Wait,
            _ => Disposition::Delete,
        };
    }
    let first_epoch = rewind_history
        .restored(id)
        .and_then(|restored| restored.leader_epochs.get(usize::try_from(log.index).ok()?));
    let rewind = rewind_history
        .last_rewind(id, log.index)
        .filter(|rewind| Some(&rewind.leader_epoch) >= first_epoch);
    match rewind.and_then(|rewind| rewind.report.as_ref()) {
        // The metadata is from before the deletion.
        _ if first_epoch.is_none() => Disposition::SetAside,
        Some(report) if report.is_whole && report.known_end >= log.end => Disposition::Delete,
        Some(_) => Disposition::SetAside,
        None => Disposition::Wait,
    }
}
