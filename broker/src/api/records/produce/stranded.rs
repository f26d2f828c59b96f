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

/// Returns `true` if the partition is stranded. The connection's Metadata responses then name the
/// probable leader, because its client may have no connection to another broker.
pub(super) fn turns_away(context: &RequestContext, partition: &Partition) -> bool {
    let contacts = &context.broker.contacts;
    let is_stranded = contacts.has_session_expired()
        && contacts.successor(&partition.members().in_sync).is_some();
    if is_stranded {
        context
            .shared
            .was_turned_away
            .store(true, Ordering::Relaxed);
    }
    is_stranded
}

/// Waits until an append is committed, or its partition is stranded.
pub(super) async fn wait(
    context: &RequestContext,
    partition: &Partition,
    appended: &Appended,
    deadline: Instant,
) -> Result<(), CommitError> {
    let clock = &context.broker.clock;
    let stranded = async {
        while !turns_away(context, partition) {
            clock.sleep(CHECK_INTERVAL).await;
        }
    };
    let left = deadline.saturating_duration_since(clock.instant());
    tokio::select! {
        biased;
        result = Appender::of(partition).acknowledged(appended, RequiredAcks::All, left) => result,
        () = stranded => Err(CommitError::NotLeader),
    }
}
