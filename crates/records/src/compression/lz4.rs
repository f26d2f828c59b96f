//! The LZ4 frame codec.
//!
//! The decoder reads block by block and verifies every checksum in the frame. The encoder writes
//! independent blocks without checksums, which Kafka's clients expect.
//!
//! This module parses frames itself and uses `lz4_flex` only to decode their blocks. The library's
//! frame reader accepts a missing end mark and allocates whatever size the frame declares.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use std::hash::Hasher as _;

use bytes::Buf;
use lz4_flex::block::{decompress_into, decompress_into_with_dict};
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use twox_hash::XxHash32;

use crate::compression::buffer::Buffer;
use crate::compression::decoding::{CodecError, corrupt};

const MAGIC: [u8; 4] = 0x184D_2204_u32.to_le_bytes();
/// The seed of all checksums in a frame.
const SEED: u32 = 0;
/// Maximum distance of a back-reference in a linked block, in bytes.
const WINDOW_BYTES: usize = 64 * 1024;
/// One byte of a block gives at most this many bytes of output.
const MAX_EXPANSION: usize = 255;

const FLAG_INDEPENDENT: u8 = 1 << 5;
const FLAG_BLOCK_CHECKSUM: u8 = 1 << 4;
const FLAG_CONTENT_SIZE: u8 = 1 << 3;
const FLAG_CONTENT_CHECKSUM: u8 = 1 << 2;
const FLAG_DICTIONARY: u8 = 1;

/// Corrects the header checksum of a frame. In format 0, Kafka computed it from the wrong bytes.
pub(crate) fn with_right_checksum(frame: &[u8]) -> Vec<u8> {
    let has_size = frame
        .get(MAGIC.len())
        .is_some_and(|flags| flags & FLAG_CONTENT_SIZE != 0);
    let end = MAGIC.len() + 2 + 8 * usize::from(has_size);
    let mut frame = frame.to_vec();
    let hash = XxHash32::oneshot(SEED, frame.get(MAGIC.len()..end).unwrap_or_default());
    if let Some(checksum) = frame.get_mut(end) {
        *checksum = (hash >> 8) as u8;
    }
    frame
}

pub(super) struct Decoder<'a> {
    rest: &'a [u8],
    block_bytes: usize,
    block_checksums: bool,
    is_linked: bool,
    /// The most recent output, kept only for linked blocks.
    window: Vec<u8>,
    content_checksum: Option<XxHash32>,
    content_size: Option<u64>,
    produced: u64,
    ended: bool,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(data: &'a [u8]) -> Result<Self, CodecError> {
        let truncated = || corrupt("the frame header is truncated");
        let (magic, after_magic) = data.split_first_chunk::<4>().ok_or_else(truncated)?;
        if *magic != MAGIC {
            return Err(corrupt("the frame magic is wrong"));
        }
        let (&[flags, block_info], mut rest) =
            after_magic.split_first_chunk::<2>().ok_or_else(truncated)?;
        if flags >> 6 != 1 || flags & 0b10 != 0 || block_info & 0b1000_1111 != 0 {
            return Err(corrupt("the frame version is unknown"));
        }
        if flags & FLAG_DICTIONARY != 0 {
            return Err(corrupt("the frame needs a dictionary"));
        }
        let block_bytes = match block_info >> 4 {
            size @ 4..=7 => 1_usize << (8 + 2 * size),
            _ => return Err(corrupt("the frame's block size is unknown")),
        };
        let mut content_size = None;
        if flags & FLAG_CONTENT_SIZE != 0 {
            content_size = Some(rest.try_get_u64_le().map_err(|_| truncated())?);
        }
        let described = after_magic.len() - rest.len();
        let (&checksum, rest) = rest.split_first().ok_or_else(truncated)?;
        let described = after_magic.get(..described).unwrap_or_default();
        if checksum != (XxHash32::oneshot(SEED, described) >> 8) as u8 {
            return Err(corrupt("the frame header's checksum is wrong"));
        }
        Ok(Self {
            rest,
            block_bytes,
            block_checksums: flags & FLAG_BLOCK_CHECKSUM != 0,
            is_linked: flags & FLAG_INDEPENDENT == 0,
            window: Vec::new(),
            content_checksum: (flags & FLAG_CONTENT_CHECKSUM != 0)
                .then(|| XxHash32::with_seed(SEED)),
            content_size,
            produced: 0,
            ended: false,
        })
    }

    pub(super) fn read_more(&mut self, out: &mut Buffer) -> Result<bool, CodecError> {
        if self.ended {
            return Ok(false);
        }
        let header = self.take_u32()?;
        if header == 0 {
            self.ended = true;
            return self.check_end().map(|()| false);
        }
        let size = (header & !(1 << 31)) as usize;
        if size > self.block_bytes {
            return Err(corrupt("a block exceeds the frame's maximum block size"));
        }
        let block = self
            .rest
            .split_off(..size)
            .ok_or_else(|| corrupt("a block is truncated"))?;
        if self.block_checksums && self.take_u32()? != XxHash32::oneshot(SEED, block) {
            return Err(corrupt("a block's checksum is wrong"));
        }
        self.read_block(block, header >> 31 == 1, out)?;
        Ok(true)
    }

    fn take_u32(&mut self) -> Result<u32, CodecError> {
        self.rest
            .try_get_u32_le()
            .map_err(|_| corrupt("the frame has no end mark"))
    }

    fn read_block(
        &mut self,
        block: &[u8],
        is_stored: bool,
        out: &mut Buffer,
    ) -> Result<(), CodecError> {
        let most = block.len().saturating_mul(MAX_EXPANSION);
        let room = out.room(self.block_bytes.min(most));
        let written = if is_stored {
            room.get_mut(..block.len())
                .unwrap_or_default()
                .copy_from_slice(block);
            block.len()
        } else if self.is_linked {
            decompress_into_with_dict(block, room, &self.window)
                .map_err(|error| corrupt(&error.to_string()))?
        } else {
            decompress_into(block, room).map_err(|error| corrupt(&error.to_string()))?
        };
        let output = room.get(..written).unwrap_or_default();
        self.track_output(output);
        if self.is_linked {
            self.window.extend_from_slice(output);
            let excess = self.window.len().saturating_sub(WINDOW_BYTES);
            self.window.drain(..excess);
        }
        out.grow(written);
        Ok(())
    }

    fn track_output(&mut self, output: &[u8]) {
        self.produced = self.produced.saturating_add(output.len() as u64);
        if let Some(checksum) = &mut self.content_checksum {
            checksum.write(output);
        }
    }

    fn check_end(&mut self) -> Result<(), CodecError> {
        if self.content_size.is_some_and(|size| size != self.produced) {
            return Err(corrupt("the frame's content size is wrong"));
        }
        if let Some(checksum) = self.content_checksum.take()
            && self.take_u32()? != checksum.finish_32()
        {
            return Err(corrupt("the frame's content checksum is wrong"));
        }
        // Reject trailing bytes, because Kafka's readers stop at the first end mark and would miss
        // a second frame.
        if !self.rest.is_empty() {
            return Err(corrupt("unexpected bytes follow the frame"));
        }
        Ok(())
    }
}

pub(super) type Encoder = FrameEncoder<Vec<u8>>;

/// Creates an encoder without checksums (FLG 0x60), because clients handle them inconsistently.
pub(super) fn encoder() -> Encoder {
    let info = FrameInfo::new()
        .block_mode(BlockMode::Independent)
        .block_size(BlockSize::Max64KB);
    FrameEncoder::with_frame_info(info, Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Published test vectors of XXH32.
    #[test]
    fn known_inputs_have_known_checksums() {
        let vectors: [(&[u8], u32); 4] = [
            (b"", 0x02CC_5D05),
            (b"a", 0x550D_7456),
            (b"abc", 0x32D1_53FF),
            (b"Nobody inspects the spammish repetition", 0xE229_3B2F),
        ];
        for (input, sum) in vectors {
            assert_eq!(XxHash32::oneshot(SEED, input), sum);
            // A header that announces a content checksum, and that checksum.
            let frame = [&MAGIC[..], &[0x64, 0x40, 0xA7], &sum.to_le_bytes()].concat();
            for piece in [1, 3, 15, 16, 17, 100] {
                let mut decoder = Decoder::new(&frame).ok().unwrap();
                input
                    .chunks(piece)
                    .for_each(|chunk| decoder.track_output(chunk));
                assert!(decoder.check_end().is_ok());
            }
        }
    }
}
