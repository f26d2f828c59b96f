//! Removes the logs that the in-sync replicas keep of a deleted topic, until a cut has their last records.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_log::KeptLog;

use crate::disks::tails::dir_of;
use crate::host::Host;

/// What happens to a kept log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disposition {
    /// It stays.
    Wait,
    /// It is deleted.
    Delete,
    /// It stays until an operator removes it.
    SetAside,
}

/// Removes the kept logs that `disposition` chooses.
pub async fn release(host: &Host, disposition: impl Fn(&KeptLog) -> Disposition) {
    let tails = &host.replicas.tails;
    let chosen = tails.all().into_iter().map(|log| (disposition(&log), log));
    let chosen: Vec<_> = chosen
        .filter(|entry| entry.0 != Disposition::Wait)
        .collect();
    if chosen.is_empty() {
        return;
    }
    let _unused = tails.in_use.lock().await;
    for (disposition, log) in chosen.into_iter().filter(|entry| tails.remove(&entry.1)) {
        let dirs = Arc::clone(&host.log_dirs);
        let is_unique = disposition == Disposition::SetAside;
        let remove =
            move || dir_of(&dirs, &log).map_or(Ok(()), |dir| dir.release_kept(&log, is_unique));
        if let Ok(Err(error)) = host.io.run(remove).await {
            tracing::warn!(%error, "cannot remove the log of a deleted topic: the next start tries again");
        }
        if is_unique {
            let isr = &host.replicas.broker_context().isr;
            isr.has_new_strays.store(true, Ordering::Relaxed);
        }
    }
}
