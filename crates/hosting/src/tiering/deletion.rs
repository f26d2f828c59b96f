//! Removes deleted partitions from the bucket. They have no role, so the scheduler cannot do this.

use std::time::Duration;

use futures::{StreamExt, stream};
use strandline_env::{Backoff, BackoffOptions};
use strandline_tiering::TieringError;

use crate::host::Host;
use crate::replica_manager::Stopped;

/// Number of deleted partitions whose objects are removed concurrently.
const DELETIONS: usize = 16;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(500),
    max: Duration::from_secs(30),
    jitter: 0.2,
};

/// Deletes the objects of deleted topics from the bucket, retrying until it succeeds. If the broker
/// stops first, the next survey of the bucket finishes the deletion.
pub fn delete_remote(host: &Host, partitions: Vec<Stopped>) {
    let host = host.clone();
    host.tasks
        .clone()
        .spawn("delete from the bucket", async move {
            let mut left = partitions;
            let mut backoff = Backoff::new(BACKOFF);
            loop {
                // Try every partition in each round, so one failure does not block the rest.
                left = stream::iter(left)
                    .map(|stopped| delete_one(&host, stopped))
                    .buffer_unordered(DELETIONS)
                    .filter_map(std::future::ready)
                    .collect()
                    .await;
                if left.is_empty() {
                    return;
                }
                host.clock.sleep(backoff.next_delay()).await;
            }
        });
}

/// Returns the partition if its deletion failed.
async fn delete_one(host: &Host, stopped: Stopped) -> Option<Stopped> {
    let remote = &stopped.chain;
    let epoch = stopped.leader_epoch;
    let error = remote.delete_all(epoch, &host.clock).await.err()?;
    if matches!(error, TieringError::Fenced { .. }) {
        // A later leader deletes the partition.
        return None;
    }
    let partition = &stopped.id;
    tracing::warn!(%partition, %error, "a deleted partition is still in the bucket, will retry the deletion");
    Some(stopped)
}
