//! Encodes and parses the frames of the metadata log.
//!
//! A frame consists of a CRC-32C, the length, the sequence number, the synced sequence number, the
//! kind and the body. Integers are little-endian.

use bytes::Buf;

/// Size of the frame header in bytes.
pub(crate) const FRAME_HEADER_LEN: usize = 25;

/// Maximum body length. Real entries are far smaller, so a greater length indicates corruption.
pub(crate) const MAX_BODY_LEN: usize = 256 * 1024 * 1024;

/// The kinds of the frames that have records, in a log and in a snapshot.
pub(crate) const ENTRY: u8 = 1;
pub(crate) const RECORDS: u8 = 17;

/// A frame in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Frame<'a> {
    /// The sequence number. Frames are numbered consecutively.
    pub(crate) seq: u64,
    /// All frames up to this sequence number were durable when this frame was written.
    pub(crate) synced: u64,
    /// The type of the body.
    pub(crate) kind: u8,
    /// The payload.
    pub(crate) body: &'a [u8],
}

/// The result of parsing a frame.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Parsed<'a> {
    /// A complete frame with a valid checksum, and its length in bytes.
    Frame(Frame<'a>, usize),
    /// The input ends here.
    End,
    /// The bytes are not a valid frame, for the given reason.
    Bad(&'static str),
}

/// Appends the bytes of a frame.
pub(crate) fn encode_frame(frame: Frame<'_>, out: &mut Vec<u8>) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    let len = u32::try_from(frame.body.len()).unwrap_or(u32::MAX);
    out.extend_from_slice(&len.to_le_bytes());
    out.extend_from_slice(&frame.seq.to_le_bytes());
    out.extend_from_slice(&frame.synced.to_le_bytes());
    out.push(frame.kind);
    out.extend_from_slice(frame.body);
    let crc = crc32c::crc32c(out.get(start + 4..).unwrap_or_default());
    if let Some(slot) = out.get_mut(start..start + 4) {
        slot.copy_from_slice(&crc.to_le_bytes());
    }
}

/// Reads the frame at the start of `bytes`.
pub(crate) fn parse_frame(bytes: &[u8]) -> Parsed<'_> {
    if bytes.is_empty() {
        return Parsed::End;
    }
    let Some((mut header, body)) = bytes.split_at_checked(FRAME_HEADER_LEN) else {
        return Parsed::Bad("the file ends inside the header of a frame");
    };
    let crc = header.get_u32_le();
    let len = header.get_u32_le() as usize;
    if len > MAX_BODY_LEN {
        return Parsed::Bad("the frame length exceeds the limit");
    }
    let Some(body) = body.get(..len) else {
        return Parsed::Bad("the file ends inside a frame");
    };
    let covered = bytes.get(4..FRAME_HEADER_LEN + len).unwrap_or_default();
    if crc32c::crc32c(covered) != crc {
        return Parsed::Bad("the checksum of the frame is wrong");
    }
    let frame = Frame {
        seq: header.get_u64_le(),
        synced: header.get_u64_le(),
        kind: header.get_u8(),
        body,
    };
    Parsed::Frame(frame, FRAME_HEADER_LEN + len)
}

/// Reads the sequence number at the start of `bytes` without validating the frame.
pub(crate) fn peek_seq(bytes: &[u8]) -> Option<u64> {
    bytes.get(8..)?.try_get_u64_le().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip_and_every_flipped_bit_is_seen() {
        let frame = Frame {
            seq: 7,
            synced: 5,
            kind: 3,
            body: b"hello",
        };
        let mut bytes = Vec::new();
        encode_frame(frame, &mut bytes);
        assert_eq!(parse_frame(&bytes), Parsed::Frame(frame, bytes.len()));
        assert_eq!(peek_seq(&bytes), Some(7));
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(matches!(parse_frame(&damaged), Parsed::Bad(_)), "bit {bit}");
        }
        for cut in 1..bytes.len() {
            assert!(
                matches!(parse_frame(&bytes[..cut]), Parsed::Bad(_)),
                "cut at {cut}"
            );
        }
    }
}
