//! The gzip codec. It reads concatenated members and writes a single member.

use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

use crate::compression::buffer::Buffer;
use crate::compression::decoding::{CodecError, read_piece};

pub(super) struct Decoder<'a>(MultiGzDecoder<&'a [u8]>);

impl<'a> Decoder<'a> {
    pub(super) fn new(data: &'a [u8]) -> Self {
        Self(MultiGzDecoder::new(data))
    }

    pub(super) fn read_more(&mut self, out: &mut Buffer, limit: usize) -> Result<bool, CodecError> {
        read_piece(&mut self.0, out, limit)
    }
}

pub(super) type Encoder = GzEncoder<Vec<u8>>;

/// Creates an encoder with a level from 1 to 9. As in Kafka, `None` and -1 select the default.
pub(super) fn encoder(level: Option<i32>) -> Encoder {
    let level = match level {
        None | Some(-1) => flate2::Compression::default(),
        Some(level) => flate2::Compression::new(level.clamp(1, 9) as u32),
    };
    GzEncoder::new(Vec::new(), level)
}
