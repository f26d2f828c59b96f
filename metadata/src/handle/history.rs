//! The requests that protect or import history, and the voters' time.

use std::time::Duration;

use futures::future::join_all;
use strandline_types::{BrokerId, VoterAddress};

use crate::controller::import::ChangeImport;
use crate::controller::lost_brokers::Abandon;
use crate::controller::rewinds::{KeepOutcomes, ListTorn, Rewind};
use crate::controller::undo::Undo;
use crate::error::RequestError;
use crate::handle::Metadata;
use crate::quorum::calls::fetch_status;
use crate::record::{BrokerDefaultsRecord, KeptOutcomeRecord, RewindRecord, TornRecord};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

impl Metadata {
    /// Registers the other defaults in a broker's own settings that remove data (H-12).
    pub async fn set_defaults(&self, request: BrokerDefaultsRecord) -> Result<(), RequestError> {
        self.member.submit(request).await
    }

    /// Begins rewinds, or adds their reports (H-10). Ignores those of former leaders.
    pub async fn rewind(&self, rewinds: Vec<RewindRecord>) -> Result<(), RequestError> {
        self.member.submit(Rewind(rewinds)).await
    }

    /// Stores lists of possibly torn transactions (H-10).
    pub async fn list_torn(&self, lists: Vec<TornRecord>) -> Result<(), RequestError> {
        self.member.submit(ListTorn(lists)).await
    }

    /// Keeps the outcomes of transactions for deleted topics (H-10).
    pub async fn keep_outcomes(
        &self,
        outcomes: Vec<KeptOutcomeRecord>,
    ) -> Result<(), RequestError> {
        self.member.submit(KeepOutcomes(outcomes)).await
    }

    /// Moves the partitions that [wait for lost brokers](crate::awaiting_lost_brokers) to running brokers.
    pub async fn abandon(&self, gone: Vec<BrokerId>) -> Result<(), RequestError> {
        self.member.submit(Abandon(gone)).await
    }

    /// Hides, restores or purges records in their undo window.
    pub async fn undo(&self, request: Undo) -> Result<(), RequestError> {
        self.member.submit(request).await
    }

    /// Changes the import. Returns why some of its topics cannot be created.
    pub async fn change_import(&self, request: ChangeImport) -> Result<Vec<String>, RequestError> {
        self.member.submit(request).await
    }

    /// Returns a time that a majority of `voters` has reached, in ms since the Unix epoch. Returns
    /// `None` if too few of them report their time.
    pub async fn voters_time_ms(&self, voters: &[VoterAddress]) -> Option<i64> {
        let peers = self.member.peers();
        let own = self.directory.node_id();
        let times = voters.iter().map(async |voter| match voter.node_id == own {
            true => Some(peers.clock.now_ms()),
            false => {
                fetch_status(peers, &voter.address, STATUS_TIMEOUT)
                    .await?
                    .now_ms
            }
        });
        let mut times: Vec<_> = join_all(times).await.into_iter().flatten().collect();
        times.sort_unstable();
        times.into_iter().rev().nth(voters.len() / 2)
    }
}
