//! Gets the last records of deleted topics into a cut. Rules: H-10.
//!
//! Each in-sync replica keeps its log. The cut coordinator asks for their ends, and the broker with the longest
//! log uploads what the bucket lacks. The logs go once a committed cut has the whole topic.

use std::collections::{HashMap, HashSet};

use strandline_config::BrokerConfig;
use strandline_cut::Cut;
use strandline_hosting::saved_config;
use strandline_metadata::{Image, KeptTopicRecord};
use strandline_types::{BrokerId, LeaderEpoch, TopicId};

use crate::coordinator::capture::Attempt;
use crate::messages::Step;

type Key = (TopicId, i32);

/// Returns the partitions of a deleted topic whose last records the cut may lack, with their holders.
pub fn unfinished<'a>(
    kept: &'a KeptTopicRecord,
    cut: &'a Cut,
) -> impl Iterator<Item = (i32, LeaderEpoch, &'a [BrokerId])> {
    let all = (0..).zip(kept.leader_epochs.iter().zip(&kept.holders));
    let all = all.map(|(index, (epoch, holders))| (index, *epoch, &holders[..]));
    all.filter(|(index, epoch, _)| {
        !cut.log(kept.topic_id, *index)
            .is_some_and(|log| log.is_final_in(*epoch))
    })
}

/// Remembers the partitions whose logs no holder has, each with the epoch of its deletion.
#[derive(Debug, Default)]
pub(super) struct Search(HashSet<(Key, LeaderEpoch)>);

impl Search {
    /// Returns the broker with the longest log for each deleted partition that has one.
    pub(super) async fn find(
        &mut self,
        attempt: &Attempt<'_>,
        image: &Image,
        cut: &Cut,
        config: &BrokerConfig,
    ) -> Vec<(BrokerId, Key)> {
        self.0
            .retain(|entry| image.undo().topic(entry.0.0).is_some());
        let mut wanted = Vec::new();
        let mut asked = HashMap::<_, Vec<_>>::new();
        for kept in image.undo().topics() {
            let open = unfinished(kept, cut)
                .map(|(index, epoch, holders)| ((kept.topic_id, index), epoch, holders));
            let open: Vec<_> = open
                .filter(|tail| !self.0.contains(&(tail.0, tail.1)))
                .collect();
            if !open.is_empty() && saved_config(kept, config).is_some() {
                wanted.extend(open);
            }
        }
        for (key, _, holders) in &wanted {
            holders
                .iter()
                .for_each(|id| asked.entry(*id).or_default().push(*key));
        }
        let step = |(id, partitions)| {
            (
                id,
                Step::Tails {
                    offset: image.offset(),
                    partitions,
                },
            )
        };
        let mut ends = HashMap::new();
        for (id, reply) in attempt.on_some(asked.into_iter().map(step)).await {
            ends.extend(
                reply
                    .tails
                    .into_iter()
                    .map(|(topic, index, end)| ((id, (topic, index)), end)),
            );
        }
        let mut found = Vec::new();
        for (key, epoch, holders) in wanted {
            let end_of = |id: &BrokerId| ends.get(&(*id, key)).copied();
            let longest = holders
                .iter()
                .filter_map(|id| Some((end_of(id)??, *id)))
                .max();
            // A silent holder may have what a shortened log lacks.
            let is_awaited =
                |id: &BrokerId| end_of(id).is_none() && image.cluster().broker(*id).is_some();
            let longest = longest
                .filter(|candidate| candidate.0.is_intact || !holders.iter().any(is_awaited));
            found.extend(longest.map(|candidate| (candidate.1, key)));
            if holders.iter().all(|id| end_of(id) == Some(None)) {
                self.0.insert((key, epoch));
            }
        }
        found
    }
}

/// Returns the step that removes the logs which `cut` has made unnecessary.
pub(super) fn covered(image: &Image, cut: &Cut) -> Step {
    let all = image
        .undo()
        .topics()
        .filter(|topic| !topic.holders.is_empty() && unfinished(topic, cut).next().is_none());
    let ends = |id| {
        Vec::from_iter(
            cut.topics
                .get(id)
                .into_iter()
                .flat_map(|topic| &topic.partitions)
                .map(|log| log.end_offset),
        )
    };
    Step::Covered(
        all.map(|topic| (topic.topic_id, topic.window.since_ms, ends(&topic.topic_id)))
            .collect(),
    )
}
