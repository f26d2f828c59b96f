//! The JAAS entries that refer to files. A running node reads these files again.

use std::collections::BTreeMap;
use std::fmt;

use crate::error::ConfigError;
use crate::layers::Layers;
use crate::listener_overrides::listener_override;
use crate::providers::Providers;
use crate::reader::Given;
use crate::value::Secret;

pub(crate) const JAAS_CONFIG: &str = "sasl.jaas.config";
const FIXED_LOGIN: &str = "the controller listener loads its login only at a start, and the other nodes reject a new one: \
    restore it before this node restarts, and see docs/reference/access-control.md";

/// The static JAAS entries with references, by the prefix of their names.
#[derive(Clone, Default)]
pub(crate) struct ReferencedLogins {
    pub(crate) providers: Providers,
    entries: BTreeMap<Option<String>, Entry>,
}

#[derive(Clone)]
struct Entry {
    name: String,
    /// The value with its references.
    unresolved: Given,
}

/// The new value of a JAAS entry whose files have changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangedLogin {
    /// The setting's name, including its prefix.
    pub name: String,
    value: Secret,
}

impl ReferencedLogins {
    /// Notes an entry. `unresolved` is `None` if it has no reference. A later entry wins.
    pub(crate) fn note(&mut self, name: &str, unresolved: Option<Given>) {
        let prefix = prefix_of(name);
        let name = name.to_owned();
        match unresolved {
            Some(unresolved) => self.entries.insert(prefix, Entry { name, unresolved }),
            None => self.entries.remove(&prefix),
        };
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the entries that differ from `layers`. A change for the listener `controller` is an error.
    pub(crate) fn reread(
        &self,
        layers: &Layers,
        controller: Option<&str>,
    ) -> Vec<Result<ChangedLogin, ConfigError>> {
        let mut changes = Vec::new();
        for (prefix, Entry { name, unresolved }) in &self.entries {
            let current = match prefix {
                None => layers.given.get(JAAS_CONFIG),
                Some(prefix) => layers.per_listener.get(&(prefix.clone(), JAAS_CONFIG)),
            };
            let is_fixed = prefix
                .as_ref()
                .is_some_and(|prefix| prefix.split('.').next() == controller);
            let unusable = |reason| ConfigError::Unresolved {
                name: name.clone(),
                origin: unresolved.origin.clone(),
                reason,
            };
            match self.providers.resolve(&unresolved.text) {
                Ok(value) if current.is_none_or(|current| current.text == value) => {}
                Ok(_) if is_fixed => changes.push(Err(unusable(FIXED_LOGIN.to_owned()))),
                Ok(value) => changes.push(Ok(ChangedLogin {
                    name: name.clone(),
                    value: value.into(),
                })),
                Err(reason) => changes.push(Err(unusable(reason))),
            }
        }
        changes
    }
}

impl ChangedLogin {
    pub(crate) fn apply(&self, layers: &mut Layers) {
        let current = match prefix_of(&self.name) {
            None => layers.given.get_mut(JAAS_CONFIG),
            Some(prefix) => layers.per_listener.get_mut(&(prefix, JAAS_CONFIG)),
        };
        if let Some(current) = current {
            self.value.expose().clone_into(&mut current.text);
        }
    }
}

impl fmt::Debug for ReferencedLogins {
    /// Prints only the names because values may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.entries.values().map(|entry| &entry.name);
        f.debug_set().entries(names).finish_non_exhaustive()
    }
}

fn prefix_of(name: &str) -> Option<String> {
    listener_override(name).map(|(prefix, _)| prefix)
}
