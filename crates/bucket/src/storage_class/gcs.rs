//! Changes the storage class of a GCS object with the rewrite request of the JSON API.
//!
//! Unlike a copy, a rewrite can take several requests, so it does not time out on large objects.

use http::{Request, header};
use serde::Deserialize;

use crate::bucket::Bucket;
use crate::error::BucketError;
use crate::metrics::Op;
use crate::rest::{Rest, escape};
use crate::retry::RetryPolicy;
use crate::transport::failure;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Object {
    generation: String,
    storage_class: String,
    kms_key_name: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    done: bool,
    rewrite_token: Option<String>,
}

pub(super) async fn rewrite(
    bucket: &Bucket,
    rest: &Rest,
    key: &str,
    class: &str,
    policy: RetryPolicy,
) -> Result<(), BucketError> {
    let name = format!(
        "b/{}/o/{}",
        rest.bucket_name,
        escape(bucket.path(key).as_ref())
    );
    let url = &format!("{}/storage/v1/{name}", rest.endpoint);
    let read = || async move { Ok((rest.get_json::<Object>(url).await?, 0)) };
    let object = bucket.retrying(Op::Head, key, policy, read).await?;
    if object.storage_class == class {
        return Ok(());
    }
    let generation = escape(&object.generation);
    let mut first = format!("{url}/rewriteTo/{name}?ifGenerationMatch={generation}");
    if let Some(version) = &object.kms_key_name {
        let kms_key = version
            .split("/cryptoKeyVersions/")
            .next()
            .unwrap_or(version);
        first = format!("{first}&destinationKmsKeyName={}", escape(kms_key));
    }
    let mut next = Some(first.clone());
    while let Some(url) = &next {
        let step = || async move { Ok((step(rest, url, class).await?, 0)) };
        let token = bucket.retrying(Op::Put, key, policy, step).await?;
        next = token.map(|token| format!("{first}&rewriteToken={}", escape(&token)));
    }
    Ok(())
}

/// Sends one request. Returns the token for the next request, or `None` at the end.
async fn step(rest: &Rest, url: &str, class: &str) -> object_store::Result<Option<String>> {
    let request = Request::post(url).header(header::CONTENT_TYPE, "application/json");
    let body = serde_json::json!({ "storageClass": class }).to_string();
    let response = rest.send_body(request, body).await?;
    let progress: Progress = serde_json::from_slice(response.body()).map_err(failure)?;
    match (progress.done, progress.rewrite_token) {
        (true, _) => Ok(None),
        (false, None) => Err(failure("an unfinished rewrite has no token")),
        (false, token) => Ok(token),
    }
}
