//! Encodes HTTP/1.1 request heads and parses response heads.

use http::{HeaderMap, Response, StatusCode, Uri, header};
use object_store::client::HttpRequest;

/// Maximum number of header fields in a response.
const MAX_FIELDS: usize = 64;

/// Host and port of a request.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

/// The status line and headers of a response.
#[derive(Debug)]
pub(super) struct ResponseHead {
    pub(super) response: Response<()>,
    pub(super) body_bytes: u64,
    /// Whether the connection can be reused after the body.
    pub(super) keep_alive: bool,
}

/// The result of parsing the first bytes of a response.
#[derive(Debug)]
pub(super) enum Parsed {
    /// The head is incomplete.
    Partial,
    /// The head, and its length.
    Head(Box<ResponseHead>, usize),
    /// A response that the fast path does not handle, such as a redirect or a body of unknown
    /// length.
    Unusual,
}

/// Returns the address in `uri`, or `None` if it has no host.
pub(super) fn address(uri: &Uri) -> Option<Address> {
    Some(Address {
        host: uri.host()?.to_owned(),
        port: uri.port_u16().unwrap_or(80),
    })
}

/// Encodes a GET request without a body.
pub(super) fn encode(request: &HttpRequest, address: &Address) -> String {
    let target = request.uri().path_and_query().map_or("/", |p| p.as_str());
    let mut text = format!("GET {target} HTTP/1.1\r\nhost: {}", address.host);
    // The host header must match the signed value, which omits the default port.
    if address.port != 80 {
        text.push_str(&format!(":{}", address.port));
    }
    text.push_str("\r\n");
    for (name, value) in request.headers() {
        if name != header::HOST
            && let Ok(value) = value.to_str()
        {
            text.push_str(&format!("{name}: {value}\r\n"));
        }
    }
    text.push_str("\r\n");
    text
}

/// Parses a response head. Fails if the bytes are not HTTP.
pub(super) fn parse(bytes: &[u8]) -> Result<Parsed, httparse::Error> {
    let mut fields = [httparse::EMPTY_HEADER; MAX_FIELDS];
    let mut parsed = httparse::Response::new(&mut fields);
    let httparse::Status::Complete(length) = parsed.parse(bytes)? else {
        return Ok(Parsed::Partial);
    };
    let mut headers = HeaderMap::new();
    for field in parsed.headers.iter() {
        let name = http::HeaderName::from_bytes(field.name.as_bytes());
        let value = http::HeaderValue::from_bytes(field.value);
        let (Ok(name), Ok(value)) = (name, value) else {
            return Ok(Parsed::Unusual);
        };
        headers.append(name, value);
    }
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let body_bytes = text(header::CONTENT_LENGTH).and_then(|value| value.parse().ok());
    let status = StatusCode::from_u16(parsed.code.unwrap_or_default()).ok();
    let (Some(body_bytes), Some(status)) = (body_bytes, status) else {
        return Ok(Parsed::Unusual);
    };
    let is_plain = !headers.contains_key(header::TRANSFER_ENCODING)
        && !headers.contains_key(header::CONTENT_ENCODING)
        && headers.get_all(header::CONTENT_LENGTH).iter().count() == 1;
    if !is_plain || status.is_informational() || status.is_redirection() {
        return Ok(Parsed::Unusual);
    }
    let closes = text(header::CONNECTION).is_some_and(|v| v.eq_ignore_ascii_case("close"));
    let keep_alive = parsed.version == Some(1) && !closes;
    let mut response = Response::new(());
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    let head = ResponseHead {
        response,
        body_bytes,
        keep_alive,
    };
    Ok(Parsed::Head(Box::new(head), length))
}
