//! Changes the storage class of an S3 object with CopyObject.

use http::request::Builder;
use http::{HeaderMap, Request, header};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::bucket::Bucket;
use crate::error::BucketError;
use crate::metrics::Op;
use crate::rest::{Rest, escape_path, parse_xml};
use crate::retry::RetryPolicy;
use crate::transport::failure;

const CLASS: &str = "x-amz-storage-class";
/// Without these headers, the copy would get the bucket's default encryption.
const ENCRYPTION: [&str; 3] = [
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-bucket-key-enabled",
];

/// S3 sends the status before it copies. Only this body confirms the copy.
#[derive(Deserialize)]
struct Copied {
    #[serde(rename = "ETag")]
    _e_tag: IgnoredAny,
}

pub(super) async fn copy(
    bucket: &Bucket,
    rest: &Rest,
    key: &str,
    class: &str,
    policy: RetryPolicy,
) -> Result<(), BucketError> {
    let path = &bucket.path(key).to_string();
    let head = || async move { Ok((rest.send(Request::head(rest.url(path, &[]))).await?, 0)) };
    let found = bucket.retrying(Op::Head, key, policy, head).await?;
    let found = found.headers();
    if found
        .get(CLASS)
        .map_or(class == "STANDARD", |current| current == class)
    {
        return Ok(());
    }
    let copy = || async move {
        let request = copy_request(rest, path, found)?.header(CLASS, class);
        parse_xml::<Copied>(rest.send(request).await?.body())?;
        Ok(((), 0))
    };
    bucket.retrying(Op::Put, key, policy, copy).await
}

fn copy_request(rest: &Rest, path: &str, found: &HeaderMap) -> object_store::Result<Builder> {
    let e_tag = found
        .get(header::ETAG)
        .ok_or_else(|| failure("the object has no ETag"))?;
    let source = format!("{}/{}", rest.bucket_name, escape_path(path));
    let mut request = Request::put(rest.url(path, &[]))
        .header("x-amz-copy-source", source)
        // Some compatible stores reject a copy onto itself without this header.
        .header("x-amz-metadata-directive", "REPLACE")
        .header(header::IF_MATCH, e_tag);
    for name in ENCRYPTION {
        if let Some(value) = found.get(name) {
            request = request.header(name, value);
        }
    }
    Ok(request)
}
