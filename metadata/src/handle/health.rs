//! The requests about a broker's health, and the health of this voter's disk.

use crate::controller::health::HandOver;
use crate::error::RequestError;
use crate::handle::Metadata;
use crate::member::Member;
use crate::record::BrokerHealthRecord;

impl Metadata {
    /// Reports a broker's health. The controller moves the affected partitions in the same step.
    pub async fn report_health(&self, report: BrokerHealthRecord) -> Result<(), RequestError> {
        self.inner.member.submit(report).await
    }

    /// Moves one leadership. Returns `false` if the successor cannot take it.
    pub async fn hand_over_partition(&self, request: HandOver) -> Result<bool, RequestError> {
        self.inner.member.submit(request).await
    }

    /// Returns `true` if this voter has been unable to write its metadata log for several seconds.
    pub fn is_log_hanging(&self) -> bool {
        matches!(&self.inner.member, Member::Voter(quorum) if quorum.node.stall.is_hanging())
    }
}
