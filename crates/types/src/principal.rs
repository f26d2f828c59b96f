//! The identity of the client that sent a request.

use std::fmt;
use std::sync::Arc;

/// A client's identity for access control, in Kafka's format: `User:alice`. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Principal(Arc<str>);

impl Principal {
    /// Returns the principal of an unauthenticated client.
    pub fn anonymous() -> Self {
        Self("User:ANONYMOUS".into())
    }

    /// Returns the user's name, without `User:`.
    pub fn name(&self) -> &str {
        self.0.strip_prefix("User:").unwrap_or(&self.0)
    }

    /// Returns the principal of the user with this name.
    pub fn user(name: &str) -> Self {
        Self(format!("User:{name}").into())
    }

    /// Returns the principal as text, including `User:`.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
