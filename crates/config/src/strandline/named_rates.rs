//! Parses the settings that give users or groups a rate, such as `alice:100,*:0.5`.

use std::collections::HashMap;

/// The name that stands for every user without an entry.
const DEFAULT: &str = "*";

/// Rates per second, by name.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NamedRates(HashMap<String, f64>);

impl NamedRates {
    /// Returns `None` if the text is invalid. A comma ends an entry only after a number, because
    /// the name from a certificate contains commas.
    pub fn parse(text: &str) -> Option<Self> {
        let mut rates = HashMap::new();
        let mut start = 0;
        for end in text
            .match_indices(',')
            .map(|(at, _)| at)
            .chain([text.len()])
        {
            let (name, rate) = text[start..end].rsplit_once(':').unwrap_or_default();
            let Ok(rate) = rate.trim().parse::<f64>() else {
                continue;
            };
            let is_valid = rate.is_finite() && rate > 0.0 && !name.trim().is_empty();
            if !is_valid || rates.insert(name.trim().to_owned(), rate).is_some() {
                return None;
            }
            start = text.len().min(end + 1);
        }
        text[start..].trim().is_empty().then_some(Self(rates))
    }

    /// Returns the rate of a name, or the default rate.
    pub fn of(&self, name: &str) -> Option<f64> {
        self.0.get(name).or_else(|| self.0.get(DEFAULT)).copied()
    }

    /// Returns the names that have an entry.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

pub(crate) fn is_user_rates(text: &str) -> bool {
    NamedRates::parse(text).is_some()
}

/// Groups have no default, because every broker would have to track the members of all groups.
pub(crate) fn is_group_rates(text: &str) -> bool {
    NamedRates::parse(text).is_some_and(|rates| rates.of(DEFAULT).is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_may_contain_commas_and_colons_and_precede_the_default() {
        let rates = NamedRates::parse("CN=a,OU=b:7, x:y:0.5,*:2").unwrap();
        let found = ["CN=a,OU=b", "x:y", "other"].map(|name| rates.of(name));
        assert_eq!(found, [Some(7.0), Some(0.5), Some(2.0)]);
    }

    #[test]
    fn invalid_entries_and_a_default_for_groups_are_rejected() {
        for text in ["a", "a:", ":1", "a:0", "a:-1", "a:inf", "a:1,b", "a:1,a:2"] {
            assert!(!is_user_rates(text), "{text}");
        }
        assert!(is_group_rates("") && is_group_rates("a:1") && !is_group_rates("*:1"));
    }
}
