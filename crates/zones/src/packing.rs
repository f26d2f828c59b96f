//! Puts a response into an envelope, and takes it out again. This file has only work for the CPU.

use bytes::Bytes;

use crate::compression::{Compressor, Decompressor};
use crate::envelope::{Content, Envelope};
use crate::error::TransferError;
use crate::seal::Key;

/// A larger response is packed and unpacked by the CPU pool, not by an async worker.
pub const INLINE_BYTES: usize = 16 << 10;

/// Packs a response. `stream` has the follower's position, if the response is to be compressed.
pub fn pack(
    plain: Vec<u8>,
    stream: Option<(&mut Compressor, u32)>,
    must_seal: bool,
) -> Result<Envelope, TransferError> {
    let plain_bytes = u32::try_from(plain.len());
    let plain_bytes = plain_bytes.map_err(|_| TransferError::Invalid("it has more than 4 GiB"))?;
    let (mut payload, stream_position) = match stream {
        Some((compressor, position)) => {
            let (packed, position) = compressor.compress(&plain, position)?;
            (packed, Some(position))
        }
        None => (plain, None),
    };
    Ok(Envelope {
        plain_bytes,
        stream_position,
        key: must_seal.then(|| Key::seal(&mut payload)).transpose()?,
        content: Content::Inline(payload.into()),
    })
}

/// Returns the response in an envelope whose content consists of `pieces`.
pub(crate) fn unpack(
    envelope: &Envelope,
    pieces: Vec<Bytes>,
    stream: &mut Decompressor,
) -> Result<Bytes, TransferError> {
    let payload = match (&envelope.key, &pieces[..]) {
        (None, [whole]) => whole.clone(),
        (key, _) => {
            let mut joined = pieces.concat();
            drop(pieces);
            key.iter().try_for_each(|key| key.open(&mut joined))?;
            joined.into()
        }
    };
    Ok(match envelope.stream_position {
        Some(position) => stream
            .decompress(&payload, position, envelope.plain_bytes as usize)?
            .into(),
        None => payload,
    })
}
