//! Finds the listed voters that had left a lost cluster's quorum, for which its rebuild does not wait.
//!
//! The heartbeat names the quorum's members. All empty nodes read the same one, so they agree on the
//! node that rebuilds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_bucket::Bucket;
use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore, Voters};
use strandline_tiering::CopyMark;
use strandline_types::VoterAddress;

const READ_INTERVAL: Duration = Duration::from_secs(5);
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The voters that this node leaves out.
#[derive(Debug, Default)]
pub(super) struct RemovedVoters {
    voters: Vec<VoterAddress>,
    read_at: Option<Instant>,
    /// The lost cluster. Until it is known, a voter counts as removed if any cluster says so.
    cluster_id: Option<String>,
}

impl RemovedVoters {
    /// Returns the voters. An outage of the store leaves them unchanged.
    pub(super) async fn get(
        &mut self,
        bucket: &Arc<Bucket>,
        config: &BrokerConfig,
    ) -> Vec<VoterAddress> {
        let clock = bucket.clock();
        if (self.read_at).is_none_or(|at| clock.since(at) >= READ_INTERVAL) {
            let cluster_id = (self.cluster_id.as_ref()).or(config.strandline.cluster_id.as_ref());
            let read = read(bucket, &config.voters, cluster_id.cloned());
            if let Ok(Ok(voters)) = clock.timeout(READ_TIMEOUT, read).await {
                self.voters = voters;
            }
            self.read_at = Some(clock.instant());
        }
        self.voters.clone()
    }

    /// Returns why this node must not rebuild the cluster yet, if there is a reason.
    pub(super) async fn confirm(
        &mut self,
        bucket: &Arc<Bucket>,
        config: &BrokerConfig,
        cluster_id: &str,
    ) -> Result<Option<String>, CutError> {
        self.cluster_id = Some(cluster_id.to_owned());
        let voters = read(bucket, &config.voters, self.cluster_id.clone()).await?;
        let left_out = std::mem::replace(&mut self.voters, voters);
        let is_own = |voter: &VoterAddress| voter.node_id.0 == config.settings.node_id;
        let must_wait = left_out != self.voters || self.voters.iter().any(is_own);
        Ok(must_wait
            .then(|| format!("waiting for the last voters of cluster {cluster_id} to rebuild it")))
    }
}

async fn read(
    bucket: &Arc<Bucket>,
    listed: &[VoterAddress],
    cluster_id: Option<String>,
) -> Result<Vec<VoterAddress>, CutError> {
    let clusters = match &cluster_id {
        Some(id) => vec![id.clone()],
        None => CutStore::clusters(bucket).await?,
    };
    let mut all = Vec::new();
    for id in &clusters {
        let voters = CutStore::new(Arc::clone(bucket), id).voters().await?;
        let removed = removed(listed, &voters);
        if !removed.is_empty() && (cluster_id.is_some() || !CopyMark::is_on(bucket, id).await?) {
            all.extend(removed);
        }
    }
    Ok(all)
}

/// Returns the `listed` voters that are no members, with their ids. Returns none if no member is listed.
fn removed(listed: &[VoterAddress], last: &Voters) -> Vec<VoterAddress> {
    let if_removed = |voter: &VoterAddress| match voter.node_id {
        VoterAddress::UNKNOWN_ID => {
            let mut removed = last.removed.iter();
            removed.find(|gone| gone.address == voter.address).cloned()
        }
        id => (!last.members.contains(&id)).then(|| voter.clone()),
    };
    let removed = Vec::from_iter(listed.iter().filter_map(if_removed));
    match removed.len() < listed.len() {
        true => removed,
        false => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::BrokerId;

    use super::*;

    #[test]
    fn only_a_known_quorum_shows_that_a_voter_was_removed() {
        let voter = |id| format!("{id}@host{id}:9093").parse().unwrap();
        let listed: [VoterAddress; 3] = [1, 2, 3].map(voter);
        let last = Voters {
            members: vec![BrokerId(2), BrokerId(3)],
            removed: vec![voter(1)],
        };
        assert_eq!(removed(&listed, &last), [voter(1)]);
        let without_ids = listed.clone().map(|voter| VoterAddress {
            node_id: VoterAddress::UNKNOWN_ID,
            ..voter
        });
        assert_eq!(removed(&without_ids, &last), [voter(1)]);
        assert_eq!(removed(&listed, &Voters::default()), []);
        assert_eq!(removed(&[4, 5, 6].map(voter), &last), []);
    }
}
