//! Lists and aborts unfinished uploads, which other listings hide.
//!
//! These are multipart uploads in S3 and GCS, and files `<key>#<number>` in a directory. Azure
//! cannot abort an upload, and discards its parts after a week. Its listing is always empty.
//!
//! **Consistency**: a listed upload may still be running. An abort makes it fail, and never removes
//! a finished object. **Retries**: each page of a listing is retried separately.

mod directory;

use std::collections::HashSet;
use std::io;
use std::path::PathBuf;

use chrono::DateTime;
use http::Request;
use serde::Deserialize;

use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind};
use crate::metrics::Op;
use crate::options::StoreKind;
use crate::rest::Rest;
use crate::transport::failure;

/// An upload that is running, or whose writer was killed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnfinishedUpload {
    /// Key of the object that is being written, without the bucket's prefix.
    pub key: String,
    /// Distinguishes the uploads of one key.
    pub id: String,
    /// Start in ms since the Unix epoch, by the store's clock. In a directory, this is the time of
    /// the last write. If the store reports no time, it is the time of the listing.
    pub started_ms: i64,
}

/// A response to ListMultipartUploads.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Page {
    is_truncated: bool,
    next_key_marker: String,
    next_upload_id_marker: String,
    upload: Vec<Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    key: String,
    upload_id: String,
    #[serde(default)]
    initiated: String,
}

impl Bucket {
    /// Lists the unfinished uploads under `prefix`, sorted by key. The prefix matches whole path
    /// segments only.
    ///
    /// Fails with [`BucketErrorKind::Denied`] or [`BucketErrorKind::Unsupported`] if the store does
    /// not allow or offer this listing.
    pub async fn list_unfinished(
        &self,
        prefix: &str,
    ) -> Result<Vec<UnfinishedUpload>, BucketError> {
        let mut found = match &self.rest {
            Some(_) if self.kind == StoreKind::Azure => Vec::new(),
            Some(rest) => {
                let listed = self.list_multipart(rest, prefix).await;
                listed.inspect_err(|_| self.evidence.excuse(Op::List, prefix))?
            }
            None => {
                let list = |root: PathBuf, prefix: String| directory::list(&root, &prefix);
                let files = self.in_directory(Op::List, prefix, list).await?;
                let upload = |file: directory::PartialFile| UnfinishedUpload {
                    key: file.key,
                    id: file.number,
                    started_ms: file.modified_ms,
                };
                files.into_iter().map(upload).collect()
            }
        };
        found.sort();
        Ok(found)
    }

    /// Discards the data of an unfinished upload. Succeeds if the upload no longer exists.
    pub async fn abort_unfinished(&self, upload: &UnfinishedUpload) -> Result<(), BucketError> {
        let UnfinishedUpload { key, id, .. } = upload;
        if id.is_empty() || key.is_empty() {
            // A store could take the request for the deletion of the object or the bucket.
            let kind = BucketErrorKind::Invalid;
            let why = "the upload has no key or no id";
            return Err(BucketError::new(Op::Delete, key, kind, why));
        }
        let Some(rest) = &self.rest else {
            let remove = |root: PathBuf, name: String| directory::remove(&root, &name);
            let name = format!("{key}#{id}");
            return self.in_directory(Op::Delete, &name, remove).await;
        };
        if self.kind == StoreKind::Azure {
            return Ok(());
        }
        let url = &rest.url(&(self.path_prefix("") + key), &[("uploadId", id)]);
        let abort = || async move { Ok((rest.send(Request::delete(url)).await?, 0)) };
        match self
            .retrying(Op::Delete, key, self.retry.delete, abort)
            .await
        {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }

    async fn list_multipart(
        &self,
        rest: &Rest,
        prefix: &str,
    ) -> Result<Vec<UnfinishedUpload>, BucketError> {
        let unsupported = BucketErrorKind::Unsupported;
        let wanted = self.path_prefix(prefix);
        let mut found = Vec::new();
        let mut seen_markers = HashSet::new();
        let mut markers = (String::new(), String::new());
        while seen_markers.insert(markers.clone()) {
            let mut query = vec![
                ("key-marker", &*markers.0),
                ("max-uploads", "1000"),
                ("prefix", &wanted),
                ("upload-id-marker", &markers.1),
            ];
            query.retain(|(_, value)| !value.is_empty());
            query.push(("uploads", ""));
            let url = &rest.url("", &query);
            let list = || async move { Ok((rest.get_xml::<Page>(url).await?, 0)) };
            let page = match self.retrying(Op::List, prefix, self.retry.list, list).await {
                Err(error) if error.is_not_found() || error.kind() == BucketErrorKind::Invalid => {
                    return Err(BucketError::new(Op::List, prefix, unsupported, error));
                }
                page => page?,
            };
            let entries = page.upload.into_iter();
            let entries = entries.filter(|entry| entry.key.starts_with(&wanted));
            found.extend(entries.filter_map(|entry| self.upload_of(entry)));
            if !page.is_truncated {
                return Ok(found);
            }
            markers = (page.next_key_marker, page.next_upload_id_marker);
        }
        let why = "the listing of unfinished uploads repeats a page";
        Err(BucketError::new(Op::List, prefix, unsupported, why))
    }

    fn upload_of(&self, entry: Entry) -> Option<UnfinishedUpload> {
        let started = DateTime::parse_from_rfc3339(&entry.initiated);
        Some(UnfinishedUpload {
            key: entry.key.strip_prefix(&self.path_prefix(""))?.to_owned(),
            id: entry.upload_id,
            started_ms: started.map_or_else(|_| self.clock.now_ms(), |at| at.timestamp_millis()),
        })
    }

    /// Calls `work` with the bucket's directory and `key`. Does nothing for other stores.
    async fn in_directory<T: Default + Send + 'static>(
        &self,
        op: Op,
        key: &str,
        work: fn(PathBuf, String) -> io::Result<T>,
    ) -> Result<T, BucketError> {
        let Some(root) = self.url.strip_prefix("file://") else {
            return Ok(T::default());
        };
        self.retrying(op, key, self.retry.list, || async move {
            let root = PathBuf::from(root);
            let key = key.trim_matches('/').to_owned();
            let done = strandline_env::spawn_blocking(move || work(root, key)).await?;
            Ok((done.map_err(failure)?, 0))
        })
        .await
    }
}
