//! Parses lists of throttled replicas: `partition:broker` entries, or `*` for all. Rules: R-19.

use strandline_types::BrokerId;

/// Describes the allowed values in errors and in the reference page.
pub(crate) const ALLOWED: &str = "LIST of `partition:broker`, or `*`";

/// Returns `true` if the list includes this broker's replica of the partition.
pub fn lists_replica(list: &[String], partition: i32, broker: BrokerId) -> bool {
    list.iter()
        .any(|entry| entry == "*" || parse(entry) == Some((partition, broker.0)))
}

pub(crate) fn is_list(text: &str) -> bool {
    let is_entry = |entry: &str| entry.trim().is_empty() || parse(entry).is_some();
    text == "*" || text.split(',').all(is_entry)
}

fn parse(entry: &str) -> Option<(i32, i32)> {
    let (partition, broker) = entry.trim().split_once(':')?;
    let ids = (partition.parse().ok()?, broker.parse().ok()?);
    (ids.0 >= 0 && ids.1 >= 0).then_some(ids)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_names_single_replicas_or_all() {
        assert!(["", "*", "0:1, 12:3"].into_iter().all(is_list));
        assert!(!["0", "0:1,*", "a:b", "-1:2"].into_iter().any(is_list));
        let lists = |entry: &str| lists_replica(&[entry.to_owned()], 1, BrokerId(2));
        assert_eq!(["*", "1:2", "2:1"].map(lists), [true, true, false]);
    }
}
