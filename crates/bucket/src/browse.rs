//! Lists one level of a bucket, and the unfinished uploads in a local directory.

use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::{BucketError, BucketErrorKind};
use crate::metrics::Op;

/// The store's client fetches all pages of a level in one call, which needs a longer timeout.
const LEVEL_TIMEOUT_FACTOR: u32 = 10;

/// The entries directly below a prefix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Children {
    /// The longer prefixes, without a trailing slash. A prefix may have no objects.
    pub prefixes: Vec<String>,
    /// The objects.
    pub objects: Vec<ObjectInfo>,
}

impl Bucket {
    /// Lists the entries directly below `prefix`, like the entries of a directory.
    pub async fn list_children(&self, prefix: &str) -> Result<Children, BucketError> {
        let path = &self.path(prefix);
        let mut policy = self.retry.list;
        policy.request_timeout = policy.request_timeout.saturating_mul(LEVEL_TIMEOUT_FACTOR);
        let list = || async move { Ok((self.store.list_with_delimiter(Some(path)).await?, 0)) };
        let found = self.retrying(Op::List, prefix, policy, list).await?;
        let (prefixes, objects) = (found.common_prefixes.iter(), found.objects.into_iter());
        Ok(Children {
            prefixes: prefixes.map(|path| self.key_of(path)).collect(),
            objects: objects.map(|meta| self.info(meta)).collect(),
        })
    }

    /// Lists the files of running or killed uploads under `prefix` in a local directory. They are
    /// named `<key>#<number>`, and other listings hide them. Returns nothing for other stores.
    pub async fn list_unfinished(&self, prefix: &str) -> Result<Vec<ObjectInfo>, BucketError> {
        let Some(root) = self.url.strip_prefix("file://") else {
            return Ok(Vec::new());
        };
        let (directory, key) = (Path::new(root).join(prefix), prefix.to_owned());
        let walk = tokio::task::spawn_blocking(move || {
            let mut found = Vec::new();
            ignore_removed(find_unfinished(&directory, &key, &mut found)).map(|()| found)
        });
        let found = walk.await.unwrap_or_else(|error| Err(error.into()));
        found.map_err(|error| BucketError::new(Op::List, prefix, BucketErrorKind::Io, error))
    }
}

fn find_unfinished(directory: &Path, prefix: &str, found: &mut Vec<ObjectInfo>) -> io::Result<()> {
    for entry in std::fs::read_dir(directory)? {
        ignore_removed(visit(&entry?, prefix, found))?;
    }
    Ok(())
}

fn visit(entry: &std::fs::DirEntry, prefix: &str, found: &mut Vec<ObjectInfo>) -> io::Result<()> {
    let key = format!("{prefix}/{}", entry.file_name().to_string_lossy());
    if entry.file_type()?.is_dir() {
        return find_unfinished(&entry.path(), &key, found);
    }
    let suffix = key.split_once('#').map(|(_, suffix)| suffix);
    if suffix.is_some_and(|number| number.parse::<u64>().is_ok()) {
        let file = entry.metadata()?;
        let modified = file.modified()?.duration_since(UNIX_EPOCH);
        let last_modified_ms = modified.unwrap_or_default().as_millis() as i64;
        found.push(ObjectInfo {
            key,
            size: file.len(),
            last_modified_ms,
            e_tag: None,
        });
    }
    Ok(())
}

/// A broker may rename or remove an entry during the listing.
fn ignore_removed(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
