//! The names of the files in the operator's folder, and the ports of a node.

use std::path::PathBuf;

/// Has one folder per node, named as its host.
pub(crate) const NODES: &str = "nodes";
pub(crate) const HIGHEST_ID: &str = "highest-node-id";
pub(crate) const PROMETHEUS: &str = "prometheus";
pub(crate) const ADMIN_PROFILE: &str = "admin.properties";
pub(crate) const CLIENT_TEMPLATE: &str = "client.properties";
pub(crate) const POLICY: &str = "bucket-policy.json";
pub(crate) const AUTHORITY_KEY: &str = "ca-key.pem";
/// The operator, Prometheus and each node have a copy.
pub(crate) const TRUST_STORE: &str = "ca.pem";

pub(crate) const SETTINGS: &str = "server.properties";
pub(crate) const SECRETS: &str = "secrets.properties";
pub(crate) const KEY_STORE: &str = "node.pem";
pub(crate) const ENVIRONMENT: &str = "environment";

pub(crate) const CLIENT_PORT: u16 = 9092;
pub(crate) const CONTROLLER_PORT: u16 = 9093;
pub(crate) const INTERNAL_PORT: u16 = 9094;
pub(crate) const HTTP_PORT: u16 = 9644;

/// A file to write. It has no `Debug`, because the text may be secret.
pub(crate) struct NewFile {
    /// A relative path.
    pub(crate) path: PathBuf,
    pub(crate) text: String,
    pub(crate) is_secret: bool,
}

impl NewFile {
    pub(crate) fn public(path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            text: text.into(),
            is_secret: false,
        }
    }

    pub(crate) fn secret(path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        Self {
            is_secret: true,
            ..Self::public(path, text)
        }
    }
}
