//! The topics that the regular expressions of a consumer group match.
//!
//! Each viewer has its own result, so that a member gets only topics that it may describe. Kafka's
//! record has no viewers. It stores the union, which the next coordinator uses for each member
//! until that member's first heartbeat.
//!
//! Rules: N-3.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::group::ConsumerGroup;
use super::messages::MatchedTopics;
use crate::records::{ConsumerKey, Matches, Subscription};

impl ConsumerGroup {
    pub(crate) fn matches_for(&self, regex: &str, viewer: &str) -> Option<&Matches> {
        self.matches.get(regex)?.get(viewer)
    }

    /// Returns the topics that the subscription's expression matches.
    pub(super) fn matched(&self, subscription: &Subscription) -> Option<&BTreeSet<String>> {
        let matches = self.matches_for(&subscription.regex, &subscription.viewer)?;
        Some(&matches.topics)
    }

    /// Stores the result for a member's subscription. Returns true if it has other topics now.
    pub(super) fn set_matches(
        &mut self,
        subscription: &Subscription,
        matched: MatchedTopics,
        now_ms: i64,
    ) -> bool {
        let old = self.matches_for(&subscription.regex, &subscription.viewer);
        // Two heartbeats may have searched different versions of the metadata at the same time.
        let is_outdated = old.is_some_and(|old| old.names_version > matched.names_version);
        if is_outdated || matched.regex != subscription.regex {
            return false;
        }
        let is_changed = old.is_none_or(|old| old.topics != matched.topics);
        let regex: Arc<str> = matched.regex.into();
        if is_changed {
            self.changed.insert(ConsumerKey::Regex(Arc::clone(&regex)));
        }
        let matches = Matches {
            topics: matched.topics,
            names_version: matched.names_version,
            timestamp_ms: now_ms,
        };
        let by_viewer = self.matches.entry(regex).or_default();
        by_viewer.insert(subscription.viewer.clone(), matches);
        is_changed
    }

    /// Drops the result of a subscription that has ended, unless another subscription needs it.
    pub(super) fn drop_matches(&mut self, ended: &Subscription) {
        let Some(by_viewer) = self.matches.get_mut(&*ended.regex) else {
            return;
        };
        let mut others = self.subscriptions.keys();
        if others.any(|other| other.regex == ended.regex && other.viewer == ended.viewer) {
            return;
        }
        by_viewer.remove(&ended.viewer);
        if by_viewer.is_empty() {
            self.matches.remove(&*ended.regex);
        }
        self.changed
            .insert(ConsumerKey::Regex(ended.regex.as_str().into()));
    }

    /// Returns the value of an expression's record.
    pub(super) fn stored_matches(&self, regex: &str) -> Option<Matches> {
        let mut results = self.matches.get(regex)?.values();
        let mut union = results.next()?.clone();
        for topic in results.flat_map(|result| &result.topics) {
            if !union.topics.contains(topic) {
                union.topics.insert(topic.clone());
            }
        }
        Some(union)
    }
}
