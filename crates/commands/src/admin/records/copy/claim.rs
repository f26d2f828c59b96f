//! Keeps a copy's progress in a group of the target's cluster, which only the newest run can change. Rules: SE-36.
//!
//! Each run joins as the same static member, so the coordinator fences the previous one at once.

use std::time::Duration;

use strandline_client::{Client, Error, Result, Router, To, check, group_offsets, string, worst};
use strandline_wire::messages::join_group_request::JoinGroupRequestProtocol;
use strandline_wire::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use strandline_wire::messages::{
    HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, OffsetCommitRequest, SyncGroupRequest,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::admin::records::copy::checkpoint::{Commit, Progress};

/// The group's protocol, and the instance id of its member.
const NAME: &str = "strandline-copy";
/// The group of a killed run cannot be deleted for this long.
const SESSION_TIMEOUT_MS: i32 = 45_000;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);
/// A coordinator writes a request as one batch, which must fit its topic's size limit.
const COMMITS_PER_REQUEST: usize = 500;

/// Where a copy's progress is.
#[derive(Clone, Copy)]
pub(super) struct Store<'a> {
    /// The target's cluster, which has pinned the topic.
    pub(super) router: &'a Router,
    pub(super) topic: &'a str,
    pub(super) group: &'a str,
}

/// The right to change the progress.
pub(super) struct Claim<'a> {
    pub(super) store: Store<'a>,
    member: StrBytes,
    generation: i32,
}

impl<'a> Store<'a> {
    /// Returns `None` for a new copy.
    pub(super) async fn load(self) -> Result<Option<Progress>> {
        let Self {
            router,
            topic,
            group,
        } = self;
        let is_target = |name: &str| name == topic;
        let to = To::Coordinator(group);
        let step = async || group_offsets::committed(router, to, group, is_target, false).await;
        let offsets = router.retry(step).await?.remove(topic).unwrap_or_default();
        let commits = offsets.into_iter().map(|(partition, own)| Commit {
            partition,
            offset: own.offset.unwrap_or(-1),
            metadata: own.metadata,
        });
        Progress::load(
            &Vec::from_iter(commits),
            &router.pinned_id(topic).to_string(),
        )
        .map_err(|why| self.dead_end(&format!("the progress in group {group} {why}")))
    }

    /// Fences all earlier runs.
    pub(super) async fn claim(self) -> Result<Claim<'a>> {
        self.router.retry(async || self.join().await).await
    }

    /// Returns the error for a copy that no run can finish.
    pub(super) fn dead_end(self, why: &str) -> Error {
        Error::Refused(format!(
            "{why}, so this copy cannot continue: to start over, copy to another topic, or delete topic {} first",
            self.topic
        ))
    }

    async fn join(self) -> Result<Claim<'a>> {
        let to = To::Coordinator(self.group);
        let protocol = JoinGroupRequestProtocol::default().with_name(string(NAME));
        let request = JoinGroupRequest::default()
            .with_group_id(string(self.group).into())
            .with_group_instance_id(Some(string(NAME)))
            .with_session_timeout_ms(SESSION_TIMEOUT_MS)
            .with_rebalance_timeout_ms(SESSION_TIMEOUT_MS)
            .with_protocol_type(string(NAME))
            .with_protocols(vec![protocol]);
        let joined = self.router.send(to, &request).await?;
        self.check(joined.error_code)?;
        let assignment =
            SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
        let request = SyncGroupRequest::default()
            .with_group_id(string(self.group).into())
            .with_group_instance_id(Some(string(NAME)))
            .with_member_id(joined.member_id.clone())
            .with_generation_id(joined.generation_id)
            .with_assignments(vec![assignment]);
        self.check(self.router.send(to, &request).await?.error_code)?;
        Ok(Claim {
            store: self,
            member: joined.member_id,
            generation: joined.generation_id,
        })
    }

    fn check(self, code: i16) -> Result<()> {
        let why = match ErrorCode::from_code(code) {
            Some(ErrorCode::FencedInstanceId) => "another run of this copy has taken over",
            Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => {
                "another run of this copy has taken over, or this one was out of contact for too long"
            }
            Some(ErrorCode::TopicAuthorizationFailed) => {
                let subject = format!("a copy also needs Read on topic {}", self.topic);
                return check(&subject, code, None);
            }
            Some(ErrorCode::RebalanceInProgress) => {
                return Err(Error::Unavailable(format!(
                    "group {} is rebalancing",
                    self.group
                )));
            }
            _ => return check(&format!("group {}", self.group), code, None),
        };
        Err(Error::Refused(why.to_owned()))
    }
}

impl Claim<'_> {
    /// Saves the checkpoints that have changed. Each of them is valid by itself.
    pub(super) async fn save(&self, progress: &mut Progress) -> Result<()> {
        let commits = progress
            .unsaved()
            .map_err(|error| Error::Refused(format!("cannot encode the progress: {error}")))?;
        for some in commits.chunks(COMMITS_PER_REQUEST) {
            self.commit(some).await?;
        }
        progress.mark_saved();
        Ok(())
    }

    /// Keeps the session alive. Returns only if the claim is lost.
    pub(super) async fn hold(&self) -> Error {
        let router = self.store.router;
        loop {
            router.clock().sleep(HEARTBEAT_INTERVAL).await;
            if let Err(error) = router.retry(async || self.heartbeat().await).await {
                return error;
            }
        }
    }

    /// Fails if the claim is lost.
    pub(super) async fn heartbeat(&self) -> Result<()> {
        let Store { router, group, .. } = self.store;
        let request = HeartbeatRequest::default()
            .with_group_id(string(group).into())
            .with_group_instance_id(Some(string(NAME)))
            .with_member_id(self.member.clone())
            .with_generation_id(self.generation);
        let response = router.send(To::Coordinator(group), &request).await?;
        self.store.check(response.error_code)
    }

    /// Leaves the group. If that fails, the session's end has the same effect.
    pub(super) async fn release(&self) {
        let Store { router, group, .. } = self.store;
        let request = LeaveGroupRequest::default()
            .with_group_id(string(group).into())
            .with_member_id(self.member.clone());
        let leave = router.send(To::Coordinator(group), &request);
        let _ = router.clock().timeout(LEAVE_TIMEOUT, leave).await;
    }

    async fn commit(&self, commits: &[Commit]) -> Result<()> {
        let Store {
            router,
            topic,
            group,
        } = self.store;
        let partitions = commits.iter().map(|commit| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(commit.partition)
                .with_committed_offset(commit.offset)
                .with_committed_metadata(Some(string(&commit.metadata)))
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(string(topic).into())
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(string(group).into())
            .with_group_instance_id(Some(string(NAME)))
            .with_member_id(self.member.clone())
            .with_generation_id_or_member_epoch(self.generation)
            .with_topics(vec![topic]);
        let response = router.send(To::Coordinator(group), &request).await?;
        let results = response.topics.iter().flat_map(|topic| &topic.partitions);
        if results.clone().count() < commits.len() {
            return Err(strandline_client::incomplete());
        }
        worst(results.map(|result| self.store.check(result.error_code)))
    }
}
