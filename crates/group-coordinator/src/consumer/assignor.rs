//! The assignors, which give each partition of a subscribed topic to exactly one subscriber. As in
//! Kafka 4.4, they do not consider racks.
//!
//! Rules: N-2, N-26.

mod range;
mod uniform;

use std::collections::BTreeSet;

use strandline_types::TopicId;

use crate::records::Target;

/// A way to distribute partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assignor {
    /// Balances the number of partitions over all topics, and moves as few as possible.
    Uniform,
    /// Splits each topic into ranges, so that a member gets the same indexes of equal topics.
    Range,
}

/// The input of an assignor. Numbers are positions in these lists.
#[derive(Debug)]
pub(super) struct Problem<'a> {
    /// The id and the partition count of each subscribed topic.
    pub(super) topics: Vec<(TopicId, i32)>,
    /// The topics of each distinct subscription.
    pub(super) subscriptions: Vec<BTreeSet<usize>>,
    /// Sorted by member id.
    pub(super) members: Vec<Subscriber<'a>>,
}

#[derive(Debug)]
pub(super) struct Subscriber<'a> {
    pub(super) subscription: usize,
    pub(super) instance_id: Option<&'a str>,
    /// The previous target. It may contain any partitions, even those of other members.
    pub(super) previous: &'a Target,
}

impl Assignor {
    /// Returns the name in requests and settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// Returns the assignor with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut all = [Self::Uniform, Self::Range].into_iter();
        all.find(|assignor| assignor.name() == name)
    }

    /// Returns the target of each member.
    pub(super) fn assign(self, problem: &Problem<'_>) -> Vec<Target> {
        match self {
            Self::Uniform => uniform::assign(problem),
            Self::Range => range::assign(problem),
        }
    }
}

impl Problem<'_> {
    /// Returns the subscriptions that include each topic.
    fn subscriptions_by_topic(&self) -> Vec<Vec<usize>> {
        let mut by_topic = vec![Vec::new(); self.topics.len()];
        for (subscription, topics) in self.subscriptions.iter().enumerate() {
            for topic in topics {
                by_topic[*topic].push(subscription);
            }
        }
        by_topic
    }
}

#[cfg(test)]
mod tests;
