//! Copies a blob inside an Azure container, and returns only when the copy is complete.
//!
//! Copy Blob may continue after its response, and takes no encryption scope. The requests that copy
//! from a URL have neither corrupt range, but need their own authorization for the source.

use std::time::Duration;

use http::request::Builder;
use http::{Method, Request};
use object_store::azure::{AzureCredential, MicrosoftAzure};
use object_store::path::Path;
use object_store::signer::Signer as _;
use object_store::{ObjectStoreExt, Result};

use crate::bucket::Bucket;
use crate::error::{BucketErrorKind, classify};
use crate::rest::{Rest, Signer};
use crate::transport::failure;

/// The limit of Copy Blob From URL. Put Blob From URL takes up to 5,000 MiB.
const MAX_SYNC_COPY_BYTES: u64 = 256 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(3600);

/// Makes one attempt.
pub(super) async fn copy(
    bucket: &Bucket,
    rest: &Rest,
    from: &Path,
    to: &Path,
    bytes: u64,
) -> Result<()> {
    let Signer::Azure {
        url_signer,
        encryption_scope,
        ..
    } = &rest.signer
    else {
        return Err(failure("the store is not Azure"));
    };
    let url = rest.url(to.as_ref(), &[]);
    let mut request = Request::put(&url);
    match encryption_scope {
        Some(scope) => request = request.header("x-ms-encryption-scope", scope),
        None => match bucket.store.copy(from, to).await {
            Ok(()) => return wait(bucket, rest, &url).await,
            // The source may have the container's default scope.
            Err(error)
                if matches!(
                    classify(&error),
                    BucketErrorKind::Conflict | BucketErrorKind::Invalid
                ) => {}
            Err(error) => return Err(error),
        },
    }
    request = match bytes {
        ..=MAX_SYNC_COPY_BYTES => request.header("x-ms-requires-sync", "true"),
        _ => request.header("x-ms-blob-type", "BlockBlob"),
    };
    rest.send(with_source(request, rest, url_signer, from).await?)
        .await
        .map(drop)
}

async fn with_source(
    mut request: Builder,
    rest: &Rest,
    store: &MicrosoftAzure,
    from: &Path,
) -> Result<Builder> {
    let source = match &*store.credentials().get_credential().await? {
        AzureCredential::AccessKey(_) => store
            .signed_url(Method::GET, from, SIGNATURE_LIFETIME)
            .await?
            .into(),
        AzureCredential::SASToken(pairs) => {
            let query: Vec<_> = pairs
                .iter()
                .map(|(name, value)| (&**name, &**value))
                .collect();
            rest.url(from.as_ref(), &query)
        }
        AzureCredential::BearerToken(token) => {
            request = request.header("x-ms-copy-source-authorization", format!("Bearer {token}"));
            rest.url(from.as_ref(), &[])
        }
    };
    Ok(request.header("x-ms-copy-source", source))
}

async fn wait(bucket: &Bucket, rest: &Rest, url: &str) -> Result<()> {
    loop {
        let blob = match rest.send(Request::head(url)).await {
            // The blob has a customer-provided key. The library copies such blobs synchronously.
            Err(error) if classify(&error) == BucketErrorKind::Conflict => return Ok(()),
            blob => blob?,
        };
        match blob.headers().get("x-ms-copy-status") {
            Some(status) if status == "pending" => bucket.clock.sleep(POLL_INTERVAL).await,
            Some(status) if status != "success" => {
                return Err(failure(format!("the copy has ended as {status:?}")));
            }
            _ => return Ok(()),
        }
    }
}
