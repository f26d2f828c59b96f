//! Suggests a known setting name for a misspelt one.

/// Longest name that is compared, in bytes.
const LONGEST_NAME: usize = 100;

/// Returns the most similar of `names`, if any is close enough. A candidate must be within two
/// edits of `name`, contain all its words, or be at least two thirds identical. An edit inserts,
/// deletes or replaces a character, or swaps two adjacent ones.
pub(crate) fn suggest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // Such a long name is not a typo, and comparing it would be expensive.
    if name.len() > LONGEST_NAME {
        return None;
    }
    // Compare case-insensitively.
    let name = name.to_ascii_lowercase();
    let names: Vec<&str> = names.collect();
    let closest = names
        .iter()
        .map(|other| (strsim::osa_distance(&name, other), *other))
        .min();
    let (edits, closest) = closest?;
    if edits <= 2 {
        return Some(closest);
    }
    let longer = names.into_iter().filter(|other| has_words(other, &name));
    let near = (edits * 3 <= closest.len().max(name.len())).then_some(closest);
    longer.min_by_key(|other| other.len()).or(near)
}

/// Returns `true` if `short` has at least two words and `long` contains them in the same order.
fn has_words(long: &str, short: &str) -> bool {
    let mut words = long.split('.');
    short.contains('.')
        && short
            .split('.')
            .all(|word| words.any(|other| other == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_name_is_found() {
        let names = || ["num.partitions", "log.retention.ms", "log.retention.bytes"].into_iter();
        assert_eq!(suggest("num.partition", names()), Some("num.partitions"));
        assert_eq!(suggest("NUM.PARTITIONS", names()), Some("num.partitions"));
        assert_eq!(
            suggest("log.retnetion.ms", names()),
            Some("log.retention.ms")
        );
        assert_eq!(suggest("log.bytes", names()), Some("log.retention.bytes"));
        assert_eq!(suggest("completely.else", names()), None);
        assert_eq!(suggest("log", names()), None);
        assert_eq!(
            suggest("cask", ["acks"].into_iter()),
            Some("acks"),
            "a swap is one edit"
        );
    }
}
