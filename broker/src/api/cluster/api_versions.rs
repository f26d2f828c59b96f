//! ApiVersions (18). Rules: A-1 … A-6, W-11, D-60.

use bytes::Bytes;
use strandline_metadata::{Image, Metadata, features, retired};
use strandline_net::Outcome;
use strandline_types::BrokerId;
use strandline_wire::messages::ApiVersionsRequest;
use strandline_wire::messages::api_versions_response::{
    ApiVersion, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use strandline_wire::{
    ErrorCode, RequestHeader, WireError, decode_request, encode_response_with_header, served_apis,
};

use crate::api::context::{RequestContext, respond, text};

pub(crate) fn handle(context: &RequestContext, body: Bytes) -> Result<Outcome, WireError> {
    let header = &context.header;
    if !header.api.serves(header.version) {
        context.count_error(ErrorCode::UnsupportedVersion.code());
        return Ok(Outcome::frame(unsupported_version(header)?));
    }
    let request = decode_request(header, body)?;
    let broker = &context.broker;
    let response = describe(
        &broker.metadata,
        broker.node_id,
        context.version(),
        &request,
    );
    Ok(respond(context, response))
}

/// responds with version 0, which every client can read.
pub(crate) fn unsupported_version(header: &RequestHeader) -> Result<Bytes, WireError> {
    let response = ApiVersionsResponse::default()
        .with_error_code(ErrorCode::UnsupportedVersion.code())
        .with_api_keys(keys());
    encode_response_with_header(header.api, 0, header.correlation_id, &response)
}

pub(crate) fn describe(
    metadata: &Metadata,
    node_id: BrokerId,
    version: i16,
    request: &ApiVersionsRequest,
) -> ApiVersionsResponse {
    if let Some(code) = fault(metadata.cluster_id(), node_id, version, request) {
        // W-11: the connection stays open.
        return ApiVersionsResponse::default().with_error_code(code.code());
    }
    let mut response = ApiVersionsResponse::default().with_api_keys(keys());
    if version >= 3 {
        add_features(&metadata.image(), version, &mut response);
    }
    response
}

fn fault(
    cluster_id: &str,
    own_id: BrokerId,
    version: i16,
    request: &ApiVersionsRequest,
) -> Option<ErrorCode> {
    if version >= 3 && !has_valid_software(request) {
        return Some(ErrorCode::InvalidRequest);
    }
    let node_id = Some(request.node_id).filter(|id| *id != -1);
    match (request.cluster_id.as_deref(), node_id) {
        (None, None) => None,
        (Some(cluster), Some(id)) if cluster == cluster_id && id == own_id.0 => None,
        // KIP-1242: the address now belongs to another node, so the client's metadata is stale.
        (Some(_), Some(_)) => Some(ErrorCode::RebootstrapRequired),
        _ => Some(ErrorCode::InvalidRequest),
    }
}

fn keys() -> Vec<ApiVersion> {
    let row = |api: &strandline_wire::ServedApi| {
        ApiVersion::default()
            .with_api_key(api.key)
            .with_min_version(api.advertised_min())
            .with_max_version(api.max)
    };
    served_apis().iter().map(row).collect()
}

/// Adds the features that this broker supports and the cluster's finalized features (D-60).
fn add_features(image: &Image, version: i16, response: &mut ApiVersionsResponse) {
    // old clients reject a range that starts at 0.
    let advertised = features::SUPPORTED
        .iter()
        .filter(|f| f.min > 0 || version >= 4);
    let supported = advertised.map(|feature| {
        SupportedFeatureKey::default()
            .with_name(text(feature.name))
            .with_min_version(feature.min)
            .with_max_version(feature.max)
    });
    response.supported_features = supported.collect();
    let levels = image.features().iter();
    let levels = levels.filter(|(name, _)| !retired::is_feature(name));
    let finalized = levels.map(|(name, level)| {
        FinalizedFeatureKey::default()
            .with_name(text(name))
            .with_max_version_level(level)
            .with_min_version_level(level)
    });
    response.finalized_features = finalized.collect();
    // the epoch is never negative and grows with each change.
    response.finalized_features_epoch = image.offset().max(0);
}

/// Checks the client's software name and version (W-11). They may contain letters, digits, `-` and
/// `.`, and must start and end with a letter or digit.
fn has_valid_software(request: &ApiVersionsRequest) -> bool {
    let legal = |name: &str| {
        let bytes = name.as_bytes();
        let is_alphanumeric = |b: Option<&u8>| b.is_some_and(u8::is_ascii_alphanumeric);
        is_alphanumeric(bytes.first())
            && is_alphanumeric(bytes.last())
            && bytes
                .iter()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.'))
    };
    legal(&request.client_software_name) && legal(&request.client_software_version)
}

#[cfg(test)]
mod tests {
    use super::*;

    // W-11
    #[test]
    fn software_names_are_checked() {
        let named = |name: &str, version: &str| {
            has_valid_software(
                &ApiVersionsRequest::default()
                    .with_client_software_name(text(name))
                    .with_client_software_version(text(version)),
            )
        };
        assert!(named("librdkafka", "2.0.2"));
        assert!(named("a", "1"));
        assert!(!named("", "1"));
        assert!(!named("-a", "1"));
        assert!(!named("a b", "1"));
        assert!(!named("a", "1."));
    }
}
