//! Encodes and decodes the frames that peers exchange after the handshake. See
//! `docs/formats/peer-protocol.md`.
//!
//! A message is split into one or more chunks, with one frame per chunk. This lets messages
//! interleave on a connection.

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Maximum chunk size in bytes.
pub(crate) const CHUNK_BYTES: usize = 256 << 10;
/// Size of the length field.
const LENGTH_BYTES: usize = 4;
/// Size of the id and kind fields, which follow the length field.
const HEADER_BYTES: usize = 9;
/// Flag in the kind byte that is set if more chunks of the message follow.
const MORE_FOLLOWS: u8 = 0x80;

/// The type of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    Request = 1,
    Response = 2,
    /// An error response. The body is the reason in UTF-8.
    Failure = 3,
    /// Shows that the sender is alive. A ping has no body and gets no response.
    Ping = 4,
}

impl Kind {
    fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Request, Self::Response, Self::Failure, Self::Ping];
        all.into_iter().find(|kind| *kind as u8 == byte)
    }
}

/// A chunk of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Frame {
    /// The correlation id, chosen by the sender of the request. All chunks of a request and its
    /// response have the same id.
    pub(crate) id: u64,
    pub(crate) kind: Kind,
    /// Whether this is the last chunk of its message.
    pub(crate) is_last: bool,
    pub(crate) chunk: Bytes,
}

/// A protocol violation by the other node. It ends the connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProtocolError {
    #[error("a frame has an invalid length of {0} bytes")]
    FrameLength(u32),
    #[error("a frame has the unknown kind {0}")]
    UnknownKind(u8),
    #[error("a message has an empty chunk")]
    EmptyChunk,
    #[error("a message is larger than {limit} bytes")]
    MessageTooLarge { limit: usize },
    #[error("more than {0} large messages are in transfer")]
    TooManyInTransfer(usize),
    #[error("more than {0} requests are in flight")]
    TooManyRequests(usize),
    #[error("a {0:?} arrived unexpectedly")]
    Unexpected(Kind),
}

/// Appends a frame to `into`. `chunk` must not be longer than [`CHUNK_BYTES`].
pub(crate) fn encode(id: u64, kind: Kind, is_last: bool, chunk: &[u8], into: &mut BytesMut) {
    debug_assert!(chunk.len() <= CHUNK_BYTES, "a chunk is too large");
    into.reserve(LENGTH_BYTES + HEADER_BYTES + chunk.len());
    into.put_u32((HEADER_BYTES + chunk.len()) as u32);
    into.put_u64(id);
    into.put_u8(kind as u8 | if is_last { 0 } else { MORE_FOLLOWS });
    into.put_slice(chunk);
}

/// Removes the first frame from `buffer`. Returns `None` if the frame is still incomplete.
pub(crate) fn decode(buffer: &mut BytesMut) -> Result<Option<Frame>, ProtocolError> {
    let Some(length) = buffer.first_chunk() else {
        return Ok(None);
    };
    let claimed = u32::from_be_bytes(*length);
    let length = claimed as usize;
    if !(HEADER_BYTES..=HEADER_BYTES + CHUNK_BYTES).contains(&length) {
        return Err(ProtocolError::FrameLength(claimed));
    }
    if buffer.len() < LENGTH_BYTES + length {
        return Ok(None);
    }
    buffer.advance(LENGTH_BYTES);
    let mut frame = buffer.split_to(length).freeze();
    let id = frame.get_u64();
    let kind = frame.get_u8();
    let is_last = kind & MORE_FOLLOWS == 0;
    let kind = kind & !MORE_FOLLOWS;
    Ok(Some(Frame {
        id,
        kind: Kind::from_byte(kind).ok_or(ProtocolError::UnknownKind(kind))?,
        is_last,
        chunk: frame,
    }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn frames() -> impl Strategy<Value = Vec<Frame>> {
        let kind = (1_u8..=4).prop_map(|byte| Kind::from_byte(byte).unwrap());
        let chunk = prop::collection::vec(any::<u8>(), 0..300).prop_map(Bytes::from);
        let frame = (any::<u64>(), kind, any::<bool>(), chunk);
        let frame = frame.prop_map(|(id, kind, is_last, chunk)| Frame {
            id,
            kind,
            is_last,
            chunk,
        });
        prop::collection::vec(frame, 0..8)
    }

    proptest! {
        #[test]
        fn frames_survive_any_split(
            sent in frames(),
            cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..12),
        ) {
            let mut bytes = BytesMut::new();
            for frame in &sent {
                encode(frame.id, frame.kind, frame.is_last, &frame.chunk, &mut bytes);
            }
            let mut cuts: Vec<_> = cuts.iter().map(|cut| cut.index(bytes.len() + 1)).collect();
            cuts.extend([0, bytes.len()]);
            cuts.sort_unstable();
            let mut buffer = BytesMut::new();
            let mut received = Vec::new();
            for piece in cuts.windows(2) {
                buffer.extend_from_slice(&bytes[piece[0]..piece[1]]);
                while let Some(frame) = decode(&mut buffer).unwrap() {
                    received.push(frame);
                }
            }
            prop_assert_eq!(received, sent);
            prop_assert!(buffer.is_empty());
        }
    }

    #[test]
    fn the_layout_is_as_documented() {
        let mut bytes = BytesMut::new();
        encode(0x0102, Kind::Response, false, b"ab", &mut bytes);
        let expected = [0, 0, 0, 11, 0, 0, 0, 0, 0, 0, 1, 2, 0x82, b'a', b'b'];
        assert_eq!(bytes, expected[..]);
    }

    #[test]
    fn impossible_lengths_are_refused_from_the_length_alone() {
        let length = |claimed: u32| decode(&mut BytesMut::from(&claimed.to_be_bytes()[..]));
        let largest = (HEADER_BYTES + CHUNK_BYTES) as u32;
        assert_eq!([length(9), length(largest)], [Ok(None), Ok(None)]);
        for claimed in [0, 8, largest + 1, u32::MAX] {
            assert_eq!(length(claimed), Err(ProtocolError::FrameLength(claimed)));
        }
    }

    #[test]
    fn an_unknown_kind_is_refused() {
        let mut bytes = BytesMut::new();
        encode(1, Kind::Ping, true, b"", &mut bytes);
        bytes[12] = 5;
        assert_eq!(decode(&mut bytes), Err(ProtocolError::UnknownKind(5)));
    }
}
