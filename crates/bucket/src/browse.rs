//! Lists one level of a bucket.

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::BucketError;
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
}
