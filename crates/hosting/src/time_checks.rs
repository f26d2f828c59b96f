//! Reads the second clock: the store's, or for a directory the voters' median. Rules: H-2.

use std::sync::Arc;
use std::time::Duration;

use strandline_cut::CutStore;
use strandline_env::{Backoff, BackoffOptions, Shutdown};
use strandline_metadata::Metadata;
use strandline_tiering::RemoteTier;

use crate::host::Host;
use crate::tier_state::snapshot;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const BACKOFF: BackoffOptions =
    BackoffOptions::doubling(Duration::from_millis(500), CHECK_INTERVAL);

/// Starts the checks if the cold tier is enabled. Call this before tiering starts.
pub fn start(host: &Host, metadata: &Metadata, shutdown: &Shutdown) {
    let tier = host.replicas.tier();
    if let Some(source) = tier.and_then(|tier| Source::of(host, metadata, tier)) {
        let checks = run(host.clone(), source);
        host.tasks
            .spawn_until("read the second clock", shutdown, checks);
    }
}

/// Where the time comes from.
#[derive(Debug)]
enum Source {
    Store(Arc<RemoteTier>),
    Voters(Metadata),
}

impl Source {
    /// Returns `None` for a single node with a directory, which has only one clock.
    fn of(host: &Host, metadata: &Metadata, tier: &Arc<RemoteTier>) -> Option<Self> {
        let broker_context = host.replicas.broker_context();
        let source = match broker_context.store_folder {
            None => Self::Store(Arc::clone(tier)),
            Some(_) if host.config.get().is_in_cluster() => Self::Voters(metadata.clone()),
            Some(_) => return None,
        };
        broker_context.second_clock.expect();
        Some(source)
    }

    async fn read(&self, host: &Host) -> Option<i64> {
        match self {
            Self::Store(tier) if tier.is_locked() => None,
            Self::Store(tier) => {
                let cut_store = CutStore::new(Arc::clone(tier.bucket()), tier.cluster_id());
                let read = cut_store.store_time_ms().await;
                read.inspect_err(|error| tracing::debug!(%error, "cannot read the store's time"))
                    .ok()
            }
            Self::Voters(metadata) => metadata.voters_time_ms(&host.config.get().voters).await,
        }
    }
}

async fn run(host: Host, source: Source) {
    let second = &host.replicas.broker_context().second_clock;
    let mut backoff = Backoff::new(BACKOFF);
    loop {
        let mut pause = CHECK_INTERVAL;
        if second.is_due(snapshot::now(&host.clock)) {
            match source.read(&host).await {
                Some(time_ms) => {
                    if let Some(ahead_ms) = second.set(time_ms, snapshot::now(&host.clock)) {
                        tracing::warn!(
                            ahead_ms,
                            "this broker's clock is ahead of the store's or the voters': records expire by the earlier time"
                        );
                    }
                }
                None => pause = backoff.next_delay(),
            }
        }
        host.clock.tick(pause).await;
    }
}
