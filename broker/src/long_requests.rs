//! The threads for requests whose work grows with a list or with the cluster. Rules: W-13.
//!
//! The async workers also serve the quorum, and one busy worker can keep all others from their sockets.
//! So an API is served there only if it is listed here, and only while its request is small.

use std::sync::Arc;

use futures::future::BoxFuture;
use strandline_env::Pool;
use strandline_net::{FREE_BYTES, Outcome, Slot};
use strandline_wire::{Api, WireError};

use crate::security::quotas::Meter;

/// A request of this size lists about a thousand topics or partitions.
const SMALL_BYTES: usize = 16 << 10;
const FAILED: Outcome = Outcome::Close("the handler has failed, or the broker stops");

type Decoding = BoxFuture<'static, Result<Slot, WireError>>;

/// The two pools. A console must not delay consumers and followers, so they do not share a queue.
#[derive(Debug)]
pub(crate) struct LongRequests {
    pub(crate) admin: Pool,
    pub(crate) large: Pool,
}

/// Why a request leaves the async workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LongRequest {
    /// Tools send this API, and even a small request can concern the whole cluster.
    Admin,
    /// Producers, consumers or brokers send this API, and this request concerns many partitions.
    Large,
}

impl LongRequest {
    /// Returns `None` if the request stays on its connection's thread.
    #[inline]
    pub(crate) fn of(api: Api, body_bytes: usize) -> Option<Self> {
        match api {
            // A produce request appends in its connection's task, and yields there.
            Api::Produce | Api::ApiVersions => None,
            Api::Fetch => (body_bytes > FREE_BYTES).then_some(Self::Large),
            Api::ShareFetch
            | Api::ShareAcknowledge
            | Api::Metadata
            | Api::DescribeCluster
            | Api::DescribeQuorum
            | Api::ListOffsets
            | Api::OffsetForLeaderEpoch
            | Api::InitProducerId
            | Api::AddPartitionsToTxn
            | Api::AddOffsetsToTxn
            | Api::EndTxn
            | Api::TxnOffsetCommit
            | Api::WriteTxnMarkers
            | Api::FindCoordinator
            | Api::JoinGroup
            | Api::SyncGroup
            | Api::Heartbeat
            | Api::LeaveGroup
            | Api::ConsumerGroupHeartbeat
            | Api::ShareGroupHeartbeat
            | Api::OffsetCommit
            | Api::OffsetFetch
            | Api::SaslHandshake
            | Api::SaslAuthenticate => (body_bytes > SMALL_BYTES).then_some(Self::Large),
            _ => Some(Self::Admin),
        }
    }
}

/// The way of one request through a pool.
#[derive(Debug)]
pub(crate) struct Detour {
    pool: Pool,
    /// Counts the time that the request takes there.
    meter: Option<Arc<Meter>>,
}

impl Detour {
    /// Moves the work of a pending response to the pool.
    pub(crate) fn serve(self, slot: Slot) -> Slot {
        match slot {
            Slot::Pending(work) => {
                Slot::pending(async move { self.drive(work).await.unwrap_or(FAILED) })
            }
            ready => ready,
        }
    }

    /// Runs the decoding of a request on the pool.
    pub(crate) fn decode(self, work: Decoding) -> Decoding {
        Box::pin(async move { self.drive(work).await.unwrap_or(Ok(Slot::Ready(FAILED))) })
    }

    async fn drive<T: Send + 'static>(self, mut work: BoxFuture<'static, T>) -> Option<T> {
        if let Some(meter) = self.meter {
            work = Box::pin(async move { meter.timed(work).await });
        }
        self.pool.drive(work).await.ok()
    }
}

impl LongRequests {
    pub(crate) fn detour(&self, kind: LongRequest, meter: Option<Arc<Meter>>) -> Detour {
        let pool = match kind {
            LongRequest::Admin => self.admin.clone(),
            LongRequest::Large => self.large.clone(),
        };
        Detour { pool, meter }
    }

    /// Waits for the running work, and starts no more. This blocks.
    pub(crate) fn stop(&self) {
        self.admin.stop();
        self.large.stop();
    }
}
