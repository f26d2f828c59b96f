//! Tells registries apart. Each registry assigns its own ids, so another one can decode a record differently.

use std::collections::BTreeSet;
use std::fmt;

use reqwest::Url;

/// The URLs of a registry's servers, without logins. The default names no registry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegistryAddress(BTreeSet<String>);

impl RegistryAddress {
    /// Reads URLs that commas separate. It leaves out an invalid one, which reaches no server.
    pub fn of(urls: &str) -> Self {
        let server = |url: &str| {
            let url = Url::parse(url.trim()).ok()?;
            let origin = url.origin().ascii_serialization();
            Some(format!("{origin}{}", url.path().trim_end_matches('/')))
        };
        Self(urls.split(',').filter_map(server).collect())
    }

    /// Returns `true` if it names no registry.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `true` if both name one registry, because they share a server.
    pub fn is_same(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }
}

impl fmt::Display for RegistryAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(String::as_str)).join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_server_makes_one_registry_and_logins_are_dropped() {
        let address = RegistryAddress::of("http://b:81/x/, https://user:secret@A:443/?token=1");
        assert_eq!(address.to_string(), "http://b:81/x,https://a");
        assert!(address.is_same(&RegistryAddress::of("http://c,https://a")));
        assert!(!address.is_same(&RegistryAddress::of("http://b:81/y")));
        assert!(!RegistryAddress::of("").is_same(&RegistryAddress::default()));
    }
}
