//! A member of a consumer group. It uses the classic protocol, and gives up all its partitions at each
//! rebalance. Groups of the newer protocol accept such members too.
//!
//! **Retries**: each method retries as [`Router::retry`] does. **Cancellation**: after a dropped
//! [`Membership::join`], the group may count the member until [`Membership::leave`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strandline_group_coordinator::{
    CONSUMER_PROTOCOL_TYPE, assigned_partitions, encode_assignment, encode_subscription,
    subscribed_topics,
};
use strandline_types::Offset;
use strandline_wire::ErrorCode;
use strandline_wire::messages::join_group_request::JoinGroupRequestProtocol;
use strandline_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use strandline_wire::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest,
    SyncGroupRequest,
};

use crate::assignors::{self, PartitionCounts, Subscriptions};
use crate::client::{Client, RequestMode, To, string};
use crate::error::{Error, Result, check_group, worst};
use crate::group_offsets::{self, ByTopic, NO_GENERATION};
use crate::router::Router;
use crate::versions::COMMIT_BY_ID_VERSION;

/// The partitions of a killed member stay blocked for this long.
const SESSION_TIMEOUT_MS: i32 = 15_000;
/// The default of Kafka's clients, for a cluster that refuses the shorter timeout.
const USUAL_SESSION_TIMEOUT_MS: i32 = 45_000;
const REBALANCE_TIMEOUT_MS: i32 = 60_000;
/// A rebalance waits for the slowest member, whose timeout this one does not know.
const JOIN_TIMEOUT: RequestMode = RequestMode::Long(Duration::from_secs(3600));

/// The indexes of a member's partitions, by topic.
pub type Assignment = BTreeMap<String, BTreeSet<i32>>;

/// A member of a group.
#[derive(Debug)]
pub struct Membership<'a> {
    router: &'a Router,
    group: &'a str,
    topics: BTreeSet<String>,
    /// Empty until the coordinator has chosen one.
    id: String,
    generation: i32,
    session_timeout_ms: i32,
    /// The partitions that this member has divided as the leader.
    divided: PartitionCounts,
}

/// Whether a member's generation continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// The member keeps its partitions.
    Current,
    /// The member must join again.
    Outdated,
}

impl<'a> Membership<'a> {
    /// Does not join yet. The topics must exist.
    pub fn new(router: &'a Router, group: &'a str, topics: BTreeSet<String>) -> Self {
        Self {
            router,
            group,
            topics,
            id: String::new(),
            generation: NO_GENERATION,
            session_timeout_ms: SESSION_TIMEOUT_MS,
            divided: PartitionCounts::new(),
        }
    }

    /// Waits until the group has a new generation with this member.
    pub async fn join(&mut self) -> Result<Assignment> {
        let router = self.router;
        loop {
            if let Some(assignment) = router.retry(async || self.try_join().await).await? {
                return Ok(assignment);
            }
        }
    }

    /// Keeps the session alive. The leader also starts a rebalance for new partitions.
    pub async fn heartbeat(&self) -> Result<Standing> {
        let request = HeartbeatRequest::default()
            .with_group_id(string(self.group).into())
            .with_member_id(string(&self.id))
            .with_generation_id(self.generation);
        let step = async || {
            let response = self.router.send(self.coordinator(), &request).await?;
            standing(check_group(self.group, response.error_code, None))
        };
        let standing = self.router.retry(step).await?;
        for (topic, count) in &self.divided {
            match self.router.leaders(topic).await {
                Ok(leaders) if leaders.len() > *count => return Ok(Standing::Outdated),
                // Another member must divide a topic that has replaced a pinned one.
                Err(error @ Error::Refused(_)) => return Err(error),
                _ => {}
            }
        }
        Ok(standing)
    }

    /// Commits offsets. The coordinator refuses those of an outdated member. The offsets of a
    /// [pinned](Router::pin_topic) topic do not go to a later topic with its name.
    pub async fn commit(&self, offsets: &ByTopic<Offset>) -> Result<Standing> {
        let step = async || {
            let result = self.try_commit(offsets).await;
            if result.as_ref().is_err_and(Error::is_retriable) {
                // A deleted topic gets the same error as one that the coordinator does not know yet.
                for topic in offsets.keys() {
                    self.router.topic(topic).await?;
                }
            }
            standing(result)
        };
        self.router.retry(step).await
    }

    /// Frees the partitions now, instead of at the end of the session.
    pub async fn leave(&self) -> Result<()> {
        if self.id.is_empty() {
            return Ok(());
        }
        // A dropped join would delay the request until the rebalance ends.
        self.router.disconnect();
        let request = LeaveGroupRequest::default()
            .with_group_id(string(self.group).into())
            .with_member_id(string(&self.id));
        let step = async || {
            let response = self.router.send(self.coordinator(), &request).await?;
            standing(check_group(self.group, response.error_code, None))
        };
        self.router.retry(step).await.map(drop)
    }

    fn coordinator(&self) -> To<'a> {
        To::Coordinator(self.group)
    }

    async fn try_commit(&self, offsets: &ByTopic<Offset>) -> Result<()> {
        let Self { router, group, .. } = *self;
        let version =
            router.version_in::<OffsetCommitRequest>(self.coordinator(), RequestMode::ById);
        let accepts_ids = version.await? >= COMMIT_BY_ID_VERSION;
        let names = offsets.keys().map(String::as_str);
        let mut ids = BTreeMap::from_iter(names.map(|name| (router.pinned_id(name), name)));
        let is_by_name = !accepts_ids || ids.keys().any(|id| id.is_zero());
        if is_by_name {
            ids.clear();
            self.confirm_topics(offsets).await?;
        }
        let results =
            group_offsets::commit_as(router, group, &self.id, self.generation, offsets, &ids);
        worst(results.await?.into_values().flat_map(BTreeMap::into_values))?;
        if is_by_name && let Err(Error::Refused(why)) = self.confirm_topics(offsets).await {
            return Err(Error::Refused(format!(
                "{why}. The last commit may have reached the new topic, so first run 'strandline groups reset' for group {group}"
            )));
        }
        Ok(())
    }

    async fn confirm_topics(&self, offsets: &ByTopic<Offset>) -> Result<()> {
        for topic in offsets.keys() {
            self.router.confirm_topic(self.coordinator(), topic).await?;
        }
        Ok(())
    }

    /// Returns `None` if the coordinator wants another attempt.
    async fn try_join(&mut self) -> Result<Option<Assignment>> {
        let request = self.join_request();
        let joined = self
            .router
            .call(self.coordinator(), &request, JOIN_TIMEOUT)
            .await?;
        match ErrorCode::from_code(joined.error_code) {
            Some(ErrorCode::None) => {
                self.id = joined.member_id.to_string();
                self.generation = joined.generation_id;
                return self.sync(&joined).await;
            }
            Some(ErrorCode::MemberIdRequired) => self.id = joined.member_id.to_string(),
            Some(ErrorCode::UnknownMemberId) if !self.id.is_empty() => self.id.clear(),
            Some(ErrorCode::RebalanceInProgress) => {}
            Some(ErrorCode::InvalidSessionTimeout)
                if self.session_timeout_ms == SESSION_TIMEOUT_MS =>
            {
                self.session_timeout_ms = USUAL_SESSION_TIMEOUT_MS;
            }
            Some(ErrorCode::InconsistentGroupProtocol) => {
                return Err(Error::Refused(format!(
                    "group {} has members that are no consumers, or that offer neither the assignor range nor roundrobin: stop them, or use another group",
                    self.group
                )));
            }
            _ => check_group(self.group, joined.error_code, None)?,
        }
        Ok(None)
    }

    fn join_request(&self) -> JoinGroupRequest {
        let subscription = encode_subscription(&self.topics);
        let protocols = assignors::NAMES.map(|name| {
            JoinGroupRequestProtocol::default()
                .with_name(string(name))
                .with_metadata(subscription.clone())
        });
        JoinGroupRequest::default()
            .with_group_id(string(self.group).into())
            .with_member_id(string(&self.id))
            .with_session_timeout_ms(self.session_timeout_ms)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_protocol_type(string(CONSUMER_PROTOCOL_TYPE))
            .with_protocols(protocols.into())
    }

    async fn sync(&mut self, joined: &JoinGroupResponse) -> Result<Option<Assignment>> {
        let request = SyncGroupRequest::default()
            .with_group_id(string(self.group).into())
            .with_member_id(string(&self.id))
            .with_generation_id(self.generation)
            .with_assignments(self.divide(joined).await?);
        let response = self
            .router
            .call(self.coordinator(), &request, JOIN_TIMEOUT)
            .await?;
        if standing(check_group(self.group, response.error_code, None))? == Standing::Outdated {
            return Ok(None);
        }
        if response.assignment.is_empty() {
            return Ok(Some(Assignment::new()));
        }
        let malformed = || {
            Error::Refused(format!(
                "the leader of group {} has sent a malformed assignment",
                self.group
            ))
        };
        assigned_partitions(&response.assignment)
            .map(Some)
            .ok_or_else(malformed)
    }

    /// Assigns the partitions of all members. Only the leader's response lists any.
    async fn divide(
        &mut self,
        joined: &JoinGroupResponse,
    ) -> Result<Vec<SyncGroupRequestAssignment>> {
        let members = Subscriptions::from_iter(joined.members.iter().map(|member| {
            let topics = subscribed_topics(&member.metadata).unwrap_or_default();
            (member.member_id.to_string(), topics)
        }));
        self.divided.clear();
        for topic in BTreeSet::from_iter(members.values().flatten()) {
            let count = match self.router.leaders(topic).await {
                Ok(leaders) => leaders.len(),
                Err(error @ Error::Refused(_)) => return Err(error),
                Err(error) if error.is_retriable() => return Err(error),
                // Another member may subscribe to a topic that is absent, or hidden from this user.
                Err(_) => 0,
            };
            self.divided.insert(topic.clone(), count);
        }
        let strategy = joined.protocol_name.as_deref().unwrap_or_default();
        let mut shares = assignors::assign(strategy, &members, &self.divided);
        let assignments = joined.members.iter().map(|member| {
            let share = shares.remove(member.member_id.as_str()).unwrap_or_default();
            SyncGroupRequestAssignment::default()
                .with_member_id(member.member_id.clone())
                .with_assignment(encode_assignment(&member.metadata, Vec::from_iter(share)))
        });
        Ok(assignments.collect())
    }
}

fn standing(result: Result<()>) -> Result<Standing> {
    use ErrorCode::{IllegalGeneration, RebalanceInProgress, UnknownMemberId};
    match result.as_ref().err().and_then(Error::code) {
        Some(RebalanceInProgress | IllegalGeneration | UnknownMemberId) => Ok(Standing::Outdated),
        _ => result.map(|()| Standing::Current),
    }
}
