//! Puts calls and replies into tagged fields of DescribeLogDirs, which gives them the listeners' security.
//!
//! The request names no topics, so a broker that ignores the fields does nothing. The name and the
//! content have separate fields, so that binary content needs no escaping.

use std::collections::BTreeMap;

use bytes::Bytes;
use strandline_wire::StrBytes;
use strandline_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

use crate::payload::Payload;
use crate::refusal::{Refusal, undecodable};
use crate::typed::Call;

/// The version of DescribeLogDirs that brokers send.
pub const VERSION: i16 = 4;

const NAME_TAG: i32 = 21_400;
const CONTENT_TAG: i32 = 21_401;
const REFUSAL_TAG: i32 = 21_402;

/// The tagged fields of a request or a response.
pub type Fields = BTreeMap<i32, Bytes>;

/// A call that a broker has received.
#[derive(Debug)]
pub struct Incoming {
    /// Its [`Call::NAME`], or empty if that is unreadable.
    pub name: StrBytes,
    /// The encoded call.
    pub content: Bytes,
    /// The request's tagged fields, which may identify the sender.
    pub fields: Fields,
}

impl Incoming {
    /// Takes the call out of a request. Returns `None` for an ordinary request.
    pub fn take(request: &mut DescribeLogDirsRequest) -> Option<Self> {
        let fields = &mut request.unknown_tagged_fields;
        let name = fields.remove(&NAME_TAG)?;
        Some(Self {
            name: StrBytes::from_utf8(name).unwrap_or_default(),
            content: fields.remove(&CONTENT_TAG).unwrap_or_default(),
            fields: std::mem::take(fields),
        })
    }
}

/// Returns the request with a call.
pub fn request<C: Call>(call: &C) -> DescribeLogDirsRequest {
    let name = Bytes::from_static(C::NAME.as_bytes());
    let fields = Fields::from([(NAME_TAG, name), (CONTENT_TAG, call.encode())]);
    DescribeLogDirsRequest::default()
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_fields(fields)
}

/// Returns the response with a reply or a refusal.
pub fn response(result: Result<Bytes, Refusal>) -> DescribeLogDirsResponse {
    let response = DescribeLogDirsResponse::default();
    let refusal = match result {
        Ok(reply) => return response.with_unknown_tagged_field(CONTENT_TAG, reply),
        Err(Refusal::Coded(code, why)) => Refusal::of(code, why),
        Err(refusal) => refusal,
    };
    let response = response.with_unknown_tagged_field(REFUSAL_TAG, refusal.encode());
    match refusal {
        // The metric of the requests' errors counts it.
        Refusal::Denied(_) => response.with_error_code(refusal.code().code()),
        _ => response,
    }
}

/// Returns the reply in a response, or the broker's refusal.
pub fn reply(response: DescribeLogDirsResponse) -> Result<Bytes, Refusal> {
    let mut fields = response.unknown_tagged_fields;
    if let Some(refusal) = fields.remove(&REFUSAL_TAG) {
        return Err(Refusal::decode(refusal).unwrap_or_else(undecodable));
    }
    // A broker that ignores the fields may deny Describe on the cluster. That says nothing about the call.
    fields.remove(&CONTENT_TAG).ok_or(Refusal::TooOld)
}

#[cfg(test)]
mod tests;
