//! A log directory's identity (`meta.properties`), clean shutdown marker, boot id and mount.
//!
//! The identity consists of the cluster, node and directory ids. A killed process loses no written
//! data. The boot id and the mount of the last startup tell it from a loss of the page cache, which
//! counts as a power loss. That stays recorded across restarts until the broker clears it.

mod mount;

use std::fs;
use std::path::Path;

use strandline_types::TopicId;

use crate::error::LogError;
use crate::sys;
use mount::Mount;

pub(crate) const FILE_NAME: &str = "meta.properties";
const CLEAN_MARKER: &str = ".kafka_cleanshutdown";
const BOOT_ID: &str = "boot-id";
const LAST_MOUNT: &str = "last-mount";
const POWER_LOST: &str = "power-was-lost";

/// Returns true if the directory has a `meta.properties` file.
pub(crate) fn exists(dir: &Path) -> Result<bool, LogError> {
    let path = dir.join(FILE_NAME);
    path.try_exists().map_err(|e| LogError::io("stat", path, e))
}

/// Checks the directory's identity, or writes it for a new directory. Returns the directory id.
/// Fails if the file is unreadable or belongs to another cluster or node.
pub(crate) fn claim(dir: &Path, cluster_id: &str, node_id: i32) -> Result<String, LogError> {
    let path = dir.join(FILE_NAME);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => {
            let directory_id = TopicId::random().to_string();
            let text = format!(
                "#\nversion=1\ncluster.id={cluster_id}\nnode.id={node_id}\n\
                 directory.id={directory_id}\n"
            );
            sys::replace_file(&path, text.as_bytes(), true)?;
            return Ok(directory_id);
        }
        Err(e) => return Err(LogError::io("read", path, e)),
    };
    let field = |name: &str| {
        text.lines().find_map(|line| {
            let (key, value) = line.split_once('=')?;
            (key.trim() == name).then(|| value.trim().to_owned())
        })
    };
    let need = |name: &str| {
        field(name).ok_or_else(|| LogError::corrupt(&path, format!("{name} is missing")))
    };
    if need("version")? != "1" {
        return Err(LogError::corrupt(&path, "the version is not 1"));
    }
    let found = need("cluster.id")?;
    if found != cluster_id {
        let path = dir.to_path_buf();
        let expected = cluster_id.to_owned();
        return Err(LogError::WrongCluster {
            path,
            found,
            expected,
        });
    }
    let found = need("node.id")?;
    if found != node_id.to_string() {
        return Err(LogError::WrongNode {
            path: dir.to_path_buf(),
            found,
            expected: node_id,
        });
    }
    need("directory.id")
}

/// Returns true if the directory was closed cleanly. Removes the marker, so that a later crash is
/// detected.
pub(crate) fn take_clean_marker(dir: &Path) -> Result<bool, LogError> {
    take_marker(&dir.join(CLEAN_MARKER))
}

/// Records that the directory was closed cleanly.
pub(crate) fn put_clean_marker(dir: &Path) -> Result<(), LogError> {
    let path = dir.join(CLEAN_MARKER);
    sys::replace_file(&path, b"{\"version\":0,\"brokerEpoch\":-1}", true)
}

/// Stores the boot id and the mount. Returns true if the last shutdown was unclean, and the machine
/// may have rebooted or the file system may have been unmounted since. Returns false for a new
/// directory. Stays true until [`forget_power_loss`].
pub(crate) fn note_start(dir: &Path, was_clean: bool) -> Result<bool, LogError> {
    let read = |name| {
        let bytes = sys::read_if_exists(&dir.join(name))?;
        Ok::<_, LogError>(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    };
    let last_boot = read(BOOT_ID)?;
    let boot = strandline_env::boot_id();
    let is_same_boot = last_boot.is_some() && last_boot == boot;
    let last_mount = read(LAST_MOUNT)?.map(|text| Mount::parse(&text));
    let mount = Mount::of(dir);
    // Up to 0.6.0, a run left only its boot id.
    let has_page_cache =
        is_same_boot && last_mount.as_ref().is_none_or(|last| mount.continues(last));
    let lost = dir.join(POWER_LOST);
    if !has_page_cache && last_boot.is_some() && !was_clean {
        tracing::info!(
            dir = %dir.display(), is_same_boot,
            "the last stop was unclean, and nothing shows that the file system has stayed mounted: unflushed records may be lost"
        );
        // Record the power loss first. It cannot be detected once the other files are updated.
        sys::replace_file(&lost, &[], true)?;
    }
    if !has_page_cache || last_mount.is_none() {
        sys::replace_file(&dir.join(LAST_MOUNT), mount.to_string().as_bytes(), true)?;
    }
    if !is_same_boot {
        let text = boot.unwrap_or_default();
        sys::replace_file(&dir.join(BOOT_ID), text.as_bytes(), true)?;
    }
    lost.try_exists().map_err(|e| LogError::io("stat", lost, e))
}

/// Clears the power loss marker once the lost records are identified or restored.
pub(crate) fn forget_power_loss(dir: &Path) -> Result<(), LogError> {
    take_marker(&dir.join(POWER_LOST)).map(drop)
}

/// Durably removes a marker file. Returns true if it existed.
fn take_marker(path: &Path) -> Result<bool, LogError> {
    match sys::remove_file(path) {
        Ok(()) => sys::sync_parent(path).map(|()| true),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(false),
        Err(e) => Err(LogError::io("remove", path, e)),
    }
}
