//! Starts the work of the undo window.

use strandline_env::Shutdown;
use strandline_hosting::{Host, work};
use strandline_metadata::Metadata;

use crate::hiding::Hiding;
use crate::{empty_holds, kept_logs, purging};

/// Does nothing without a cold tier.
pub fn start(host: &Host, metadata: &Metadata, shutdown: &Shutdown) {
    let Some(tier) = host.replicas.tier().cloned() else {
        return;
    };
    work::schedule(host, Hiding::new(host, metadata), shutdown);
    let tasks = &host.tasks;
    let host = host.clone();
    let metadata = metadata.clone();
    tasks.spawn_until("end undo windows", shutdown, async move {
        tokio::join!(
            empty_holds::run(&host, &metadata, &tier),
            kept_logs::run(&host),
            purging::end_windows(&host, &metadata, &tier),
            purging::delete_records(&host, &metadata, &tier),
        )
    });
}
