//! Builds the client for Google Cloud Storage.

use std::sync::Arc;

use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder};

use super::encryption::with_upload_header;
use crate::options::BucketOptions;
use crate::rest::{Rest, Signer};
use crate::transport::{Transport, no_retries};

pub(super) fn open(
    bucket: &str,
    options: &BucketOptions,
) -> object_store::Result<(GoogleCloudStorage, Rest)> {
    let endpoint = options.gcs.endpoint.as_deref();
    let endpoint = endpoint
        .unwrap_or("https://storage.googleapis.com")
        .trim_end_matches('/');
    let bucket_url = format!("{endpoint}/{bucket}");
    let transport = Transport::new(&bucket_url, options)?;
    let mut builder = GoogleCloudStorageBuilder::new();
    for (key, value) in options.environment.settings("GOOGLE_") {
        builder = builder.with_config(key, value);
    }
    let builder = builder
        .with_bucket_name(bucket)
        .with_base_url(endpoint)
        .with_client_options(transport.options.clone())
        .with_http_connector(transport.clone())
        .with_retry(no_retries());
    let mut store = builder.clone().build()?;
    let credentials = Arc::clone(store.credentials());
    let rest = Rest {
        client: transport.client.clone(),
        signer: Signer::Gcs {
            credentials: Arc::clone(&credentials),
        },
        endpoint: endpoint.to_owned(),
        bucket_name: bucket.to_owned(),
        bucket_url,
    };
    if let Some(key) = &options.gcs.kms_key {
        let transport =
            with_upload_header(transport, &rest, "x-goog-encryption-kms-key-name", key)?;
        store = builder
            .with_credentials(credentials)
            .with_http_connector(transport)
            .build()?;
    }
    Ok((store, rest))
}
