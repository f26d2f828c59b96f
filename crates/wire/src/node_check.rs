//! Asks a broker whether it is the intended node (KIP-1242). Rules: R-24.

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
    cluster_id: &str,
    node_id: i32,
) -> Result<Bytes, WireError> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name("strandline".into())
        .with_client_software_version(env!("CARGO_PKG_VERSION").into())
        .with_cluster_id(Some(cluster_id.to_owned().into()))
        .with_node_id(node_id);
    encode_request(5, correlation_id, client_id, &request)
}

/// Returns `true` if the response to [`encode_node_check`] comes from another node. The frame has no
/// length prefix. A broker that lacks the version is not of this cluster.
pub fn is_other_node(frame: &[u8]) -> bool {
    frame.get(4..6) != Some(&ErrorCode::None.code().to_be_bytes())
}
