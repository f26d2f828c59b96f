//! The input of an assignor: the topics, and the members with their current partitions.

use std::collections::BTreeSet;

use strandline_types::TopicId;

use crate::records::Target;

/// The input of an assignor. Numbers are positions in these lists.
#[derive(Debug)]
pub(crate) struct Problem<'a> {
    /// The id and the partition count of each subscribed topic.
    pub(crate) topics: Vec<(TopicId, i32)>,
    /// The topics of each distinct subscription.
    pub(crate) subscriptions: Vec<BTreeSet<usize>>,
    /// Sorted by member id.
    pub(crate) members: Vec<Subscriber<'a>>,
}

#[derive(Debug)]
pub(crate) struct Subscriber<'a> {
    pub(crate) subscription: usize,
    pub(crate) instance_id: Option<&'a str>,
    /// The previous target. It may contain any partitions, even those of other members.
    pub(crate) previous: &'a Target,
}

impl Problem<'_> {
    /// Returns the subscriptions that include each topic.
    pub(super) fn subscriptions_by_topic(&self) -> Vec<Vec<usize>> {
        let mut by_topic = vec![Vec::new(); self.topics.len()];
        for (subscription, topics) in self.subscriptions.iter().enumerate() {
            for topic in topics {
                by_topic[*topic].push(subscription);
            }
        }
        by_topic
    }
}
