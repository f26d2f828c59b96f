//! A fast path that reads large responses from the socket directly into pooled buffers. It does not
//! support TLS.
//!
//! The HTTP library reads into its own buffer, so every byte needs an extra copy. While consumers
//! read tiered data, copying and allocating cost a tenth of the broker's CPU time. GETs of large
//! ranges therefore use our own TCP connections, and the library handles all other requests. If the
//! fast path cannot handle a response, the request is sent again through the library.
//!
//! **Retries**: if a pooled connection fails before the response arrives, the request is retried
//! once on a new connection. **Cancellation**: dropping a read closes its connection.

mod body;
mod connection;
mod head;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use http::{Method, Uri, header};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService, ReqwestConnector,
};
use strandline_env::Clock;

use crate::buffers::BufferPool;
use body::DirectBody;
use connection::Connections;

/// Ranges below this size do not benefit from the fast path.
const MIN_RANGE_BYTES: u64 = 256 << 10;
/// Environment variables that configure a proxy. Only the HTTP library supports proxies.
const PROXIES: [&str; 4] = ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"];

/// Creates HTTP clients that use the fast path for large reads.
#[derive(Debug)]
pub(crate) struct DirectConnector {
    /// Buffers for response bodies.
    pub(crate) pool: BufferPool,
    pub(crate) clock: Clock,
}

impl HttpConnector for DirectConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let library = ReqwestConnector::default().connect(options)?;
        let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        if PROXIES.iter().any(is_set) {
            return Ok(library);
        }
        Ok(HttpClient::new(DirectReads {
            library,
            connections: Arc::new(Connections::new(self.clock.clone())),
            pool: self.pool.clone(),
        }))
    }
}

#[derive(Debug)]
struct DirectReads {
    library: HttpClient,
    connections: Arc<Connections>,
    pool: BufferPool,
}

impl DirectReads {
    /// Sends `request` on the fast path. Returns `None` if the fast path cannot handle the
    /// response. The caller then repeats the request with the HTTP library.
    async fn read(&self, request: &HttpRequest) -> Result<Option<HttpResponse>, HttpError> {
        let Some(address) = head::address(request.uri()) else {
            return Ok(None);
        };
        let text = head::encode(request, &address);
        let mut pooled = self.connections.take(&address);
        loop {
            let was_pooled = pooled.is_some();
            let mut connection = match pooled.take() {
                Some(connection) => connection,
                None => self
                    .connections
                    .open(&address)
                    .await
                    .map_err(|e| HttpError::new(HttpErrorKind::Connect, e))?,
            };
            match connection.send(text.as_bytes()).await {
                Ok(Some(parsed)) => {
                    let return_to = parsed.keep_alive.then(|| Arc::clone(&self.connections));
                    let body =
                        DirectBody::new(connection, parsed.body_bytes, &self.pool, return_to);
                    let response = parsed.response;
                    return Ok(Some(response.map(|()| HttpResponseBody::new(body))));
                }
                Ok(None) => return Ok(None),
                // The store has closed the pooled connection. Retry on a new connection.
                Err(_) if was_pooled => {}
                Err(e) => return Err(HttpError::new(HttpErrorKind::Interrupted, e)),
            }
        }
    }
}

impl HttpService for DirectReads {
    fn call<'s, 'f>(
        &'s self,
        request: HttpRequest,
    ) -> Pin<Box<dyn Future<Output = Result<HttpResponse, HttpError>> + Send + 'f>>
    where
        's: 'f,
        Self: 'f,
    {
        Box::pin(async move {
            if is_large_read(&request)
                && let Some(response) = self.read(&request).await?
            {
                return Ok(response);
            }
            self.library.execute(request).await
        })
    }
}

/// Returns `true` for a GET of a large range without TLS.
fn is_large_read(request: &HttpRequest) -> bool {
    let is_plain = |uri: &Uri| uri.scheme_str() == Some("http");
    let range = request.headers().get(header::RANGE);
    let range = range.and_then(|value| value.to_str().ok());
    let size = range.and_then(|text| {
        let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
        let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
        last.checked_sub(first)
    });
    request.method() == Method::GET
        && is_plain(request.uri())
        && request.body().is_empty()
        && size.is_some_and(|size| size >= MIN_RANGE_BYTES)
}

#[cfg(test)]
mod tests;
