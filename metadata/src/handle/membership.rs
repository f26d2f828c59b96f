//! The requests that drain, balance and remove nodes.

use strandline_types::{BrokerId, VoterAddress};

use crate::controller::balancing::BalancerStep;
use crate::error::RequestError;
use crate::handle::Metadata;
use crate::requests::{SetBalancing, SetDraining, UnregisterBroker};

impl Metadata {
    /// Returns the voters in this node's settings, with their ids.
    pub fn listed_voters(&self) -> &[VoterAddress] {
        &self.member.peers().voters
    }

    /// Starts or ends the drain of a broker. Fails if too few brokers would remain.
    pub async fn set_draining(&self, id: BrokerId, is_draining: bool) -> Result<(), RequestError> {
        let request = SetDraining { id, is_draining };
        self.member.submit(request).await
    }

    /// Requests that the balancer run until the cluster is balanced, or withdraws the request.
    pub async fn set_balancing(&self, is_requested: bool) -> Result<(), RequestError> {
        self.member.submit(SetBalancing { is_requested }).await
    }

    /// Starts the balancer's next moves. Returns `false` for each move that is outdated.
    pub async fn balancer_step(&self, step: BalancerStep) -> Result<Vec<bool>, RequestError> {
        self.member.submit(step).await
    }

    /// Removes a voter from the quorum. Fails if no voter has this `node.id` and raft id, or if it
    /// is the last voter.
    pub async fn remove_voter(&self, id: BrokerId, raft_id: u64) -> Result<(), RequestError> {
        self.member.remove_voter(id, raft_id).await
    }

    /// Unregisters a broker that is permanently gone. Fails if it still holds replicas.
    pub async fn unregister_broker(&self, id: BrokerId) -> Result<(), RequestError> {
        self.member.submit(UnregisterBroker { id }).await
    }
}
