//! Adds an encryption header to uploads, which `object_store` offers only for S3.

use async_trait::async_trait;
use http::{HeaderValue, Method, header};
use object_store::client::{
    HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};

use crate::rest::{Rest, Signer};
use crate::transport::{Transport, failure};

/// Returns a transport that adds the header `name` to the requests that create an object.
pub(super) fn with_upload_header(
    transport: Transport,
    rest: &Rest,
    name: &'static str,
    value: &str,
) -> object_store::Result<Transport> {
    let (rest, value) = (rest.clone(), value.parse().map_err(failure)?);
    let client = HttpClient::new(UploadHeader { rest, name, value });
    Ok(Transport {
        client,
        ..transport
    })
}

#[derive(Debug)]
struct UploadHeader {
    rest: Rest,
    name: &'static str,
    value: HeaderValue,
}

impl UploadHeader {
    fn applies_to(&self, request: &HttpRequest) -> bool {
        // Azure needs the header on every part. GCS takes it only at the start of an upload.
        match (&self.rest.signer, request.uri().query()) {
            (Signer::Azure { .. }, _) | (_, None) => request.method() == Method::PUT,
            (_, Some(query)) => request.method() == Method::POST && query.starts_with("uploads"),
        }
    }
}

#[async_trait]
impl HttpService for UploadHeader {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if self.applies_to(&request) {
            request.headers_mut().insert(self.name, self.value.clone());
            // A signature with an account key covers the headers.
            if request
                .headers_mut()
                .remove(header::AUTHORIZATION)
                .is_some()
            {
                let signed = self.rest.signer.sign(&mut request).await;
                signed.map_err(|error| HttpError::new(HttpErrorKind::Connect, error))?;
            }
        }
        self.rest.client.execute(request).await
    }
}
