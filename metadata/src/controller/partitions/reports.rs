//! Collects the log ends that the replicas of leaderless partitions have reported.

use std::collections::BTreeMap;

use strandline_replication::LogEnd;
use strandline_types::{BrokerId, Offset, TopicId};

use crate::controller::partitions::ReplicaEnd;
use crate::image::Image;

/// An automatic unclean election stops waiting for silent replicas once another has repeated its
/// report this often. A replica reports every second, unless its log is offline.
const MAX_REPEATS: u32 = 5;

/// The current reports about one partition.
#[derive(Default)]
pub(super) struct Reports {
    pub(super) ends: BTreeMap<BrokerId, LogEnd>,
    pub(super) has_disk: bool,
    is_overdue: bool,
}

impl Reports {
    /// A log whose records are all deleted has no epoch. It takes that of the shorter logs, which would use its
    /// offsets again. Above the lowest end of a rewind, its offsets may be those of an abandoned history.
    fn rank_trimmed(&mut self, rewound_to: Option<Offset>) {
        let all: Vec<_> = self.ends.values().copied().collect();
        for end in self.ends.values_mut().filter(|end| end.epoch < 0) {
            if rewound_to.is_none_or(|rewound_end| end.offset <= rewound_end) {
                let shorter = all.iter().filter(|other| other.offset < end.offset);
                end.epoch = shorter.map(|other| other.epoch).max().unwrap_or(end.epoch);
            }
        }
    }

    pub(super) fn awaits_any(&self, rivals: &[BrokerId]) -> bool {
        !self.is_overdue && rivals.iter().any(|id| !self.ends.contains_key(id))
    }
}

pub(super) fn current_reports(
    image: &Image,
    ends: &[(BrokerId, i64, ReplicaEnd)],
) -> BTreeMap<(TopicId, i32), Reports> {
    let mut known = BTreeMap::<_, Reports>::new();
    for (from, epoch, report) in ends {
        let broker = image.cluster().broker(*from);
        let topic = image.topics().by_id(report.topic_id);
        let partition = topic.and_then(|topic| topic.partition(report.partition));
        let is_current = broker.is_some_and(|broker| broker.epoch == *epoch)
            && partition
                .is_some_and(|partition| partition.partition_epoch == report.partition_epoch);
        if is_current {
            let end = LogEnd {
                epoch: report.epoch,
                offset: report.offset,
            };
            let reports = known
                .entry((report.topic_id, report.partition))
                .or_default();
            reports.ends.insert(*from, end);
            reports.has_disk |= !report.is_emptied;
            reports.is_overdue |= report.repeats >= MAX_REPEATS && image.cluster().is_alive(*from);
        }
    }
    for ((id, index), reports) in &mut known {
        reports.rank_trimmed(image.rewind_history().lowest_end_after(*id, *index, 0));
    }
    known
}
