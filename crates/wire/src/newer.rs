//! The versions that `kafka-protocol` does not have yet: ApiVersions 5, DescribeLogDirs 5 and
//! ListOffsets 11. Each differs from its predecessor by at most two fields, which this file handles.

use bytes::{Buf, Bytes};
use kafka_protocol::messages::DescribeLogDirsResponse;
use kafka_protocol::protocol::Encodable;

use crate::api::{Api, ServedApi};
use crate::error::WireError;
use crate::header::{RequestHeader, take_varint};

/// The node that a client believes it has connected to (KIP-1242).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct IntendedNode {
    /// The cluster id, if the client knows it.
    pub cluster_id: Option<Bytes>,
    /// The node id, if the client knows it.
    pub node_id: Option<i32>,
}

/// Returns true for the only request that has fields unknown to the codec.
pub(crate) fn has_intended_node(api: &ServedApi, version: i16) -> bool {
    api.api == Api::ApiVersions && version >= 5
}

/// Reads the new fields of an ApiVersions request that has been decoded successfully.
pub fn intended_node(header: &RequestHeader, mut body: Bytes) -> IntendedNode {
    if !has_intended_node(header.api, header.version) {
        return IntendedNode::default();
    }
    let [_, _, cluster_id] = [(); 3].map(|()| take_string(&mut body));
    IntendedNode {
        cluster_id,
        node_id: body.try_get_i32().ok().filter(|id| *id != -1),
    }
}

/// Converts a valid ApiVersions 5 request to version 4.
pub(crate) fn without_intended_node(body: &Bytes) -> Bytes {
    let mut rest = body.clone();
    let _software = [(); 2].map(|()| take_string(&mut rest));
    let no_tags = [0];
    [&body[..body.len() - rest.len()], &no_tags].concat().into()
}

fn take_string(body: &mut Bytes) -> Option<Bytes> {
    let length = (take_varint(body).ok()? as usize).checked_sub(1)?;
    (length <= body.len()).then(|| body.split_to(length))
}

/// Adds `is_cordoned` to each result in the `frame` of a DescribeLogDirs response, if its version
/// has that field. The response and its results must have no tagged fields unless it has no results.
///
/// # Errors
/// Fails if the size of a result cannot be computed.
pub fn add_cordoned(
    header: &RequestHeader,
    response: &DescribeLogDirsResponse,
    frame: Bytes,
    is_cordoned: impl Fn(&str) -> bool,
) -> Result<Bytes, WireError> {
    if header.version < 5 {
        return Ok(frame);
    }
    let mut out = frame.to_vec();
    // The response and each result end with one byte that says that there are no tagged fields.
    let mut end = out.len() - 1;
    for result in response.results.iter().rev() {
        out.insert(end - 1, u8::from(is_cordoned(&result.log_dir)));
        let size = result.compute_size(header.api.codec_max);
        end -= size.map_err(|error| WireError::Encode {
            api: header.api.name,
            version: header.version,
            reason: error.to_string(),
        })?;
    }
    let length = (out.len() - 4) as u32;
    out[..4].copy_from_slice(&length.to_be_bytes());
    Ok(out.into())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::ApiVersionsRequest;
    use kafka_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;

    use super::*;
    use crate::{decode_request, encode_response, served};

    fn header(key: i16) -> RequestHeader {
        RequestHeader {
            api: served(key).unwrap(),
            version: 5,
            correlation_id: 7,
            client_id: None,
        }
    }

    #[test]
    fn api_versions_5_names_the_intended_node() {
        let body = Bytes::from_static(b"\x02a\x021\x03id\0\0\0\x09\0");
        let request: ApiVersionsRequest = decode_request(&header(18), body.clone()).unwrap();
        assert_eq!(request.client_software_version.as_str(), "1");
        let node = intended_node(&header(18), body.clone());
        assert_eq!(
            (node.cluster_id, node.node_id),
            (Some("id".into()), Some(9))
        );
        let unknown = Bytes::from_static(b"\x02a\x021\0\xff\xff\xff\xff\0");
        assert_eq!(intended_node(&header(18), unknown), IntendedNode::default());
        for length in 0..body.len() {
            let cut = decode_request::<ApiVersionsRequest>(&header(18), body.slice(..length));
            assert!(cut.is_err());
        }
    }

    #[test]
    fn describe_log_dirs_5_has_a_flag_in_each_result() {
        let dir = |name| DescribeLogDirsResult::default().with_log_dir(From::<&str>::from(name));
        let response = DescribeLogDirsResponse::default().with_results(vec![dir("a"), dir("b")]);
        let frame = encode_response(&header(35), &response).unwrap();
        let frame = add_cordoned(&header(35), &response, frame, |name| name == "a").unwrap();
        let result = |name, flag| [&[0, 0, 2, name, 1][..], &[0xff; 16], &[flag, 0]].concat();
        let head = [0, 0, 0, 59, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 3];
        let expected = [&head[..], &result(b'a', 1), &result(b'b', 0), &[0]].concat();
        assert_eq!(frame, expected);
    }
}
