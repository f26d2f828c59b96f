//! The identity of a node and the shared cluster secret.

use std::fmt;

/// The identity that each node sends in the handshake.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct NodeIdentity {
    /// The node's `node.id`.
    pub node_id: i32,
    /// Id of the node's metadata directory. It changes when a node starts with an empty disk.
    pub directory_id: String,
    /// Id of the node's cluster; `None` while the cluster is being formed.
    pub cluster_id: Option<String>,
}

impl fmt::Display for NodeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cluster = self.cluster_id.as_deref().unwrap_or("none yet");
        write!(
            f,
            "node {} (directory {}, cluster {cluster})",
            self.node_id, self.directory_id
        )
    }
}

/// The value of `strandline.cluster.secret`. `Debug` does not show it.
#[derive(Clone)]
pub struct ClusterSecret(String);

impl ClusterSecret {
    /// Creates a secret from the value of the setting. An empty string means no secret.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterSecret(hidden)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_does_not_show_the_secret() {
        let shown = format!("{:?}", ClusterSecret::new("open sesame"));
        assert_eq!(shown, "ClusterSecret(hidden)");
    }
}
