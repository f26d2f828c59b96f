//! The Kafka wire protocol: frames, headers, versions, messages, error codes.
//!
//! This is the only crate that uses `kafka-protocol` directly. It treats record sets as opaque
//! [`bytes::Bytes`].
#![forbid(unsafe_code)]

mod api;
mod bounds;
mod call;
mod configs_response;
mod error;
mod error_code;
mod fetch_response;
mod frame;
mod header;
mod node_check;
mod old_style_offsets;
mod response;
mod response_fields;
mod scan_report;
mod share_fetch_response;
mod spliced_frame;

pub use api::{Api, ServedApi, served, served_apis};
pub use bounds::{HARMLESS_BYTES, check_body, entries_bytes, translate_request};
pub use call::{correlation_id, decode_response, encode_request};
pub use configs_response::ConfigsFrame;
pub use error::{BodyFault, WireError};
pub use error_code::ErrorCode;
pub use fetch_response::{
    ARRIVAL_TAG, AbortedTransaction, ENVELOPE_TAG, EpochEndOffset, FetchPartitionHead,
    FetchResponseHead, FetchTopicHead, LeaderIdAndEpoch, NodeEndpoint, REMOVED_END_TAG,
    SEGMENT_START_TAG, TIERED_END_TAG, decode_arrival, encode_fetch_envelope,
    encode_fetch_response,
};
pub use frame::{FrameLimit, frame_length};
pub use header::{RequestHeader, parse_header};
pub use kafka_protocol::messages;
pub use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
pub use node_check::{encode_node_check, is_other_node};
pub use old_style_offsets::{
    OldStyleOffsets, OldStyleTopic, decode_max_num_offsets, encode_old_style_offsets,
};
pub use response::{
    decode_fetch, decode_produce, decode_request, encode_response, encode_response_with_header,
};
pub use response_fields::{ResponseErrors, ThrottleTime};
pub use scan_report::{SCAN_TAG, ScanReport};
pub use share_fetch_response::encode_share_fetch_response;
pub use spliced_frame::SplicedFrame;
