//! Reassembles received chunks into messages.
//!
//! **Memory**: the buffers grow as bytes arrive. They hold at most [`MAX_IN_TRANSFER`] messages of
//! the maximum size.

use std::collections::HashMap;

use bytes::{Bytes, BytesMut};

use crate::frame::{Frame, Kind, ProtocolError};
use crate::outbox::MAX_IN_TRANSFER;

/// A complete message. Its body does not share memory with the receive buffer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) id: u64,
    pub(crate) kind: Kind,
    pub(crate) body: Bytes,
}

/// The incomplete messages of a connection.
#[derive(Debug)]
pub(crate) struct Assembly {
    max_message_bytes: usize,
    incomplete: HashMap<u64, (Kind, BytesMut)>,
}

impl Assembly {
    pub(crate) fn new(max_message_bytes: usize) -> Self {
        Self {
            max_message_bytes,
            incomplete: HashMap::new(),
        }
    }

    /// Adds a chunk. Returns the message if this chunk completes it.
    pub(crate) fn add(&mut self, frame: Frame) -> Result<Option<Message>, ProtocolError> {
        let Frame {
            id,
            kind,
            is_last,
            chunk,
        } = frame;
        let begun = self.incomplete.remove(&id);
        if chunk.is_empty() && (!is_last || begun.is_some()) {
            return Err(ProtocolError::EmptyChunk);
        }
        let (first_kind, mut body) = begun.unwrap_or((kind, BytesMut::new()));
        if kind != first_kind {
            return Err(ProtocolError::Unexpected(kind));
        }
        if body.len() + chunk.len() > self.max_message_bytes {
            let limit = self.max_message_bytes;
            return Err(ProtocolError::MessageTooLarge { limit });
        }
        body.extend_from_slice(&chunk);
        if is_last {
            let body = body.freeze();
            return Ok(Some(Message { id, kind, body }));
        }
        if self.incomplete.len() == MAX_IN_TRANSFER {
            return Err(ProtocolError::TooManyInTransfer(MAX_IN_TRANSFER));
        }
        self.incomplete.insert(id, (kind, body));
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunk(id: u64, is_last: bool, chunk: &'static str) -> Frame {
        Frame {
            id,
            kind: Kind::Request,
            is_last,
            chunk: chunk.into(),
        }
    }

    #[test]
    fn interleaved_messages_are_reassembled() {
        let mut assembly = Assembly::new(6);
        let mut add = |frame| assembly.add(frame).unwrap().map(|m| (m.id, m.body));
        assert_eq!(add(chunk(1, false, "abc")), None);
        assert_eq!(add(chunk(2, false, "x")), None);
        assert_eq!(add(chunk(3, true, "")), Some((3, "".into())));
        assert_eq!(add(chunk(1, true, "def")), Some((1, "abcdef".into())));
        assert_eq!(add(chunk(2, true, "yz")), Some((2, "xyz".into())));
        assert_eq!(add(chunk(1, true, "again")), Some((1, "again".into())));
    }

    #[test]
    fn chunks_that_break_the_protocol_are_refused() {
        let after = |first: &[Frame], last: Frame| {
            let mut assembly = Assembly::new(6);
            for frame in first {
                assert_eq!(assembly.add(frame.clone()), Ok(None));
            }
            assembly.add(last).unwrap_err()
        };
        let begun = [chunk(1, false, "abc")];
        assert_eq!(after(&[], chunk(1, false, "")), ProtocolError::EmptyChunk);
        assert_eq!(after(&begun, chunk(1, true, "")), ProtocolError::EmptyChunk);
        let too_large = ProtocolError::MessageTooLarge { limit: 6 };
        assert_eq!(after(&begun, chunk(1, false, "defg")), too_large);
        assert_eq!(after(&[], chunk(1, true, "abcdefg")), too_large);
        let response = Frame {
            kind: Kind::Response,
            ..chunk(1, true, "d")
        };
        let unexpected = ProtocolError::Unexpected(Kind::Response);
        assert_eq!(after(&begun, response), unexpected);
        let four = [1, 2, 3, 4].map(|id| chunk(id, false, "a"));
        let too_many = ProtocolError::TooManyInTransfer(4);
        assert_eq!(after(&four, chunk(5, false, "a")), too_many);
    }
}
