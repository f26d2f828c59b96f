//! Reads and writes `meta.properties`, which stores the cluster id and the node id in Kafka's format.
//!
//! Rule: A-23.

use std::path::Path;

use strandline_env::files::{self, Readers};
use strandline_types::{BrokerId, is_cluster_id};

use crate::error::OpenError;

pub(super) const PROPERTIES: &str = "meta.properties";

pub(super) fn check_cluster_id(id: &str) -> Result<(), OpenError> {
    match is_cluster_id(id) {
        true => Ok(()),
        false => Err(OpenError::InvalidClusterId(id.to_owned())),
    }
}

/// Parses `meta.properties` and checks the node id and cluster id. Returns the cluster id and the
/// directory id.
pub(super) fn parse_properties(
    path: &Path,
    text: &str,
    node_id: BrokerId,
    wanted: Option<String>,
) -> Result<(String, String), OpenError> {
    let bad = |reason: String| OpenError::Properties {
        path: path.to_path_buf(),
        reason,
    };
    let value = |key: &str| {
        text.lines()
            .filter_map(|line| line.split_once('='))
            .find(|(name, _)| name.trim() == key)
            .map(|(_, value)| value.trim().to_owned())
            .ok_or_else(|| bad(format!("{key} is missing")))
    };
    let version = value("version")?;
    if version != "1" {
        return Err(bad(format!(
            "format version {version} is not supported, expected 1"
        )));
    }
    let dir = path.parent().unwrap_or(path).to_path_buf();
    let found = value("node.id")?;
    let found: i32 = found
        .parse()
        .map_err(|_| bad(format!("node.id is {found}, not a number")))?;
    if found != node_id.0 {
        return Err(OpenError::WrongNode {
            path: dir,
            found,
            expected: node_id.0,
        });
    }
    let cluster_id = value("cluster.id")?;
    check_cluster_id(&cluster_id)
        .map_err(|_| bad(format!("cluster.id is {cluster_id}, not an id")))?;
    if let Some(expected) = wanted.filter(|wanted| *wanted != cluster_id) {
        return Err(OpenError::WrongCluster {
            path: dir,
            found: cluster_id,
            expected,
        });
    }
    Ok((cluster_id, value("directory.id")?))
}

/// Writes `meta.properties` atomically.
pub(super) fn write(
    dir: &Path,
    cluster_id: &str,
    node_id: BrokerId,
    directory_id: &str,
) -> Result<(), OpenError> {
    let path = dir.join(PROPERTIES);
    let text = format!(
        "#\nversion=1\ncluster.id={cluster_id}\nnode.id={node_id}\ndirectory.id={directory_id}\n"
    );
    files::replace(&path, text.as_bytes(), Readers::All).map_err(OpenError::io("write", &path))
}
