//! Decides where a fetch reads a partition, or why it gets no records. Rules: F-25, F-63, R-19.

use strandline_hosting::{Partition, ReadPlan, ReadRequest, Reader, Visible};
use strandline_log::EpochEnd;
use strandline_wire::ErrorCode;

use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::{PartitionRead, RequestedPartition};
use crate::error_codes;

/// Where a partition's records come from.
pub(super) enum Plan<'a> {
    /// The tail or the local files.
    Local(&'a Partition, Visible),
    /// The bucket.
    Remote(&'a Partition, Visible),
    /// The result needs no read.
    NoRecords(Reason),
}

/// Why a partition returns no records.
pub(super) enum Reason {
    /// The reader has all visible records, or is redirected or throttled.
    AtEnd(Visible),
    /// The reader has records that this log lacks.
    Diverging(Visible, EpochEnd),
    Rejected(ErrorCode),
}

impl Reason {
    pub(super) fn into_result(self) -> PartitionRead {
        match self {
            Self::AtEnd(visible) => PartitionRead::empty(visible),
            Self::Diverging(visible, at) => PartitionRead {
                diverging: Some(at),
                ..PartitionRead::empty(visible)
            },
            Self::Rejected(code) => PartitionRead::error(code),
        }
    }
}

/// Plans one partition. Call it just before the read, because retention can change the tier.
pub(super) fn plan<'a>(wanted: &'a RequestedPartition, limits: &Limits) -> Plan<'a> {
    if let Some(visible) = wanted.idle_at {
        return Plan::NoRecords(Reason::AtEnd(visible));
    }
    let partition = match &wanted.partition {
        Ok(partition) => partition,
        Err(code) => return Plan::NoRecords(Reason::Rejected(*code)),
    };
    let request = ReadRequest {
        offset: wanted.fetch.fetch_offset,
        current_leader_epoch: wanted.fetch.current_leader_epoch,
        last_fetched_epoch: wanted.fetch.last_fetched_epoch,
        isolation: limits.isolation,
        is_follower: limits.is_follower,
        has_rack: limits.has_rack,
    };
    let (visible, tier) = match Reader::of(partition).plan_read(&request) {
        Ok(planned) => planned,
        Err(error) => return Plan::NoRecords(Reason::Rejected(error_codes::for_partition(error))),
    };
    if limits.is_follower && lacks_older_records(wanted, &visible) {
        let start = EpochEnd {
            epoch: -1,
            end_offset: visible.log_start_offset,
        };
        return Plan::NoRecords(Reason::Diverging(visible, start));
    }
    let is_throttled = wanted.is_throttled && limits.is_over_rate;
    let may_read = wanted.read_replica.is_none() && !is_throttled && !limits.awaits_round;
    match tier {
        ReadPlan::Local if may_read => Plan::Local(partition, visible),
        ReadPlan::Remote if may_read && !limits.defers_remote => Plan::Remote(partition, visible),
        ReadPlan::Local | ReadPlan::Remote | ReadPlan::AtEnd => {
            Plan::NoRecords(Reason::AtEnd(visible))
        }
        ReadPlan::Diverging(at) => Plan::NoRecords(Reason::Diverging(visible, at)),
    }
}

/// Returns `true` for an empty follower that must copy the log again before it joins the ISR.
fn lacks_older_records(wanted: &RequestedPartition, visible: &Visible) -> bool {
    is_probe(wanted)
        && wanted.fetch.last_fetched_epoch < 0
        && visible.log_start_offset < wanted.fetch.fetch_offset
}

/// Returns `true` if a follower's fetch must not count, because the epochs cannot show whether its log
/// diverges. It says so with a log start just above its fetch offset.
pub(super) fn is_probe(wanted: &RequestedPartition) -> bool {
    wanted.fetch.fetch_offset.checked_add(1) == Some(wanted.fetch.log_start_offset)
}
