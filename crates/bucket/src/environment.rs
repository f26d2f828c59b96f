//! The environment variables that hold credentials and defaults for a store.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::str::FromStr;

/// A set of environment variables. An empty variable counts as not set.
#[derive(Clone)]
pub struct Environment(BTreeMap<String, String>);

impl Environment {
    /// Returns the variables of this process.
    pub fn of_process() -> Self {
        std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .collect()
    }

    pub(crate) fn get(&self, name: &str) -> Option<String> {
        self.0.get(name).cloned()
    }

    pub(crate) fn has_any(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.0.contains_key(*name))
    }

    /// Returns those of `names` that are set, with their values.
    pub(crate) fn select(&self, names: &[&str]) -> HashMap<String, String> {
        let entry = |name: &&str| Some(((*name).to_owned(), self.get(name)?));
        names.iter().filter_map(entry).collect()
    }

    /// Returns whether a variable is true, or `None` if it is not set.
    pub(crate) fn flag(&self, name: &str) -> Option<bool> {
        let value = self.0.get(name)?.to_ascii_lowercase();
        Some(matches!(value.trim(), "true" | "1" | "on" | "yes" | "y"))
    }

    /// Returns the variables that start with `prefix` and are settings of `object_store`.
    pub(crate) fn settings<K: FromStr>(&self, prefix: &str) -> impl Iterator<Item = (K, &str)> {
        self.0
            .iter()
            .filter(move |(name, _)| name.starts_with(prefix))
            .filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, &**value)))
    }
}

impl<S: Into<String>> FromIterator<(S, S)> for Environment {
    fn from_iter<I: IntoIterator<Item = (S, S)>>(variables: I) -> Self {
        let owned = |(name, value): (S, S)| -> (String, String) { (name.into(), value.into()) };
        let all = variables.into_iter().map(owned);
        Self(all.filter(|(_, value)| !value.is_empty()).collect())
    }
}

// The values may be secret.
impl fmt::Debug for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Environment").finish_non_exhaustive()
    }
}
