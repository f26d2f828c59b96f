//! Encodes and decodes handshake messages. See `docs/formats/peer-protocol.md`.
//!
//! [`Hello`] and refusals have the same layout in all protocol versions, so incompatible nodes can
//! still report the problem to each other.

use std::ops::RangeInclusive;

use bytes::{Buf, BufMut};

use crate::identity::NodeIdentity;

/// The first bytes that each side sends.
pub(crate) const MAGIC: [u8; 8] = *b"SLNDPEER";
/// Maximum message size in bytes, excluding the length field.
pub(crate) const MAX_BYTES: usize = 1024;
/// Maximum length of a directory id or cluster id, in bytes.
const MAX_ID_BYTES: usize = 256;
/// Maximum length of the reason in a refusal, in bytes.
const MAX_REASON_BYTES: usize = 512;

const HELLO: u8 = 1;
const INTRODUCTION: u8 = 2;
const REFUSAL: u8 = 3;

/// Random bytes that make each handshake unique.
pub(crate) type Nonce = [u8; 32];
/// An HMAC-SHA256 that proves knowledge of the cluster secret. All zeros if no secret is set.
pub(crate) type Proof = [u8; 32];

/// The first message from each side. It is safe to send to an unauthenticated peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Hello {
    pub(crate) versions: RangeInclusive<u16>,
    pub(crate) has_secret: bool,
    pub(crate) nonce: Nonce,
}

/// A node's identity and limits. On the wire, they are followed by a [`Proof`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Introduction {
    pub(crate) identity: NodeIdentity,
    pub(crate) max_message_bytes: u32,
    pub(crate) max_requests_in_flight: u32,
}

/// A received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Received {
    Hello(Hello),
    /// An introduction and its proof. The proof is the last 32 bytes and covers the preceding
    /// bytes.
    Introduction(Introduction, Proof),
    Refusal(String),
}

/// The error for bytes that are not a valid handshake message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed handshake")]
pub(crate) struct Malformed;

impl Hello {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![HELLO];
        bytes.put_u16(*self.versions.start());
        bytes.put_u16(*self.versions.end());
        bytes.put_u8(u8::from(self.has_secret));
        bytes.put_slice(&self.nonce);
        bytes
    }

    /// Ignores trailing bytes, because later versions may append fields.
    fn decode(mut bytes: &[u8]) -> Result<Self, Malformed> {
        let lowest = bytes.try_get_u16().map_err(|_| Malformed)?;
        let highest = bytes.try_get_u16().map_err(|_| Malformed)?;
        let flags = bytes.try_get_u8().map_err(|_| Malformed)?;
        Ok(Self {
            versions: lowest..=highest,
            has_secret: flags & 1 == 1,
            nonce: *bytes.first_chunk().ok_or(Malformed)?,
        })
    }
}

impl Introduction {
    /// Encodes the message without its proof. Returns `None` if an id is too long.
    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        let identity = &self.identity;
        let cluster_id = identity.cluster_id.as_deref().unwrap_or_default();
        let mut bytes = vec![INTRODUCTION];
        bytes.put_i32(identity.node_id);
        for id in [&identity.directory_id, cluster_id] {
            if id.len() > MAX_ID_BYTES {
                return None;
            }
            put_text(id, &mut bytes);
        }
        bytes.put_u32(self.max_message_bytes);
        bytes.put_u32(self.max_requests_in_flight);
        Some(bytes)
    }

    fn decode(mut bytes: &[u8]) -> Result<Self, Malformed> {
        let node_id = bytes.try_get_i32().map_err(|_| Malformed)?;
        let directory_id = take_text(&mut bytes, MAX_ID_BYTES)?;
        let cluster_id = take_text(&mut bytes, MAX_ID_BYTES)?;
        let introduction = Self {
            identity: NodeIdentity {
                node_id,
                directory_id,
                cluster_id: Some(cluster_id).filter(|id| !id.is_empty()),
            },
            max_message_bytes: bytes.try_get_u32().map_err(|_| Malformed)?,
            max_requests_in_flight: bytes.try_get_u32().map_err(|_| Malformed)?,
        };
        if bytes.is_empty() {
            Ok(introduction)
        } else {
            Err(Malformed)
        }
    }
}

/// Encodes a refusal. Truncates a long reason.
pub(crate) fn encode_refusal(reason: &str) -> Vec<u8> {
    let reason = reason.replace(char::is_control, " ");
    let mut bytes = vec![REFUSAL];
    let end = reason.floor_char_boundary(MAX_REASON_BYTES);
    put_text(&reason[..end], &mut bytes);
    bytes
}

/// Decodes a message without its length field.
pub(crate) fn decode(bytes: &[u8]) -> Result<Received, Malformed> {
    let (kind, mut fields) = bytes.split_first().ok_or(Malformed)?;
    match *kind {
        HELLO => Hello::decode(fields).map(Received::Hello),
        INTRODUCTION => {
            let (fields, proof) = fields.split_last_chunk().ok_or(Malformed)?;
            Ok(Received::Introduction(
                Introduction::decode(fields)?,
                *proof,
            ))
        }
        REFUSAL => take_text(&mut fields, MAX_REASON_BYTES).map(Received::Refusal),
        _ => Err(Malformed),
    }
}

fn put_text(text: &str, bytes: &mut Vec<u8>) {
    bytes.put_u16(text.len() as u16);
    bytes.put_slice(text.as_bytes());
}

/// Reads a string. Rejects control characters so that the string is safe to log.
fn take_text(bytes: &mut &[u8], max_bytes: usize) -> Result<String, Malformed> {
    let length = usize::from(bytes.try_get_u16().map_err(|_| Malformed)?);
    let text = bytes.split_off(..length).ok_or(Malformed)?;
    let text = std::str::from_utf8(text).map_err(|_| Malformed)?;
    if length > max_bytes || text.contains(char::is_control) {
        return Err(Malformed);
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn introduction(cluster_id: Option<String>) -> Introduction {
        Introduction {
            identity: NodeIdentity {
                node_id: 7,
                directory_id: "d".repeat(MAX_ID_BYTES),
                cluster_id,
            },
            max_message_bytes: 1000,
            max_requests_in_flight: 10,
        }
    }

    #[test]
    fn messages_round_trip() {
        let hello = Hello {
            versions: 1..=3,
            has_secret: true,
            nonce: [5; 32],
        };
        let mut bytes = hello.encode();
        bytes.extend(b"a field of a later version");
        assert_eq!(decode(&bytes), Ok(Received::Hello(hello)));
        for cluster_id in [None, Some("c".repeat(MAX_ID_BYTES))] {
            let sent = introduction(cluster_id);
            let mut bytes = sent.encode().unwrap();
            bytes.extend([9; 32]);
            assert!(bytes.len() <= MAX_BYTES);
            assert_eq!(decode(&bytes), Ok(Received::Introduction(sent, [9; 32])));
        }
    }

    #[test]
    fn an_id_that_is_too_long_is_not_sent() {
        let long = "c".repeat(MAX_ID_BYTES + 1);
        assert_eq!(introduction(Some(long)).encode(), None);
    }

    #[test]
    fn long_reason_is_truncated_at_a_char_boundary() {
        let bytes = encode_refusal(&"é€".repeat(300));
        assert!(bytes.len() <= MAX_BYTES);
        let Ok(Received::Refusal(reason)) = decode(&bytes) else {
            panic!("the refusal cannot be decoded");
        };
        assert_eq!(reason, "é€".repeat(102) + "é");
    }

    #[test]
    fn a_reason_cannot_forge_log_lines() {
        let mut bytes = encode_refusal("no\nERROR");
        assert_eq!(decode(&bytes), Ok(Received::Refusal("no ERROR".into())));
        bytes[5] = b'\n';
        assert_eq!(decode(&bytes), Err(Malformed));
    }

    proptest! {
        #[test]
        fn any_bytes_are_decoded_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = decode(&bytes);
        }
    }
}
