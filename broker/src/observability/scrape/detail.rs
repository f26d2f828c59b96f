//! The levels of detail of the page, and how the samples of a topic's partitions become one.

use std::collections::BTreeMap;

use strandline_telemetry::Labels;

/// The smallest thing that has series of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Detail {
    #[default]
    Partition,
    Topic,
}

impl Detail {
    pub(crate) fn parse(name: &str) -> Option<Self> {
        match name {
            "partition" => Some(Self::Partition),
            "topic" => Some(Self::Topic),
            _ => None,
        }
    }

    /// Adds the partition to a topic's labels, if this level shows it.
    pub(super) fn labels(self, topic: Labels, partition: i32) -> Labels {
        match self {
            Self::Partition => topic.and("partition", partition),
            Self::Topic => topic,
        }
    }

    /// Combines the samples that have the same labels.
    pub(super) fn fold<'l, V: Copy>(
        self,
        samples: impl Iterator<Item = (&'l Labels, V)>,
        combine: impl Fn(V, V) -> V,
    ) -> Vec<(&'l Labels, V)> {
        if self == Self::Partition {
            return samples.collect();
        }
        let mut folded = BTreeMap::new();
        for (labels, value) in samples {
            folded
                .entry(labels)
                .and_modify(|total| *total = combine(*total, value))
                .or_insert(value);
        }
        folded.into_iter().collect()
    }
}
