//! Binds a node's directories to one source cluster, with markers in the metadata directory. Rules: H-6.
//!
//! **Crash safety**: a marker is an empty file whose name is its content. It is flushed before the
//! node acts on it.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use strandline_config::BrokerConfig;
use strandline_env::files;

use crate::error::ReplayError;

/// The source's cluster id follows.
const SOURCE: &str = "replay-of-";
const HAS_SEEN_ACLS: &str = "replay-enforces-acls";

/// Returns `true` if a replay broker has used this metadata directory.
pub fn is_replay_directory(dir: &Path) -> bool {
    names(dir).is_ok_and(|names| names.iter().any(|name| name.starts_with(SOURCE)))
}

/// The metadata directory of a replay broker, as it was at the start.
#[derive(Debug, Clone)]
pub(crate) struct Directory {
    path: PathBuf,
    /// The cluster to which the group offsets refer. `None` before the first start.
    pub(crate) source: Option<String>,
    /// Whether the source has ever had an ACL. Deleting the last one must not open all topics.
    pub(crate) has_seen_acls: bool,
}

impl Directory {
    /// Reads the markers, and changes nothing. Fails if the directories hold another node's data.
    pub(crate) fn read(config: &BrokerConfig) -> Result<Self, ReplayError> {
        let path = config.metadata_log_dir.clone();
        let found = names(&path)?;
        let source = found.iter().find_map(|name| name.strip_prefix(SOURCE));
        let bucket = config.store_url.strip_prefix("file://");
        for dir in config.log_dirs.iter().chain([&path, &config.cache_dir]) {
            let why = if bucket.is_some_and(|bucket| dir.starts_with(bucket)) {
                "is inside the bucket"
            } else if source.is_none()
                && names(dir)?
                    .iter()
                    .any(|name| name != "lost+found" && !path.starts_with(dir.join(name)))
            {
                "holds data that is not a replay broker's"
            } else {
                continue;
            };
            return Err(ReplayError::Refused(format!(
                "{} {why}: choose an empty directory with --set strandline.data.dir=DIR",
                dir.display()
            )));
        }
        Ok(Self {
            source: source.map(str::to_owned),
            has_seen_acls: found.iter().any(|name| name == HAS_SEEN_ACLS),
            path,
        })
    }

    /// Records the source. Blocks on the disk.
    pub(crate) fn mark_source(&self, cluster_id: &str) -> Result<(), ReplayError> {
        self.mark(&format!("{SOURCE}{cluster_id}"))
    }

    /// Records that the source has ACLs. Blocks on the disk.
    pub(crate) fn mark_acls(&self) -> Result<(), ReplayError> {
        self.mark(HAS_SEEN_ACLS)
    }

    fn mark(&self, name: &str) -> Result<(), ReplayError> {
        let path = self.path.join(name);
        let written = files::create_folders(&self.path)
            .and_then(|()| files::flush(&File::create(&path)?))
            .and_then(|()| files::flush_path(&self.path));
        written.map_err(|source| ReplayError::File { path, source })
    }
}

fn names(dir: &Path) -> Result<Vec<String>, ReplayError> {
    let name =
        |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    match fs::read_dir(dir).and_then(|entries| entries.map(name).collect()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed.map_err(|source| ReplayError::File {
            path: dir.to_owned(),
            source,
        }),
    }
}
