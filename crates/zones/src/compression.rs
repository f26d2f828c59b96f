//! Compresses the responses of one connection as a zstd stream. Rules: Z-1.
//!
//! A response often has only a few records, which compress well only after the earlier ones.
//! Each request says how many responses the follower's stream has. If the leader's has another
//! number, a new stream begins.

use std::fmt;

use zstd::stream::raw::{CParameter, DParameter, Decoder, Encoder, InBuffer, Operation, OutBuffer};

use crate::error::TransferError;

const LEVEL: i32 = 1;
/// Both sides remember 256 KiB.
const WINDOW_LOG: u32 = 18;
/// A smaller response gains less than its envelope takes.
const MIN_BYTES: usize = 192;
const SAMPLE_BYTES: usize = 256 << 10;
/// After a sample that saved under a tenth, this many times its size goes without compression.
const SKIP_FACTOR: usize = 100;

/// The leader's end of a stream.
#[derive(Default)]
pub struct Compressor {
    stream: Option<(Encoder<'static>, u32)>,
    /// The size of the current sample, before and after compression.
    sample: (usize, usize),
    skip_bytes: usize,
}

impl Compressor {
    /// Returns `true` if the next response, of this size, is worth compressing.
    pub fn accepts(&mut self, bytes: usize) -> bool {
        let is_skipping = self.skip_bytes > 0;
        self.skip_bytes = self.skip_bytes.saturating_sub(bytes);
        !is_skipping && bytes >= MIN_BYTES
    }

    /// Returns the compressed bytes and their position in the stream. `position` is the follower's.
    pub(crate) fn compress(
        &mut self,
        plain: &[u8],
        position: u32,
    ) -> Result<(Vec<u8>, u32), TransferError> {
        let (mut encoder, position) = match self.stream.take() {
            Some(stream) if stream.1 == position && position > 0 => stream,
            _ => {
                let mut encoder = Encoder::new(LEVEL)?;
                encoder.set_parameter(CParameter::WindowLog(WINDOW_LOG))?;
                (encoder, 0)
            }
        };
        let mut packed = Vec::with_capacity(zstd::zstd_safe::compress_bound(plain.len()) + 64);
        let mut input = InBuffer::around(plain);
        let mut output = OutBuffer::around(&mut packed);
        encoder.run(&mut input, &mut output)?;
        if input.pos() < plain.len() || encoder.flush(&mut output)? > 0 {
            return Err(std::io::Error::other("the output exceeds its bound").into());
        }
        self.stream = Some((encoder, position.wrapping_add(1)));
        self.add_to_sample(plain.len(), packed.len());
        Ok((packed, position))
    }

    fn add_to_sample(&mut self, plain: usize, packed: usize) {
        let plain = self.sample.0 + plain;
        let packed = self.sample.1 + packed;
        self.sample = (plain, packed);
        if plain >= SAMPLE_BYTES {
            self.sample = (0, 0);
            if packed > plain - plain / 10 {
                self.skip_bytes = plain * SKIP_FACTOR;
            }
        }
    }
}

impl fmt::Debug for Compressor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Compressor").finish_non_exhaustive()
    }
}

/// The follower's end of a stream.
#[derive(Default)]
pub(crate) struct Decompressor(Option<(Decoder<'static>, u32)>);

impl Decompressor {
    /// Returns the number of responses in the stream.
    pub(crate) fn position(&self) -> u32 {
        self.0.as_ref().map_or(0, |stream| stream.1)
    }

    /// An error ends the stream.
    pub(crate) fn decompress(
        &mut self,
        packed: &[u8],
        position: u32,
        plain_bytes: usize,
    ) -> Result<Vec<u8>, TransferError> {
        let mut decoder = match self.0.take() {
            _ if position == 0 => {
                let mut decoder = Decoder::new()?;
                decoder.set_parameter(DParameter::WindowLogMax(WINDOW_LOG))?;
                decoder
            }
            Some((decoder, own)) if own == position => decoder,
            _ => return Err(TransferError::Invalid("it continues another stream")),
        };
        // The spare byte shows a response that is longer than announced.
        let mut plain = Vec::with_capacity(plain_bytes + 1);
        let mut input = InBuffer::around(packed);
        let mut output = OutBuffer::around(&mut plain);
        decoder.run(&mut input, &mut output)?;
        if input.pos() != packed.len() || output.pos() != plain_bytes {
            return Err(TransferError::Invalid("its content has another size"));
        }
        self.0 = Some((decoder, position.wrapping_add(1)));
        Ok(plain)
    }
}

impl fmt::Debug for Decompressor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Decompressor")
            .field(&self.position())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn noise(bytes: usize) -> Vec<u8> {
        let mut noise = vec![0; bytes];
        aws_lc_rs::rand::fill(&mut noise).unwrap();
        noise
    }

    // Z-1
    #[test]
    fn a_response_profits_from_the_earlier_ones() {
        let mut leader = Compressor::default();
        let plain = noise(5000);
        assert!(leader.compress(&plain, 0).unwrap().0.len() > 5000);
        assert!(leader.compress(&plain, 1).unwrap().0.len() < 100);
    }

    // Z-1
    #[test]
    fn only_samples_of_incompressible_records_are_compressed() {
        let mut leader = Compressor::default();
        let mut compressed_of = |count, plain: &dyn Fn() -> Vec<u8>| {
            let is_compressed =
                |_: &i32| leader.accepts(SAMPLE_BYTES) && leader.compress(&plain(), 0).is_ok();
            (0..count).filter(is_compressed).count()
        };
        assert_eq!(compressed_of(303, &|| noise(SAMPLE_BYTES)), 3);
        assert_eq!(compressed_of(20, &|| vec![0; SAMPLE_BYTES]), 20);
    }

    #[test]
    fn a_wrong_size_or_position_ends_the_stream() {
        let mut leader = Compressor::default();
        let [first, second] = [0, 1].map(|at| leader.compress(&[7; 500], at).unwrap().0);
        for (position, bytes) in [(1, 499), (1, 501), (2, 500)] {
            let mut follower = Decompressor::default();
            follower.decompress(&first, 0, 500).unwrap();
            assert!(follower.decompress(&second, position, bytes).is_err());
            assert_eq!(follower.position(), 0);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn the_stream_survives_lost_responses_and_new_connections(
            steps in prop::collection::vec((0..6u8, prop_oneof![1..2000usize, 100_000..600_000usize]), 1..12),
        ) {
            let mut leader = Compressor::default();
            let mut follower = Decompressor::default();
            for (event, bytes) in steps {
                let plain = [noise(bytes), vec![event; bytes / 3]].concat();
                if event == 0 {
                    leader = Compressor::default();
                }
                let (packed, position) = leader.compress(&plain, follower.position()).unwrap();
                if event == 1 {
                    follower = Decompressor::default();
                    continue;
                }
                prop_assert!(follower.decompress(&packed, position, plain.len()).unwrap() == plain);
            }
        }
    }
}
