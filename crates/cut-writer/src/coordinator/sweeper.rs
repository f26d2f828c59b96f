//! Sweeps the old cuts beside the new ones, one sweep at a time.
//!
//! **Consistency**: a sweep works from a copy of a committed cut, and deletes nothing that this or a
//! later cut names. It may therefore take any time. **Cancellation**: a sweep stops with its
//! [`Sweeper`], or when another broker becomes the cut coordinator. The next sweep deletes the rest.

use std::collections::HashSet;

use strandline_cut::{CutError, CutStore, ObjectId};
use strandline_env::Task;
use strandline_hosting::Host;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::coordinator::capture::Brokers;
use crate::coordinator::commit::{Newest, Sweep};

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
        cut_store: &CutStore,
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
        let cut_store = cut_store.clone();
        let taken_ms = input.cut.taken_ms;
        let (sender, missing) = oneshot::channel();
        let task = strandline_env::spawn("sweep the cuts", async move {
            let swept = tokio::select! {
                biased;
                _ = images.wait_for(|image| image.cluster().cut_coordinator() != Some(node_id)) => None,
                swept = sweep(&cut_store, &input, &host) => swept,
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
    cut_store: &CutStore,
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
    let swept: Result<_, CutError> = async {
        let missing = cut_store.sweep(cut, before_ms).await?;
        let damaged = cut_store
            .scrub(cut, &input.lost, input.since_ms..cut.taken_ms, interval_ms)
            .await;
        Ok(&missing | damaged.as_ref().unwrap_or(&input.lost))
    }
    .await;
    match &swept {
        Ok(missing) if missing.is_empty() => {}
        Ok(missing) => tracing::warn!(
            objects = missing.len(),
            "the newest cut lacks objects, or has damaged ones: saving their content again"
        ),
        Err(error) => tracing::debug!(%error, "cannot sweep the cuts"),
    }
    swept.ok()
}
