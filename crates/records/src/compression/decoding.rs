//! The errors and the read step that all decoders share.

use crate::compression::buffer::Buffer;

/// Size of one read from a streaming codec, in bytes.
const PIECE_BYTES: usize = 64 * 1024;

/// An error from a decoder.
pub(crate) enum CodecError {
    /// The output exceeds the limit.
    TooLarge,
    /// The input is not valid for this codec.
    Corrupt(String),
}

impl From<std::io::Error> for CodecError {
    fn from(error: std::io::Error) -> Self {
        Self::Corrupt(error.to_string())
    }
}

pub(super) fn corrupt(reason: &str) -> CodecError {
    CodecError::Corrupt(reason.to_owned())
}

/// Appends one read from a streaming codec to `out` and returns false at the end. Reads at most
/// `limit + 1` bytes, which is enough to detect an exceeded limit.
pub(super) fn read_piece(
    reader: &mut impl std::io::Read,
    out: &mut Buffer,
    limit: usize,
) -> Result<bool, CodecError> {
    let read = reader.read(out.room(PIECE_BYTES.min(limit.saturating_add(1))))?;
    out.grow(read);
    Ok(read > 0)
}
