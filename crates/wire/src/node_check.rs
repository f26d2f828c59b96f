//! Asks a broker whether it is the intended node (KIP-1242). The codec lacks that version. Rules: R-24.

use bytes::Bytes;
use kafka_protocol::messages::ApiVersionsRequest;

use crate::{ErrorCode, WireError, encode_request};

/// Encodes an ApiVersions 5 request that only this node of this cluster accepts.
///
/// # Errors
/// Fails if the client id is too long.
pub fn encode_node_check(
    correlation_id: i32,
    client_id: &str,
    (cluster_id, node_id): (&str, i32),
) -> Result<Bytes, WireError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name("strandline".into())
        .with_client_software_version(env!("CARGO_PKG_VERSION").into());
    let mut out = encode_request(4, correlation_id, client_id, &request)?.to_vec();
    // The new fields come before the last byte, which says that there are no tagged fields.
    out.pop();
    let mut length = cluster_id.len() + 1;
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.extend(
        [
            &[length as u8],
            cluster_id.as_bytes(),
            &node_id.to_be_bytes(),
            &[0],
        ]
        .concat(),
    );
    let length = (out.len() - 4) as u32;
    out[..4].copy_from_slice(&length.to_be_bytes());
    out[6..8].copy_from_slice(&5_i16.to_be_bytes());
    Ok(out.into())
}

/// Returns `true` if the response to [`encode_node_check`] comes from another node. The frame has no
/// length prefix. A broker that lacks the version passes the check.
pub fn is_other_node(frame: &[u8]) -> bool {
    frame.get(4..6) == Some(&ErrorCode::RebootstrapRequired.code().to_be_bytes())
}
