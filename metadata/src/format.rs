//! Stores the first SCRAM credentials of a cluster before its first start (`strandline format`).
//!
//! **Crash safety**: the file is replaced atomically. The node deletes it after the controller has
//! decided on the credentials, so that a restart cannot restore a deleted user.

use std::fs;
use std::io;
use std::path::Path;

use strandline_env::files::{self, Readers};
use strandline_types::BrokerId;

use crate::controller::scram;
use crate::directory::Directory;
use crate::error::OpenError;
use crate::record::{Record, UserScramCredentialRecord, decode_records, encode_records};

const FILE: &str = "bootstrap.records";

/// Prepares a new metadata directory. The node submits the credentials at its first start.
///
/// # Errors
/// Fails if a credential is invalid, or if the directory is locked or belongs to a cluster.
pub fn format(
    dir: &Path,
    node_id: BrokerId,
    credentials: &[UserScramCredentialRecord],
) -> Result<(), OpenError> {
    credentials
        .iter()
        .try_for_each(scram::check)
        .map_err(OpenError::Credential)?;
    let directory = Directory::open(dir, node_id, None)?;
    if directory.cluster_id().is_some() {
        return Err(OpenError::AlreadyFormatted(dir.to_path_buf()));
    }
    let records = credentials.iter().cloned().map(Record::UserScramCredential);
    let bytes = encode_records(&records.collect::<Vec<_>>());
    let path = dir.join(FILE);
    files::replace(&path, &bytes, Readers::Owner).map_err(OpenError::io("write", &path))
}

/// Returns the credentials that [`format()`] stored, or `None` if there is no such file.
///
/// # Errors
/// Fails if the file cannot be read or decoded.
pub fn read(dir: &Path) -> Result<Option<Vec<UserScramCredentialRecord>>, OpenError> {
    let path = dir.join(FILE);
    let decode = |bytes: Vec<u8>| decode_records(&bytes).map_err(io::Error::other);
    let records = match fs::read(&path).and_then(decode) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        other => other.map_err(OpenError::io("read", &path))?,
    };
    let credentials = records.into_iter().filter_map(|record| match record {
        Record::UserScramCredential(credential) => Some(credential),
        _ => None,
    });
    Ok(Some(credentials.collect()))
}

/// Deletes the file of [`format()`].
pub(crate) fn remove(dir: &Path) -> Result<(), OpenError> {
    let path = dir.join(FILE);
    let removed = fs::remove_file(&path).and_then(|()| files::flush_path(dir));
    removed.map_err(OpenError::io("delete", &path))
}
