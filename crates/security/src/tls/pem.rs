//! Reads and writes keys and certificates as PEM text.
//!
//! Line breaks are optional, as in Kafka, because a properties file removes them from a value that
//! spans several lines. The usual PEM libraries reject such text.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::tls::error::StoreError;
use crate::tls::pkcs12;

const BEGIN: &str = "-----BEGIN ";

/// Returns the contents as text if they contain a PEM block. Base64 refuses a replaced character in a block.
pub(super) fn as_text(contents: &[u8]) -> Option<String> {
    let text = strandline_env::text::read_lossy(contents).ok();
    text.filter(|text| text.contains(BEGIN))
}

/// Returns all certificates in their order.
pub(super) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, StoreError> {
    let blocks = blocks(text)?.into_iter();
    let blocks = blocks.filter(|(label, _)| *label == "CERTIFICATE");
    blocks.map(|(_, body)| Ok(decode(body)?.into())).collect()
}

/// Returns the first private key.
pub(super) fn key(text: &str, password: &str) -> Result<PrivateKeyDer<'static>, StoreError> {
    for (label, body) in blocks(text)? {
        return Ok(match label {
            // OpenSSL's encryption from before PKCS#8, which Kafka does not read either.
            _ if body.contains("Proc-Type:") => return Err(StoreError::KeyPassword),
            "PRIVATE KEY" => PrivateKeyDer::Pkcs8(decode(body)?.into()),
            "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(decode(body)?.into()),
            "EC PRIVATE KEY" => PrivateKeyDer::Sec1(decode(body)?.into()),
            "ENCRYPTED PRIVATE KEY" => pkcs12::decrypt_key(&decode(body)?, password)?,
            _ => continue,
        });
    }
    Err(StoreError::NoKey)
}

/// Returns one block, with lines of 64 characters.
pub(super) fn encode(label: &str, der: &[u8]) -> String {
    let lines = der.chunks(48).map(|chunk| STANDARD.encode(chunk) + "\n");
    let body: String = lines.collect();
    format!("{BEGIN}{label}-----\n{body}-----END {label}-----\n")
}

/// Returns the label and the body of each block.
fn blocks(text: &str) -> Result<Vec<(&str, &str)>, StoreError> {
    let blocks = text.split(BEGIN).skip(1).map(|block| {
        let (label, rest) = block.split_once("-----")?;
        let (body, _) = rest.split_once(&format!("-----END {label}-----"))?;
        Some((label, body))
    });
    blocks.collect::<Option<_>>().ok_or(StoreError::Pem)
}

fn decode(body: &str) -> Result<Vec<u8>, StoreError> {
    let body: String = body.split_whitespace().collect();
    STANDARD.decode(body).map_err(|_| StoreError::Pem)
}
