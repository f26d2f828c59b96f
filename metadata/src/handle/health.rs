//! The requests about a broker's health, and the health of this voter's disk.

use std::time::Duration;

use futures::future::join_all;
use strandline_types::BrokerId;

use crate::controller::health::HandOver;
use crate::error::RequestError;
use crate::handle::Metadata;
use crate::member::Member;
use crate::quorum::calls::fetch_status;
use crate::record::BrokerHealthRecord;

const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

impl Metadata {
    /// Reports a broker's health. The controller moves the affected partitions in the same step.
    pub async fn report_health(&self, report: BrokerHealthRecord) -> Result<(), RequestError> {
        self.member.submit(report).await
    }

    /// Moves one leadership. Returns `false` if the successor cannot take it.
    pub async fn hand_over_partition(&self, request: HandOver) -> Result<bool, RequestError> {
        self.member.submit(request).await
    }

    /// Returns the other voters that are waiting for their disks. They still respond to heartbeats.
    pub async fn stalled_voters(&self) -> Vec<BrokerId> {
        let peers = self.member.peers();
        let own = self.directory.node_id();
        let others = peers.voters.iter().filter(|voter| voter.node_id != own);
        let statuses =
            join_all(others.map(|voter| fetch_status(peers, &voter.address, STATUS_TIMEOUT))).await;
        let stalled = statuses.iter().flatten().filter(|status| status.is_stalled);
        stalled.map(|status| BrokerId(status.node_id)).collect()
    }

    /// Returns `true` if this voter has been unable to write its metadata log for several seconds.
    pub fn is_log_hanging(&self) -> bool {
        matches!(&self.member, Member::Voter(quorum) if quorum.node.stall.is_hanging())
    }
}
