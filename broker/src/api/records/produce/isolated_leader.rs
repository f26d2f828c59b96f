//! Sends producers away from a leader that is cut off from the cluster. Rules: R-25.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use strandline_hosting::{Appender, CommitError, Partition};
use strandline_log::Appended;
use strandline_types::RequiredAcks;

use crate::api::context::RequestContext;

/// A waiting request is first checked after this time, so that the others need no second timer.
pub(super) const FIRST_CHECK: Duration = Duration::from_millis(500);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Returns `true` if this leader is isolated. The connection's Metadata responses then name the
/// probable leader, because its client may have no connection to another broker.
pub(super) fn rejects(context: &RequestContext, partition: &Partition) -> bool {
    let last_contact = &context.broker.last_contact;
    let is_isolated = last_contact.has_session_expired()
        && last_contact
            .successor(&partition.members().in_sync)
            .is_some();
    if is_isolated {
        context
            .shared
            .was_turned_away
            .store(true, Ordering::Relaxed);
    }
    is_isolated
}

/// Waits until an append is committed, or this leader is isolated.
pub(super) async fn wait(
    context: &RequestContext,
    partition: &Partition,
    appended: &Appended,
    deadline: Instant,
) -> Result<(), CommitError> {
    let clock = &context.broker.clock;
    let isolated = async {
        while !rejects(context, partition) {
            clock.sleep(CHECK_INTERVAL).await;
        }
    };
    let left = deadline.saturating_duration_since(clock.instant());
    tokio::select! {
        biased;
        result = Appender::of(partition).acknowledged(appended, RequiredAcks::All, left) => result,
        () = isolated => Err(CommitError::NotLeader),
    }
}
