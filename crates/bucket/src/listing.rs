//! Lists objects page by page. Rules: S-48.
//!
//! **Retries**: each page is one request with its own timeout and retries. The store's continuation
//! token marks the position, so a listing advances through empty pages, and needs no ordered keys.

use std::collections::HashSet;

use futures::TryStreamExt;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path;
use object_store::{ListResult, ObjectMeta};

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::{BucketError, BucketErrorKind, classify};
use crate::metrics::Op;
use crate::options::StoreKind;
use crate::protection::settings::may_be_ours;

/// The size of a full page on S3.
const PAGE_OBJECTS: usize = 1000;
/// The file system owns this directory in the root of a volume.
const LOST_AND_FOUND: &str = "lost+found";

/// The entries directly below a prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Children {
    /// The longer prefixes, without a trailing slash. A prefix may have no objects.
    pub prefixes: Vec<String>,
    /// The objects.
    pub objects: Vec<ObjectInfo>,
}

/// A listing in progress. After an error, the next call asks for the same page again.
#[derive(Debug)]
pub struct Listing<'b> {
    bucket: &'b Bucket,
    prefix: &'b str,
    /// `None` after the last page.
    next: Option<PaginatedListOptions>,
    seen_tokens: HashSet<String>,
}

impl Bucket {
    /// Starts to list the objects under `prefix`. The prefix matches whole path segments only.
    pub fn listing<'b>(&'b self, prefix: &'b str) -> Listing<'b> {
        Listing::new(self, prefix, PaginatedListOptions::default())
    }

    /// Lists all objects under `prefix` with a key greater than `start_after`, sorted by key.
    pub async fn list(
        &self,
        prefix: &str,
        start_after: Option<&str>,
    ) -> Result<Vec<ObjectInfo>, BucketError> {
        let offset = start_after.map(|key| self.path(key).to_string());
        let options = PaginatedListOptions {
            offset,
            ..Default::default()
        };
        Ok(Listing::new(self, prefix, options).all().await?.objects)
    }

    /// Lists the entries directly below `prefix`, like the entries of a directory.
    pub async fn list_children(&self, prefix: &str) -> Result<Children, BucketError> {
        let options = PaginatedListOptions {
            delimiter: Some("/".into()),
            ..Default::default()
        };
        Listing::new(self, prefix, options).all().await
    }
}

impl<'b> Listing<'b> {
    fn new(bucket: &'b Bucket, prefix: &'b str, options: PaginatedListOptions) -> Self {
        Self {
            bucket,
            prefix,
            next: Some(options),
            seen_tokens: HashSet::new(),
        }
    }

    /// Returns some objects in any order, or `None` at the end. A page may be empty.
    pub async fn next_page(&mut self) -> Result<Option<Vec<ObjectInfo>>, BucketError> {
        Ok(self.next_entries().await?.map(|page| page.objects))
    }

    async fn all(mut self) -> Result<Children, BucketError> {
        let mut all = Children::default();
        while let Some(page) = self.next_entries().await? {
            all.prefixes.extend(page.prefixes);
            all.objects.extend(page.objects);
        }
        all.objects.sort_by(|a, b| a.key.cmp(&b.key));
        all.prefixes.sort();
        all.prefixes.dedup();
        Ok(all)
    }

    async fn next_entries(&mut self) -> Result<Option<Children>, BucketError> {
        let bucket = self.bucket;
        let Some(options) = self.next.clone() else {
            return Ok(None);
        };
        let mut page = if let Some(store) = &bucket.pages {
            self.remote_page(store.as_ref(), &options).await?
        } else {
            let path = &bucket.path(self.prefix);
            let is_level = options.delimiter.is_some();
            let list = || async move { Ok((list_local(bucket, path, is_level).await?, 0)) };
            let mut policy = bucket.retry.list;
            // A large directory takes long, and its listing cannot resume.
            if bucket.kind == StoreKind::LocalDirectory {
                policy.request_timeout *= 20;
            }
            let all = bucket.retrying(Op::List, self.prefix, policy, list).await?;
            self.next = None;
            all
        };
        page.objects
            .retain(|object| Some(object.location.as_ref()) > options.offset.as_deref());
        Ok(Some(Children {
            prefixes: page
                .common_prefixes
                .iter()
                .map(|prefix| bucket.key_of(prefix))
                .collect(),
            objects: page
                .objects
                .into_iter()
                .map(|object| bucket.info(object))
                .collect(),
        }))
    }

    async fn remote_page(
        &mut self,
        store: &dyn PaginatedListStore,
        options: &PaginatedListOptions,
    ) -> Result<ListResult, BucketError> {
        let bucket = self.bucket;
        let start = self.bucket.path_prefix(self.prefix);
        let start = Some(&*start).filter(|prefix| !prefix.is_empty());
        let mut policy = bucket.retry.list;
        if options.page_token.is_some() {
            // As in a multipart upload, a failure would waste all earlier requests.
            policy.attempts = policy.attempts.max(bucket.retry.part.attempts);
        }
        // S3 Express rejects an offset. On Azure, its meaning depends on the namespace and the API's version.
        let has_offsets = bucket.kind != StoreKind::Azure && bucket.objection().is_none();
        let offset = options.offset.clone().filter(|_| has_offsets);
        let sent = &PaginatedListOptions {
            offset,
            ..options.clone()
        };
        let list = || async move { Ok((store.list_paginated(start, sent.clone()).await?, 0)) };
        let page = bucket.retrying(Op::List, self.prefix, policy, list).await?;
        let mut next = options.clone();
        next.page_token = page.page_token.filter(|token| !token.is_empty());
        let has_more = match (&next.page_token, page.result.objects.last()) {
            (Some(token), _) if !self.seen_tokens.insert(token.clone()) => {
                let why = "the listing repeats a page";
                return Err(BucketError::new(
                    Op::List,
                    self.prefix,
                    BucketErrorKind::Server,
                    why,
                ));
            }
            (Some(_), _) => true,
            // A compatible store may end a full page without a token.
            (None, Some(last))
                if page.result.objects.len() == PAGE_OBJECTS
                    && self.seen_tokens.is_empty()
                    && bucket.kind == StoreKind::S3 =>
            {
                next.offset = Some(last.location.to_string());
                next.offset > options.offset
            }
            (None, _) => false,
        };
        self.next = has_more.then_some(next);
        Ok(page.result)
    }
}

/// Lists a store without pages. Skips the directories of other owners in the root of a volume.
async fn list_local(
    bucket: &Bucket,
    path: &Path,
    is_level: bool,
) -> object_store::Result<ListResult> {
    let below = |path: &Path| {
        bucket
            .store
            .list(Some(path))
            .try_collect::<Vec<ObjectMeta>>()
    };
    let is_volume = bucket.kind == StoreKind::LocalDirectory && path.is_root();
    if !is_level && !is_volume {
        return Ok(ListResult {
            objects: below(path).await?,
            common_prefixes: Vec::new(),
            extensions: Default::default(),
        });
    }
    let mut found = bucket.store.list_with_delimiter(Some(path)).await?;
    found
        .common_prefixes
        .retain(|prefix| prefix.as_ref() != LOST_AND_FOUND);
    if !is_level {
        for folder in std::mem::take(&mut found.common_prefixes) {
            match below(&folder).await {
                Err(error)
                    if classify(&error) == BucketErrorKind::Denied
                        && !may_be_ours(&format!("{folder}/")) => {}
                objects => found.objects.extend(objects?),
            }
        }
    }
    Ok(found)
}
