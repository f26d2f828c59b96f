//! The startup loop in which a voter polls the other voters until it can form, join or rejoin the
//! quorum.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use strandline_env::Clock;
use strandline_types::VoterAddress;

use crate::directory::new_id;
use crate::error::OpenError;
use crate::options::Permit;
use crate::peers::Peers;
use crate::quorum::Quorum;
use crate::quorum::calls::{call_voter, fetch_status};
use crate::quorum::formation::{
    Step, is_first_of_empty, minority_entry, next_step, without_removed,
};
use crate::quorum::messages::{Call, Joined, Status};
use crate::quorum::options::StartOptions;
use crate::quorum::rejoin::{OwnLog, RejoinStep, has_leader, leads, rejoin_step};
use crate::quorum::service::ControllerService;

/// Timeout for a status request to another voter.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Interval between polls of the other voters.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long a voter with damaged files waits for the others to elect a leader.
const LEADER_WAIT: Duration = Duration::from_secs(10);
/// Minimum interval between log lines with the same reason for waiting.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The state of a voter that has not joined the quorum yet.
pub(super) struct Joiner<'a> {
    pub(super) options: &'a StartOptions,
    pub(super) own: VoterAddress,
    pub(super) voters: Vec<VoterAddress>,
    pub(super) peers: Peers,
    pub(super) service: ControllerService,
}

impl Joiner<'_> {
    /// Opens the raft node and waits until it may vote or replicate the leader's log.
    /// Also returns the generation of the quorum that it has entered.
    pub(super) async fn enter(&self) -> Result<(Arc<Quorum>, u64), OpenError> {
        let mut wait_logger = WaitLogger::new(self.peers.clock.clone());
        let mut quorum = None;
        loop {
            // Open the raft node as soon as the cluster id is known, even with an empty log, so
            // that it can receive entries from a leader.
            if quorum.is_none() && self.options.directory.cluster_id().is_some() {
                quorum = Some(self.open_or_renew().await?);
                self.service.set_quorum(quorum.clone());
            }
            let statuses = self.poll_voters().await;
            let own = self.service.status();
            // Also check the raft node, because the status briefly lists no voters after the log is
            // opened.
            let has_log = match &quorum {
                Some(opened) => own.has_quorum || opened.node.is_initialized().await?,
                None => false,
            };
            let next = match &quorum {
                Some(opened) if has_log => self.rejoin(opened, &own, &statuses).await?,
                _ => self.join_or_form(quorum.as_ref(), &own, &statuses).await?,
            };
            match next {
                Next::Enter { generation } => {
                    if let Some(quorum) = quorum {
                        return Ok((quorum, generation));
                    }
                }
                Next::Renew => {
                    self.service.set_quorum(None);
                    if let Some(quorum) = quorum.take() {
                        quorum.node.shutdown().await;
                    }
                    tracing::warn!(
                        "the metadata directory is outdated or a copy: this node moves its log aside and rejoins the quorum with an empty log"
                    );
                    self.options.renew().await?;
                }
                Next::Retry(why) => {
                    wait_logger.log(why);
                    self.peers.clock.sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Opens the raft node. Replaces damaged files if the other voters have a leader, which has all
    /// committed entries. Until then, this node reports no status, so it does not count as empty.
    async fn open_or_renew(&self) -> Result<Arc<Quorum>, OpenError> {
        let error = match self.options.open_node(&self.peers).await {
            Err(error @ OpenError::Corrupt { .. }) => error,
            opened => return opened,
        };
        let clock = &self.peers.clock;
        let cluster_id = self.options.directory.cluster_id();
        let began = clock.instant();
        while !has_leader(cluster_id, &self.poll_voters().await) {
            if self.others().next().is_none() || clock.since(began) > LEADER_WAIT {
                return Err(error);
            }
            clock.sleep(POLL_INTERVAL).await;
        }
        tracing::warn!(%error, "the metadata is damaged on this disk: this node moves it aside, and copies it from the quorum");
        self.options.renew().await?;
        self.options.open_node(&self.peers).await
    }

    pub(super) fn others(&self) -> impl Iterator<Item = &VoterAddress> {
        let is_other = |voter: &&VoterAddress| voter.node_id != self.own.node_id;
        self.voters.iter().filter(is_other)
    }

    async fn poll_voters(&self) -> Vec<(VoterAddress, Option<Status>)> {
        join_all(self.others().map(async |voter| {
            let status = fetch_status(&self.peers, &voter.address, STATUS_TIMEOUT).await;
            (voter.clone(), status)
        }))
        .await
    }

    /// Tries to rejoin the quorum that is recorded in this node's log.
    async fn rejoin(
        &self,
        quorum: &Quorum,
        own: &Status,
        statuses: &[(VoterAddress, Option<Status>)],
    ) -> Result<Next, OpenError> {
        let last_entry = quorum.node.last_entry();
        let log = OwnLog {
            generation: own.generation,
            last_entry: last_entry.map_or(-1, |last| i64::try_from(last).unwrap_or(i64::MAX)),
            is_copy: self.options.directory.raft_id().is_copy,
            votes_alone: quorum.node.votes_alone(),
            is_forming: self.service.is_raft_enabled(),
        };
        match rejoin_step(&log, statuses) {
            RejoinStep::Enter => Ok(Next::Enter {
                generation: own.generation,
            }),
            RejoinStep::Renew => Ok(Next::Renew),
            RejoinStep::Wait(why) => Ok(Next::Retry(why)),
            RejoinStep::Join(leaders) => self.join(&leaders, own.raft_id, last_entry).await,
        }
    }

    /// Tries to join or form a quorum when this node has no log.
    async fn join_or_form(
        &self,
        quorum: Option<&Arc<Quorum>>,
        own: &Status,
        statuses: &[(VoterAddress, Option<Status>)],
    ) -> Result<Next, OpenError> {
        let step = next_step(own, &self.voters, statuses);
        match self.admit(&step, own, statuses).await {
            Ok(None) => {}
            Ok(Some(why)) => return Ok(Next::Retry(why)),
            Err(error) => {
                if let Some(quorum) = quorum {
                    quorum.node.shutdown().await;
                }
                return Err(error);
            }
        }
        match step {
            Step::Join {
                cluster_id,
                addresses,
            } => {
                if quorum.is_none() {
                    self.set_cluster_id(cluster_id).await?;
                    return Ok(Next::Retry(
                        "waiting for the controller to respond".to_owned(),
                    ));
                }
                let joined = self.join(&addresses, own.raft_id, None).await?;
                if matches!(joined, Next::Enter { .. }) {
                    // The leader sends the log from now on.
                    self.service.enable_raft();
                }
                Ok(joined)
            }
            Step::Form { cluster_id, voters } => {
                let Some(quorum) = quorum else {
                    let id = cluster_id.unwrap_or_else(new_id);
                    self.set_cluster_id(id).await?;
                    return Ok(Next::Retry(
                        "waiting for the other voters to respond".to_owned(),
                    ));
                };
                self.form(quorum, own, voters).await
            }
            Step::Wait(what) => Ok(Next::Retry(format!("waiting for {what}"))),
            Step::Conflict(why) => Ok(Next::Retry(why)),
        }
    }

    /// Checks whether this empty voter may take `step`. Returns the reason if it must wait.
    async fn admit(
        &self,
        step: &Step,
        own: &Status,
        statuses: &[(VoterAddress, Option<Status>)],
    ) -> Result<Option<String>, OpenError> {
        let others = || statuses.iter().filter_map(|reply| reply.1.as_ref());
        let members = || others().filter(|status| status.has_quorum);
        let newest = members().max_by_key(|member| (member.generation, member.offset));
        if let Some(reading) = newest.and_then(Status::reading) {
            self.options.directory.adopt_reading(reading).await?;
        }
        let forms = matches!(step, Step::Form { .. });
        if let Some(gate) = &self.options.gate {
            // A refusal after the join could leave the quorum without its majority.
            if gate.lacks_authorizer() && newest.is_some_and(|member| member.enforces_acls) {
                return Err(OpenError::NoAuthorizer);
            }
            let is_led = statuses
                .iter()
                .any(|(voter, status)| status.as_ref().is_some_and(|status| leads(voter, status)));
            let removed = match is_led {
                true => Vec::new(),
                false => gate.removed_voters().await,
            };
            let remaining = without_removed(statuses, &removed);
            let minority_entry = minority_entry(own, &remaining);
            let is_first = !removed.is_empty() && is_first_of_empty(own, &remaining);
            if forms || is_first || minority_entry.is_some() {
                match gate.check(minority_entry, forms).await {
                    Permit::Continue => {}
                    Permit::Wait(why) => return Ok(Some(why)),
                    Permit::Abort => return Err(OpenError::NotFormed),
                }
            }
        }
        Ok(None)
    }

    async fn set_cluster_id(&self, cluster_id: String) -> Result<(), OpenError> {
        let directory = Arc::clone(&self.options.directory);
        strandline_env::spawn_blocking(move || directory.join(cluster_id))
            .await
            .map_err(OpenError::raft)?
    }

    /// Sends the cluster id to all voters. Initializes the log once they are all ready to replicate
    /// it.
    async fn form(
        &self,
        quorum: &Quorum,
        own: &Status,
        voters: BTreeMap<u64, String>,
    ) -> Result<Next, OpenError> {
        let cluster_id = own.cluster_id.clone().unwrap_or_default();
        for voter in self.others() {
            let call = Call::Form {
                cluster_id: cluster_id.clone(),
            };
            let result: Result<Result<(), String>, String> =
                call_voter(&self.peers, &voter.address, &call).await;
            if let Err(why) | Ok(Err(why)) = result {
                return Ok(Next::Retry(format!(
                    "{voter} cannot join the new cluster: {why}"
                )));
            }
        }
        tracing::info!(cluster_id, voters = ?voters.values(), "forming a new cluster");
        self.service.enable_raft();
        quorum.node.initialize(voters).await?;
        Ok(Next::Enter {
            generation: own.generation,
        })
    }

    /// Sends a join request to each address in turn until it reaches the leader.
    async fn join(
        &self,
        addresses: &[String],
        raft_id: u64,
        last_entry: Option<u64>,
    ) -> Result<Next, OpenError> {
        // The leader uses `last_entry` to detect that this node has lost entries. That value may be
        // stale once replication has started, so send `u64::MAX` to skip the check.
        let last_entry = match self.service.is_raft_enabled() {
            true => Some(u64::MAX),
            false => last_entry,
        };
        let call = Call::Join {
            raft_id,
            voter: self.own.to_string(),
            last_entry,
        };
        for address in addresses {
            // The last poll may lack the leader, and another voter's generation may be out of date.
            let status = call_voter(&self.peers, address, &Call::Status).await;
            let Ok(Status { generation, .. }) = status else {
                continue;
            };
            match call_voter(&self.peers, address, &call).await {
                Ok(Joined::Member) => return Ok(Next::Enter { generation }),
                Ok(Joined::LostEntries) => return Ok(Next::Renew),
                Ok(Joined::IdInUse(running)) => {
                    let id = self.own.node_id;
                    return Err(OpenError::NodeIdInUse { id, running });
                }
                Ok(Joined::Refused(why)) => {
                    return Ok(Next::Retry(format!(
                        "the controller at {address} rejected this node: {why}"
                    )));
                }
                Ok(Joined::NotLeader) | Err(_) => {}
            }
        }
        Ok(Next::Retry(
            "the quorum has no controller at the moment".to_owned(),
        ))
    }
}

/// The result of an attempt to join the quorum.
enum Next {
    /// The node may vote or replicate the log of the quorum with this generation.
    Enter { generation: u64 },
    /// The node must no longer vote with its raft id. It gets a new id and an empty log.
    Renew,
    /// The node must retry later for the given reason.
    Retry(String),
}

/// Logs why startup is waiting. It logs whenever the reason changes, and repeats the line
/// periodically.
pub(super) struct WaitLogger {
    clock: Clock,
    since: Instant,
    last_logged: Option<(String, Instant)>,
}

impl WaitLogger {
    pub(super) fn new(clock: Clock) -> Self {
        Self {
            since: clock.instant(),
            clock,
            last_logged: None,
        }
    }

    pub(super) fn log(&mut self, why: String) {
        let is_repeat = |(logged, at): &(String, Instant)| {
            *logged == why && self.clock.since(*at) < LOG_INTERVAL
        };
        // A short wait is normal at startup and is not logged.
        let is_early = self.clock.since(self.since) < Duration::from_secs(1);
        if is_early || self.last_logged.as_ref().is_some_and(is_repeat) {
            return;
        }
        tracing::warn!(reason = why, "not part of the metadata quorum yet");
        self.last_logged = Some((why, self.clock.instant()));
    }
}
