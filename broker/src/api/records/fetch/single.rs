//! Reads one partition for a share fetch, with the tiers, quotas and timeouts of an ordinary fetch.

use std::sync::Arc;
use std::time::Duration;

use strandline_fetch_session::{ActivePartition, PartitionFetch, PartitionKey, Reported};
use strandline_hosting::Partition;
use strandline_net::Part;
use strandline_types::{IsolationLevel, Offset};
use strandline_wire::ErrorCode;
use strandline_wire::messages::FetchRequest;

use crate::api::context::RequestContext;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass;
use crate::api::records::fetch::plan::{Plan, plan};
use crate::error_codes;

use crate::share::run::Run;

/// The result of a read that has not failed.
#[derive(Debug)]
pub(crate) enum SingleResult {
    Records(Run),
    /// The caller should try again soon.
    NotReady,
    /// The bucket is unavailable, so the caller should wait longer (F-68).
    Outage,
}

/// A read that has not started.
#[derive(Debug)]
pub(crate) struct SingleRead {
    wanted: [RequestedPartition; 1],
    limits: Limits,
}

impl SingleRead {
    pub(crate) fn new(
        context: &RequestContext,
        partition: &Arc<Partition>,
        offset: Offset,
        isolation: IsolationLevel,
    ) -> Self {
        let fetch = PartitionFetch {
            key: PartitionKey {
                topic: String::new(),
                topic_id: partition.identity().0.0,
                partition: partition.id.partition,
            },
            fetch_offset: offset,
            max_bytes: i32::MAX,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            awaits_high_watermark: false,
        };
        let active = ActivePartition {
            fetch,
            token: 0,
            reported: Reported::NOTHING,
        };
        Self {
            wanted: [RequestedPartition::new(Ok(Arc::clone(partition)), active)],
            limits: Limits {
                max_bytes: context.broker.queues.read_bytes(),
                isolation,
                // The queue needs the header of each batch, and keeps the records for all members.
                needs_bytes: context.broker.queues.has_spare_memory(),
                is_sequential: false,
                ..Limits::new(context, &FetchRequest::default(), false)
            },
        }
    }

    pub(crate) fn is_remote(&self) -> bool {
        matches!(plan(&self.wanted[0], &self.limits), Plan::Remote(..))
    }

    /// Applies the quotas of the cold tier. Returns how long they forbid the read.
    pub(crate) fn apply_quotas(&mut self, context: &RequestContext) -> Option<Duration> {
        let meter = context
            .meter
            .as_ref()
            .filter(|meter| meter.limits_remote() && self.is_remote())?;
        self.limits.max_bytes = self.limits.max_bytes.min(meter.max_fetch_bytes(true));
        meter.remote_wait()
    }

    pub(crate) async fn run(self, context: &RequestContext) -> Result<SingleResult, ErrorCode> {
        let is_remote = self.is_remote();
        let mut pass = pass::read(context, &self.wanted, &self.limits).await;
        let Some(read) = pass.entries.pop().map(|entry| entry.result) else {
            return Ok(SingleResult::NotReady);
        };
        match read.code {
            ErrorCode::None if read.bytes > 0 => {}
            ErrorCode::None if read.has_outage => return Ok(SingleResult::Outage),
            // The next attempt starts at the new log start offset.
            ErrorCode::None | ErrorCode::OffsetOutOfRange => return Ok(SingleResult::NotReady),
            code => return Err(code),
        }
        let has_files = read.parts.iter().any(|part| matches!(part, Part::File(_)));
        let offset = self.wanted[0].fetch.fetch_offset;
        let isolation = self.limits.isolation;
        let divide = move || Run::new(offset, isolation, read.parts, is_remote, &read.aborted);
        let run = match has_files {
            true => context
                .broker
                .io
                .run(divide)
                .await
                .map_err(|_| ErrorCode::NotLeaderOrFollower)?,
            false => divide(),
        };
        run.map(SingleResult::Records)
            .map_err(error_codes::for_partition)
    }
}
