//! Limits the size of the group metrics. Clients choose the ids and the number of groups, and the
//! page repeats an id in six series for each committed offset.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::observability::scrape::lag::positions::Group;

/// The size of the series of all committed offsets. It suffices for about 200,000 offsets.
pub(super) const MAX_BYTES: usize = 128 << 20;
const MAX_ID_BYTES: usize = 255;
const SERIES_PER_OFFSET: usize = 6;
/// The size of a line without its group id and topic.
const LINE_BYTES: usize = 80;

/// Returns the limit for a broker with this much memory.
pub(super) fn max_bytes(memory_bytes: u64) -> usize {
    usize::try_from(memory_bytes / 16).map_or(MAX_BYTES, |bytes| bytes.min(MAX_BYTES))
}

/// Shortens long ids, and removes the offsets of groups until the rest fits into `max_bytes`: first
/// those of the longest-idle groups, and then those of the largest. Reorders the groups.
pub(super) fn apply(groups: &mut [Group], mut max_bytes: usize) {
    for group in groups.iter_mut().filter(|g| g.id.len() > MAX_ID_BYTES) {
        let mut hasher = DefaultHasher::new();
        group.id.hash(&mut hasher);
        let start: String = group.id.chars().take(60).collect();
        group.id = format!("{start}…{:016x}", hasher.finish()).into();
    }
    groups.sort_by_cached_key(|group| (group.idle_days, bytes(group)));
    for group in groups {
        match max_bytes.checked_sub(bytes(group)) {
            Some(left) => max_bytes = left,
            None => group.omitted = std::mem::take(&mut group.positions).len(),
        }
    }
}

fn bytes(group: &Group) -> usize {
    let topics = group.positions.iter().map(|at| at.topic.len());
    let lines = topics.map(|topic| topic + group.id.len() + LINE_BYTES);
    lines.sum::<usize>() * SERIES_PER_OFFSET
}

#[cfg(test)]
mod tests {
    use strandline_group_coordinator::GroupState;
    use strandline_types::TopicId;

    use super::*;
    use crate::observability::scrape::lag::positions::Position;

    fn group(id: &str, offsets: i32) -> Group {
        Group {
            group_type: "classic",
            omitted: 0,
            id: id.into(),
            state: GroupState::Empty,
            members: 0,
            idle_days: 0,
            positions: (0..offsets)
                .map(|index| Position::new("t".into(), TopicId::ZERO, index, Some(0)))
                .collect(),
        }
    }

    #[test]
    fn a_huge_group_does_not_displace_the_others() {
        let mut groups = [group("huge", 20), group("small", 2)];
        apply(&mut groups, 10_500);
        assert_eq!([groups[0].omitted, groups[1].omitted], [0, 20]);
        assert_eq!((&*groups[0].id, groups[0].positions.len()), ("small", 2));
    }

    #[test]
    fn idle_groups_do_not_displace_a_larger_live_one() {
        let idle = |id, idle_days| Group {
            idle_days,
            ..group(id, 2)
        };
        let mut groups = [idle("old", 90), idle("young", 8), group("live", 18)];
        apply(&mut groups, 10_500);
        let omitted = groups.map(|group| (group.id.to_string(), group.omitted));
        let expected = [("live", 0), ("young", 0), ("old", 2)];
        assert_eq!(omitted, expected.map(|(id, count)| (id.to_owned(), count)));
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
