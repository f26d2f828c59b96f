//! Limits the size of the group metrics. Clients choose the ids and the number of groups, and the
//! page repeats an id in six series for each committed offset.

use std::hash::{DefaultHasher, Hash, Hasher};

use strandline_group_coordinator::GroupSummary;

/// The size of the series of all committed offsets. It suffices for about 200,000 offsets.
pub(super) const MAX_BYTES: usize = 128 << 20;
const MAX_ID_BYTES: usize = 255;
const SERIES_PER_OFFSET: usize = 6;
/// The size of a line without its group id and topic.
const LINE_BYTES: usize = 80;

/// Returns the limit for a broker with this much memory.
pub(super) fn max_bytes(memory_bytes: u64) -> usize {
    usize::try_from(memory_bytes / 16).map_or(MAX_BYTES, |it| it.min(MAX_BYTES))
}

/// Shortens long ids, and removes the offsets of the largest groups until the rest fits into
/// `max_bytes`. Reorders the groups, and returns the number of offsets that each one has lost.
pub(super) fn apply(groups: &mut [GroupSummary], mut max_bytes: usize) -> Vec<usize> {
    for group in groups.iter_mut().filter(|g| g.id.len() > MAX_ID_BYTES) {
        let mut hasher = DefaultHasher::new();
        group.id.hash(&mut hasher);
        let start: String = group.id.chars().take(60).collect();
        group.id = format!("{start}…{:016x}", hasher.finish()).into();
    }
    groups.sort_by_cached_key(bytes);
    let fit = |group: &mut GroupSummary| match max_bytes.checked_sub(bytes(group)) {
        Some(left) => {
            max_bytes = left;
            0
        }
        None => std::mem::take(&mut group.offsets).len(),
    };
    groups.iter_mut().map(fit).collect()
}

fn bytes(group: &GroupSummary) -> usize {
    let topics = group.offsets.iter().map(|(topic, _, _)| topic.len());
    let lines = topics.map(|topic| topic + group.id.len() + LINE_BYTES);
    lines.sum::<usize>() * SERIES_PER_OFFSET
}

#[cfg(test)]
mod tests {
    use strandline_group_coordinator::GroupState;

    use super::*;

    fn group(id: &str, offsets: i32) -> GroupSummary {
        GroupSummary {
            group_type: "classic",
            share_partitions: Vec::new(),
            id: id.into(),
            state: GroupState::Empty,
            members: 0,
            offsets: (0..offsets).map(|index| ("t".into(), index, 0)).collect(),
        }
    }

    #[test]
    fn a_huge_group_does_not_displace_the_others() {
        let mut groups = [group("huge", 20), group("small", 2)];
        assert_eq!(apply(&mut groups, 10_500), [0, 20]);
        assert_eq!((&*groups[0].id, groups[0].offsets.len()), ("small", 2));
    }

    #[test]
    fn long_ids_become_short_and_stay_distinct() {
        let long = "é".repeat(10_000);
        let mut groups = [group(&format!("{long}a"), 1), group(&format!("{long}b"), 1)];
        apply(&mut groups, MAX_BYTES);
        assert!(groups[0].id.len() < MAX_ID_BYTES);
        assert_ne!(groups[0].id, groups[1].id);
    }
}
