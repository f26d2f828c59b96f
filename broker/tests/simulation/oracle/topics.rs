//! The topics of a history.

use std::fmt;
use std::time::Duration;

use crate::world::DAY;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Topic {
    pub(crate) name: &'static str,
    pub(crate) partitions: i32,
    /// `None` keeps the records forever.
    pub(crate) retention: Option<Duration>,
    pub(crate) is_compacted: bool,
    pub(crate) settings: &'static [(&'static str, &'static str)],
}

const PLAIN: Topic = Topic {
    name: "",
    partitions: 1,
    retention: None,
    is_compacted: false,
    settings: &[],
};

/// It has transactions, a group, a queue and searches.
pub(crate) const EVENTS: Topic = Topic {
    name: "events",
    partitions: 2,
    retention: Some(DAY.saturating_mul(14)),
    settings: &[("strandline.index", "key")],
    ..PLAIN
};
pub(crate) const STATE: Topic = Topic {
    name: "state",
    is_compacted: true,
    ..PLAIN
};
const LOCAL: Topic = Topic {
    name: "local",
    settings: &[("remote.storage.enable", "false")],
    ..STATE
};
pub(crate) const ROWS: Topic = Topic {
    name: "rows",
    settings: &[("strandline.table.format", "parquet")],
    ..PLAIN
};
/// The operator trims it, and deletes it by mistake. Only its second partition has transactions.
pub(crate) const BRIEF: Topic = Topic {
    name: "brief",
    partitions: 2,
    retention: Some(DAY.saturating_mul(5)),
    ..PLAIN
};
pub(crate) const TOPICS: [&Topic; 5] = [&EVENTS, &STATE, &LOCAL, &ROWS, &BRIEF];

impl Topic {
    pub(crate) const fn place(&'static self, partition: i32) -> Place {
        Place {
            topic: self,
            partition,
        }
    }
}

/// A partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) topic: &'static Topic,
    pub(crate) partition: i32,
}

impl Place {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let places = |topic: &'static Topic| (0..topic.partitions).map(|index| topic.place(index));
        TOPICS.into_iter().flat_map(places)
    }
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic.name, self.partition)
    }
}
