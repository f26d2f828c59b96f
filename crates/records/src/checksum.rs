//! CRC-32C of record data, with the faster of two libraries.
//!
//! `crc-fast` wins for large inputs on processors with AVX-512. On some of those, `crc32c` also
//! loses a third of its speed if the linker puts a jump of its loop across a 32-byte boundary.

use crc_fast::{CrcAlgorithm, Digest};

/// Below this size, the setup of `crc-fast` costs more than it saves.
const MIN_VECTOR_BYTES: usize = 16 << 10;

/// Continues the checksum `crc` with `bytes`. The checksum of no bytes is 0.
pub fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    if bytes.len() >= MIN_VECTOR_BYTES && has_avx512() {
        return with_vectors(crc, bytes);
    }
    crc32c::crc32c_append(crc, bytes)
}

#[inline(never)]
fn with_vectors(crc: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    digest.finalize() as u32
}

fn has_avx512() -> bool {
    #[cfg(target_arch = "x86_64")]
    return is_x86_feature_detected!("avx512vl");
    #[cfg(not(target_arch = "x86_64"))]
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_libraries_agree_at_any_alignment_and_length() {
        let bytes: Vec<u8> = (0..1_u32 << 20)
            .map(|at| (at * 7 + at / 251) as u8)
            .collect();
        for start in 0..64 {
            for len in (MIN_VECTOR_BYTES - 1..MIN_VECTOR_BYTES + 400)
                .step_by(7)
                .chain([1_000_000])
            {
                let crc = crc32c::crc32c(&bytes[..start]);
                let rest = &bytes[start..start + len];
                let whole = crc32c::crc32c(&bytes[..start + len]);
                assert_eq!(with_vectors(crc, rest), whole, "{len} bytes at {start}");
                assert_eq!(crc32c_append(crc, rest), whole);
            }
        }
    }
}
