//! The background work that protects history: the second clock, and the undo window.

mod empty_holds;
pub(crate) mod hiding;
mod late_topics;
mod purging;
pub mod tails;
mod time_checks;
mod undeleted;

use strandline_env::Shutdown;
use strandline_metadata::Metadata;

use crate::host::Host;

pub use late_topics::late_topics;
pub use purging::follow_purged_copies;

/// Starts that work if the cold tier is enabled. Call this before tiering starts.
pub fn start(host: &Host, metadata: &Metadata, shutdown: &Shutdown) {
    let Some(tier) = host.replicas.tier().cloned() else {
        return;
    };
    let source = time_checks::Source::of(host, metadata, &tier);
    let tasks = &host.tasks;
    let host = host.clone();
    let metadata = metadata.clone();
    tasks.spawn_until("protect history", shutdown, async move {
        tokio::join!(
            empty_holds::run(&host, &metadata, &tier),
            tails::run(&host),
            time_checks::run(&host, source),
            purging::end_windows(&host, &metadata, &tier),
            purging::delete_records(&host, &metadata, &tier),
        )
    });
}
