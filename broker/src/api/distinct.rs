//! Removes duplicate entries from a request, so that repeating an entry cannot inflate the
//! response.

use std::collections::HashSet;
use std::hash::Hash;

/// Keeps the first item for each key, in the original order.
pub(super) fn distinct<T, K: Eq + Hash>(
    items: impl IntoIterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> impl Iterator<Item = T> {
    let mut seen = HashSet::new();
    items.into_iter().filter(move |item| seen.insert(key(item)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_first_item_per_key_in_order() {
        let items = [(2, 'a'), (1, 'b'), (2, 'c'), (3, 'd'), (1, 'e')];
        let left: Vec<_> = distinct(items, |item| item.0).collect();
        assert_eq!(left, [(2, 'a'), (1, 'b'), (3, 'd')]);
    }
}
