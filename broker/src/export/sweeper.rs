//! Sweeps the recovery catalogue beside the cuts, one sweep at a time.
//!
//! **Consistency**: a sweep works from a copy of a committed cut, and deletes nothing that this or a
//! later cut names. It may therefore take any time. **Cancellation**: a sweep stops with its
//! [`Sweeper`], or when another broker becomes the exporter. The next sweep deletes the rest.

use std::collections::HashSet;

use strandline_env::Task;
use strandline_hosting::Host;
use strandline_recovery::{Catalogue, ObjectId, RecoveryError};
use tokio::sync::oneshot::{self, error::TryRecvError};

use crate::export::capture::Brokers;
use crate::export::exporter::{Newest, Sweep};

/// Owns the sweep in progress.
#[derive(Debug, Default)]
pub(super) struct Sweeper(Option<Running>);

#[derive(Debug)]
struct Running {
    task: Task<()>,
    /// The time of the cut that the sweep works from.
    taken_ms: i64,
    /// The missing objects of that cut. The channel closes if the sweep fails.
    missing: oneshot::Receiver<HashSet<ObjectId>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Sweeper {
    /// Starts a sweep if one is due, and the previous one was collected.
    pub(super) fn start_if_due(
        &mut self,
        brokers: &Brokers,
        catalogue: &Catalogue,
        newest: &mut Newest,
    ) {
        if self.0.is_some() {
            return;
        }
        let Some(input) = newest.begin_sweep() else {
            return;
        };
        let host = brokers.own.host.clone();
        let node_id = brokers.node_id;
        let mut images = brokers.metadata.subscribe();
        let catalogue = catalogue.clone();
        let taken_ms = input.cut.taken_ms;
        let (sender, missing) = oneshot::channel();
        let task = strandline_env::spawn("sweep the recovery catalogue", async move {
            let swept = tokio::select! {
                biased;
                _ = images.wait_for(|image| image.cluster().exporter() != Some(node_id)) => None,
                swept = sweep(&catalogue, &input, &host) => swept,
            };
            if let Some(missing) = swept {
                let _ = sender.send(missing);
            }
        });
        self.0 = Some(Running {
            task,
            taken_ms,
            missing,
        });
    }

    /// Passes the result of an ended sweep to `newest`. Never waits.
    pub(super) fn collect(&mut self, newest: &mut Newest) {
        let Some(running) = &mut self.0 else {
            return;
        };
        match running.missing.try_recv() {
            Ok(missing) => newest.end_sweep(running.taken_ms, missing),
            Err(TryRecvError::Closed) => {}
            Err(TryRecvError::Empty) => return,
        }
        self.0 = None;
    }

    /// Stops the sweep in progress, if any.
    pub(super) fn stop(&mut self) {
        self.0 = None;
    }
}

/// Deletes the replaced cuts and their objects, and scrubs the others. Returns the missing and damaged
/// objects of the cut, or `None` after a failure.
pub(super) async fn sweep(
    catalogue: &Catalogue,
    input: &Sweep,
    host: &Host,
) -> Option<HashSet<ObjectId>> {
    let cut = &input.cut;
    let config = host.config.get();
    let before_ms = cut
        .taken_ms
        .saturating_sub(config.strandline.tier_delete_delay_ms);
    let is_free = host
        .replicas
        .tier()
        .is_some_and(|tier| !tier.prices().charges_for_reading());
    let interval_ms = if is_free {
        config.strandline.tier_scrub_interval_ms
    } else {
        0
    };
    let swept: Result<_, RecoveryError> = async {
        let missing = catalogue.sweep(cut, before_ms).await?;
        let damaged = catalogue
            .scrub(cut, &input.lost, input.since_ms..cut.taken_ms, interval_ms)
            .await;
        Ok(&missing | damaged.as_ref().unwrap_or(&input.lost))
    }
    .await;
    match &swept {
        Ok(missing) if missing.is_empty() => {}
        Ok(missing) => tracing::warn!(
            objects = missing.len(),
            "the recovery catalogue lacks objects, or has damaged ones: exporting their content again"
        ),
        Err(error) => tracing::debug!(%error, "cannot sweep the recovery catalogue"),
    }
    swept.ok()
}
