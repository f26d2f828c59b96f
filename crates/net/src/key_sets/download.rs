//! Gets the text of a key set from a server or a file.
//!
//! An error never has the URL, because that may contain a password.

use reqwest::header::CACHE_CONTROL;
use strandline_env::{Redirects, text};
use strandline_security::TokenValidator;

use crate::identity_provider::{client, error_text};

const MAX_BYTES: usize = 1 << 20;

/// The caller must enforce a timeout.
pub(super) async fn download(tokens: &TokenValidator) -> Result<String, String> {
    let url = tokens.key_set_url();
    let bytes = match url.strip_prefix("file://").or(url.strip_prefix("file:")) {
        Some(path) => strandline_env::read_file(path)
            .await
            .map_err(|error| error.to_string())?,
        None => get(tokens).await?,
    };
    text::read(&*bytes).map_err(|error| error.to_string())
}

async fn get(tokens: &TokenValidator) -> Result<Vec<u8>, String> {
    let client = client(tokens.provider_ssl().cloned(), Redirects::Follow).await?;
    // Providers allow a proxy to keep the key set for hours, and that copy would lack a new key.
    let request = client
        .get(tokens.key_set_url())
        .header(CACHE_CONTROL, "no-cache");
    let response = request.send().await;
    let mut response = response
        .and_then(reqwest::Response::error_for_status)
        .map_err(error_text)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(error_text)? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_BYTES {
            return Err(format!("the response is larger than {MAX_BYTES} bytes"));
        }
    }
    Ok(body)
}
