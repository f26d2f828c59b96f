//! Recognises Apache Kafka's directories, without writing to them.
//!
//! They look like ours, but our metadata does not list their partitions. A broker would rename all
//! of them as strays, and rewrite the checkpoints. Errors in reading a directory are left to the
//! code that opens it, because a broker can start with a failed disk.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rustix::process::{Flock, FlockType, fcntl_getlk};
use strandline_config::BrokerConfig;

/// Java writes the date before the properties.
const OWN_PROPERTIES_START: &[u8] = b"#\nversion=1\n";
/// Files that show that a node has used the directory, even if another tool formatted it.
const OWN_FILES: [&str; 2] = ["boot-id", "raft-id"];

/// A directory that this node must not change.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForeignDirectory {
    /// A process holds a POSIX lock, as Java does. Our own `flock` does not conflict with it.
    #[error(
        "{0} is in use by another process, such as Apache Kafka: give this node its own directories"
    )]
    Locked(PathBuf),
    /// The directory has Kafka's partitions or metadata.
    #[error(
        "{0} has data of Apache Kafka, which Strandline cannot take over: give this node empty \
         directories, and copy the topics with 'strandline import'"
    )]
    Kafka(PathBuf),
}

/// Fails if the node's metadata or logs would be written into a directory of Kafka.
pub fn check_directories(config: &BrokerConfig) -> Result<(), ForeignDirectory> {
    check(&config.metadata_log_dir)?;
    let mut log_dirs = config
        .log_dirs
        .iter()
        .filter(|_| config.settings.is_broker());
    log_dirs.try_for_each(|dir| check(dir))
}

fn check(dir: &Path) -> Result<(), ForeignDirectory> {
    // Creating a directory changes its parent.
    let Some(dir) = dir.ancestors().find(|ancestor| ancestor.is_dir()) else {
        return Ok(());
    };
    let Ok(properties) = fs::read(dir.join("meta.properties")) else {
        return Ok(());
    };
    if has_posix_lock(dir) {
        return Err(ForeignDirectory::Locked(dir.to_owned()));
    }
    let is_ours = properties.starts_with(OWN_PROPERTIES_START)
        || OWN_FILES.iter().any(|name| dir.join(name).is_file());
    if (!is_ours || was_closed_by_kafka(dir)) && has_segments(dir) {
        return Err(ForeignDirectory::Kafka(dir.to_owned()));
    }
    Ok(())
}

fn has_posix_lock(dir: &Path) -> bool {
    let wanted = Flock::from(FlockType::WriteLock);
    File::open(dir.join(".lock"))
        .is_ok_and(|file| matches!(fcntl_getlk(&file, &wanted), Ok(Some(_))))
}

/// Our clean shutdown marker always has the broker epoch -1.
fn was_closed_by_kafka(dir: &Path) -> bool {
    let marker = fs::read_to_string(dir.join(".kafka_cleanshutdown")).unwrap_or_default();
    let epoch = marker.split_once("\"brokerEpoch\":");
    epoch.is_some_and(|(_, epoch)| epoch.starts_with(|character: char| character.is_ascii_digit()))
}

fn has_segments(dir: &Path) -> bool {
    let children = |dir: PathBuf| {
        fs::read_dir(dir)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let mut files = children(dir.to_owned()).flat_map(children);
    files.any(|file| file.extension().is_some_and(|extension| extension == "log"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KAFKAS: (&str, &str) = ("meta.properties", "#\n#Mon Jan 05 2026\nversion=1\n");
    const OURS: (&str, &str) = ("meta.properties", "#\nversion=1\n");
    const SEGMENT: (&str, &str) = ("orders-0/00000000000000000000.log", "");
    const USED: (&str, &str) = ("boot-id", "");

    fn is_refused(files: &[(&str, &str)]) -> bool {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = dir.path().join(name);
            strandline_env::files::create_folders(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        assert_eq!(check(&dir.path().join("new/log")), check(dir.path()));
        check(dir.path()).is_err()
    }

    #[test]
    fn kafkas_data_is_refused() {
        assert!(is_refused(&[KAFKAS, SEGMENT]));
        let closed = (".kafka_cleanshutdown", r#"{"version":0,"brokerEpoch":8}"#);
        assert!(is_refused(&[KAFKAS, SEGMENT, USED, closed]));
    }

    #[test]
    fn our_data_and_a_merely_formatted_directory_are_accepted() {
        let closed = (".kafka_cleanshutdown", r#"{"version":0,"brokerEpoch":-1}"#);
        assert!(!is_refused(&[OURS, SEGMENT, closed]));
        assert!(!is_refused(&[KAFKAS, SEGMENT, USED]));
        assert!(!is_refused(&[KAFKAS, ("bootstrap.checkpoint", "")]));
    }
}
