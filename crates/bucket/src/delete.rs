//! Deletes objects, in bulk where the store can.
//!
//! **Retries**: a deletion is idempotent. A bulk request is repeated whole if any of its objects fails.

use std::sync::atomic::Ordering;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use futures::{StreamExt, TryStreamExt, stream};
use http::{Request, header};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use serde::Deserialize;

use crate::bucket::Bucket;
use crate::checksum::Algorithm;
use crate::error::{BucketError, BucketErrorKind, Classified};
use crate::metrics::Op;
use crate::options::StoreKind;
use crate::rest::{Rest, parse_xml};
use crate::transport::failure;

const PARALLEL_DELETES: usize = 8;

/// The response to DeleteObjects. The variant is the name of its root element.
#[derive(Deserialize)]
enum Reply {
    DeleteResult {
        #[serde(default, rename = "Error")]
        failed: Vec<Failed>,
    },
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Failed {
    key: String,
    code: String,
    message: String,
}

impl Bucket {
    /// Deletes objects. Missing objects count as deleted.
    ///
    /// Returns only the first error, but several objects may remain. Retry with all the keys.
    pub async fn delete_many(&self, keys: &[String]) -> Result<(), BucketError> {
        if keys.is_empty() {
            return Ok(());
        }
        let limit = self.kind.bulk_delete_objects();
        if let Some(limit) = limit.filter(|_| self.has_bulk_delete.load(Ordering::Relaxed)) {
            match delete_in_bulk(self, keys, limit).await {
                // Azure with a hierarchical namespace and some compatible stores may lack the request.
                Err(error)
                    if matches!(
                        error.kind(),
                        BucketErrorKind::Invalid | BucketErrorKind::Unsupported
                    ) => {}
                deleted => return deleted,
            }
        }
        stream::iter(keys.to_vec())
            .map(|key| delete_one(self, key))
            .buffer_unordered(PARALLEL_DELETES)
            .try_collect::<()>()
            .await?;
        self.has_bulk_delete.store(false, Ordering::Relaxed);
        Ok(())
    }
}

async fn delete_one(bucket: &Bucket, key: String) -> Result<(), BucketError> {
    let path = &bucket.path(&key);
    let delete = || async move {
        match &bucket.rest {
            // The library would send a batch.
            Some(rest) if bucket.kind == StoreKind::Azure => {
                _ = rest
                    .send(Request::delete(rest.url(path.as_ref(), &[])))
                    .await?
            }
            _ => bucket.store.delete(path).await?,
        }
        Ok(((), 0))
    };
    match bucket
        .retrying(Op::Delete, &key, bucket.retry.delete, delete)
        .await
    {
        Err(error) if error.is_not_found() => Ok(()),
        other => other,
    }
}

async fn delete_in_bulk(bucket: &Bucket, keys: &[String], limit: usize) -> Result<(), BucketError> {
    for some in keys.chunks(limit) {
        let paths: &Vec<Path> = &some.iter().map(|key| bucket.path(key)).collect();
        let delete = || async move {
            match &bucket.rest {
                Some(rest) if bucket.kind == StoreKind::S3 => delete_objects(rest, paths).await?,
                _ => delete_batch(bucket.store.as_ref(), paths.clone()).await?,
            }
            Ok(((), 0))
        };
        bucket
            .retrying(Op::Delete, &some[0], bucket.retry.delete, delete)
            .await?;
    }
    Ok(())
}

async fn delete_batch(store: &dyn ObjectStore, paths: Vec<Path>) -> object_store::Result<()> {
    let outcomes: Vec<_> = store
        .delete_stream(stream::iter(paths).map(Ok).boxed())
        .collect()
        .await;
    let mut errors = outcomes.into_iter().filter_map(Result::err);
    errors
        .find(|error| !matches!(error, object_store::Error::NotFound { .. }))
        .map_or(Ok(()), Err)
}

/// Sends S3's DeleteObjects. The library would search the response for words such as
/// `InternalError`, which a key may contain.
async fn delete_objects(rest: &Rest, paths: &[Path]) -> object_store::Result<()> {
    let mut body = r#"<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">"#.to_owned();
    for path in paths {
        body.extend([
            "<Object><Key>",
            &quick_xml::escape::escape(path.as_ref()),
            "</Key></Object>",
        ]);
    }
    body.push_str("</Delete>");
    let md5 = Algorithm::Md5.compute(&[body.clone().into()]);
    let request = Request::post(format!("{}?delete", rest.bucket_url))
        .header(header::CONTENT_TYPE, "application/xml")
        .header("content-md5", BASE64_STANDARD.encode(md5));
    let Reply::DeleteResult { failed } = parse_xml(rest.send_body(request, body).await?.body())?;
    let Some(Failed { key, code, message }) = failed
        .into_iter()
        .find(|failure| failure.code != "NoSuchKey")
    else {
        return Ok(());
    };
    let kind = match &*code {
        "AccessDenied" => BucketErrorKind::Denied,
        "SlowDown" => BucketErrorKind::Throttled,
        _ => BucketErrorKind::Server,
    };
    let message = format!("cannot delete {key}: {code}: {message}");
    Err(failure(Classified {
        kind,
        misconfiguration: None,
        message,
    }))
}
