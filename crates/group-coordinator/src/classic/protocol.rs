//! Protocol selection and subscribed topics of a classic group.
//!
//! Rules: G-1, G-7, G-33, G-59.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;

use super::group::ClassicGroup;
use super::member::Member;
use crate::query::GroupState;
use crate::subscription::{CONSUMER_PROTOCOL_TYPE, topic_names};
use crate::subscription_limit::distinct;

impl ClassicGroup {
    /// Returns true if the protocol type matches and at least one of `protocols` is supported by
    /// all members (G-1).
    pub(crate) fn accepts_protocols(&self, kind: &str, protocols: &[(String, Bytes)]) -> bool {
        if self.members.is_empty() {
            return !kind.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(kind)
            && protocols.iter().any(|(name, _)| self.is_candidate(name))
    }

    fn is_candidate(&self, protocol: &str) -> bool {
        self.members
            .values()
            .all(|member| member.supports(protocol))
    }

    /// Selects the protocol with the most votes (G-7). In a tie, the protocol with the oldest voter
    /// wins. Returns `None` if the group has no members.
    pub(crate) fn select_protocol(&self) -> Option<String> {
        let first = self.members.values().next()?;
        let candidates: BTreeSet<&str> = first.protocols.iter().map(|(name, _)| &**name).collect();
        let candidates: BTreeSet<&str> = candidates
            .into_iter()
            .filter(|name| self.is_candidate(name))
            .collect();
        let mut voters: Vec<&Member> = self.members.values().collect();
        voters.sort_by_key(|member| member.joined_order);
        let mut votes: Vec<(&str, usize)> = Vec::new();
        for member in voters {
            let mut names = member.protocols.iter().map(|(name, _)| &**name);
            let Some(choice) = names.find(|name| candidates.contains(name)) else {
                continue;
            };
            match votes.iter_mut().find(|(name, _)| *name == choice) {
                Some((_, count)) => *count += 1,
                None => votes.push((choice, 1)),
            }
        }
        // `max_by_key` returns the last maximum, so reverse the order to get the first.
        votes
            .into_iter()
            .rev()
            .max_by_key(|(_, count)| *count)
            .map(|(name, _)| name.to_owned())
    }

    /// Returns true for the protocol type `consumer`. The coordinator parses metadata only for this
    /// type (G-33).
    pub(crate) fn is_consumer(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    pub(super) fn compute_subscribed(&self) -> Option<BTreeSet<String>> {
        if !self.is_consumer() {
            return None;
        }
        let mut topics = HashSet::new();
        for member in self.members.values() {
            let protocol = self.protocol_name.as_deref()?;
            let (_, metadata) = member.protocols.iter().find(|(name, _)| name == protocol)?;
            topics.extend(topic_names(metadata)?);
        }
        Some(topics.into_iter().map(str::to_owned).collect())
    }

    /// Returns the topics that the current generation subscribes to, if they are known.
    pub(crate) fn subscribed(&self) -> Option<&BTreeSet<String>> {
        self.subscribed.as_ref()
    }

    /// Returns the topics that the members are known to subscribe to, also before their generation begins.
    pub(crate) fn topics_of_members(&self) -> Cow<'_, BTreeSet<String>> {
        if let Some(topics) = &self.subscribed
            && self.state() != GroupState::PreparingRebalance
        {
            return Cow::Borrowed(topics);
        }
        let members = self.members.values().filter(|_| self.is_consumer());
        let lists = members.filter_map(|member| topic_names(&member.protocols.first()?.1));
        Cow::Owned(
            distinct(lists.flatten())
                .into_iter()
                .map(str::to_owned)
                .collect(),
        )
    }

    /// Returns true if the group subscribes to `topic`. A consumer group with unknown subscriptions
    /// counts as subscribed to all topics (G-59).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed {
            Some(topics) => topics.contains(topic),
            None => self.is_consumer(),
        }
    }
}
