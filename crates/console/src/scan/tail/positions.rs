//! The cursor of a tail: the topic's id, and then each partition's index and next offset.

use std::collections::BTreeMap;

use strandline_types::{Offset, TopicId};

/// The next offset of each partition.
pub(super) type Positions = BTreeMap<i32, Offset>;

pub(super) fn format(topic: TopicId, positions: &Positions) -> String {
    let each = positions.iter();
    let pairs = String::from_iter(each.map(|(index, next)| format!(".{index}_{next}")));
    format!("{topic}{pairs}")
}

/// Returns `None` unless the cursor has these partitions. With `has_all`, it may lack those that were added since.
pub(super) fn parse(
    cursor: &str,
    topic: TopicId,
    indexes: &[i32],
    has_all: bool,
) -> Option<Positions> {
    let mut positions = Positions::new();
    let mut expected = indexes.iter();
    for pair in cursor.strip_prefix(&format!("{topic}."))?.split('.') {
        let index = *expected.next()?;
        let next = pair.strip_prefix(&format!("{index}_"))?.parse().ok()?;
        positions.insert(index, (0..Offset::MAX).contains(&next).then_some(next)?);
    }
    (has_all || expected.next().is_none()).then_some(positions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_fits_only_its_topic_and_its_partitions() {
        let topic = TopicId(Default::default());
        let positions = Positions::from([(0, 7), (1, 0)]);
        let cursor = format(topic, &positions);
        assert_eq!(parse(&cursor, topic, &[0, 1], false).unwrap(), positions);
        assert_eq!(parse(&cursor, topic, &[0, 1, 2], true).unwrap(), positions);
        for indexes in [&[0][..], &[0, 2], &[0, 1, 2]] {
            assert_eq!(parse(&cursor, topic, indexes, false), None);
        }
        for wrong in [format!("x{cursor}"), cursor.replace("_7", "_-7")] {
            assert_eq!(parse(&wrong, topic, &[0, 1], true), None);
        }
    }
}
