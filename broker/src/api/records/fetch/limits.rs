//! How much a fetch may read, and how long it may wait. Rules: F-3, F-63.

use std::time::Duration;

use strandline_tiering::ColdConnection;
use strandline_types::{IsolationLevel, millis_or_zero, size_or_zero};
use strandline_wire::ENVELOPE_TAG;
use strandline_wire::messages::FetchRequest;

use crate::api::context::RequestContext;
use crate::security::quotas::Meter;

/// The size limits, wait time and read options of one fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) max_bytes: usize,
    pub(super) min_bytes: usize,
    pub(super) max_wait: Duration,
    pub(super) isolation: IsolationLevel,
    /// The request comes from a follower (F-10).
    pub(super) is_follower: bool,
    /// The request claims to come from a follower.
    pub(super) has_replica_id: bool,
    /// The request comes from a consumer with a rack id (F-26).
    pub(super) has_rack: bool,
    /// Consumers may fetch from followers (F-25).
    pub(super) selects_replicas: bool,
    /// Whether the response may keep in-memory batches alive. If not, it is sent from the files.
    pub(super) may_hold_batches: bool,
    /// The broker needs the bytes of the records, for example to encrypt or to compress them.
    pub(super) needs_bytes: bool,
    /// The connection's next fetch probably continues where this one ends.
    pub(super) is_sequential: bool,
    /// The replication rate limit is exceeded, so throttled partitions return no records.
    pub(super) is_over_rate: bool,
    /// The follower waits for its round, so no partition returns records (Z-3).
    pub(super) awaits_round: bool,
    /// A quota for the cold tier is exceeded, so partitions in the bucket return no records.
    pub(super) defers_remote: bool,
}

impl Limits {
    /// Derives the limits from the request and the broker's settings (F-3).
    pub(super) fn new(context: &RequestContext, request: &FetchRequest, is_follower: bool) -> Self {
        let max_bytes =
            size_or_zero(request.max_bytes).min(context.broker.config.fetch_max_bytes());
        Self {
            max_bytes,
            min_bytes: size_or_zero(request.min_bytes).min(max_bytes),
            max_wait: millis_or_zero(request.max_wait_ms),
            isolation: IsolationLevel::from_wire(request.isolation_level),
            is_follower,
            has_replica_id: request.replica_id.0 >= 0 || request.replica_state.replica_id.0 >= 0,
            has_rack: !is_follower && !request.rack_id.is_empty(),
            selects_replicas: context.broker.config.selects_replicas(),
            may_hold_batches: true,
            needs_bytes: !context.client.has_sendfile
                || request.unknown_tagged_fields.contains_key(&ENVELOPE_TAG),
            is_sequential: true,
            is_over_rate: false,
            awaits_round: false,
            defers_remote: false,
        }
    }

    /// Returns the connection to which the fetch's read-ahead belongs. That of a queue belongs to all its
    /// members, and each request of the console is a connection of its own.
    pub(super) fn cold_connection<'a>(
        &self,
        context: &'a RequestContext,
    ) -> Option<&'a ColdConnection> {
        let connection = &context.shared;
        (self.is_sequential && !connection.is_delegated).then_some(&connection.cold)
    }

    /// Applies a consumer's quotas. `is_remote` says whether the fetch would read from the bucket.
    pub(super) fn apply_quotas(&mut self, meter: &Meter, is_remote: bool) {
        let wait = is_remote.then(|| meter.remote_wait()).flatten();
        self.max_bytes = self
            .max_bytes
            .min(meter.max_fetch_bytes(is_remote && wait.is_none()));
        self.min_bytes = self.min_bytes.min(self.max_bytes);
        if let Some(wait) = wait {
            self.defers_remote = true;
            self.max_wait = self.max_wait.min(wait);
        }
    }
}
