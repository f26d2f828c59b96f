//! How much a fetch may read, and how long it may wait. Rules: F-3.

use std::time::Duration;

use strandline_types::IsolationLevel;
use strandline_wire::messages::FetchRequest;

use crate::api::context::RequestContext;

/// The size limits, wait time and read options of one fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) max_bytes: usize,
    pub(super) min_bytes: usize,
    pub(super) max_wait: Duration,
    pub(super) isolation: IsolationLevel,
    /// The request comes from a follower (F-10).
    pub(super) is_follower: bool,
    /// The request comes from a consumer with a rack id (F-26).
    pub(super) has_rack: bool,
    /// Consumers may fetch from followers (F-25).
    pub(super) selects_replicas: bool,
    /// Whether the response may keep in-memory batches alive. If not, it is sent from the files.
    pub(super) may_hold_batches: bool,
    /// The replication rate limit is exceeded, so throttled partitions return no records.
    pub(super) is_over_rate: bool,
}

impl Limits {
    /// Derives the limits from the request and the broker's settings (F-3).
    pub(super) fn new(context: &RequestContext, request: &FetchRequest, is_follower: bool) -> Self {
        let size = |n: i32| usize::try_from(n).unwrap_or(0);
        let max_bytes = size(request.max_bytes).min(context.broker.config.fetch_max_bytes());
        Self {
            max_bytes,
            min_bytes: size(request.min_bytes).min(max_bytes),
            max_wait: Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)),
            isolation: IsolationLevel::from_wire(request.isolation_level),
            is_follower,
            has_rack: !is_follower && !request.rack_id.is_empty(),
            selects_replicas: context.broker.config.selects_replicas(),
            may_hold_batches: true,
            is_over_rate: false,
        }
    }
}
