//! Joins the CRC-32C of adjacent pieces, so that one pass over the bytes serves several checksums.
//!
//! `crc32c::crc32c_combine` builds its tables at each call, which takes as long as reading a block again.

/// The polynomial, with the coefficient of x⁰ in the highest bit.
const POLYNOMIAL: u32 = 0x82f6_3b78;
/// Entry `n` is the factor that moves a checksum by 2ⁿ bytes.
const SHIFTS: [u32; usize::BITS as usize] = {
    let mut shifts = [1 << (31 - 8); usize::BITS as usize];
    let mut at = 1;
    while at < shifts.len() {
        shifts[at] = product(shifts[at - 1], shifts[at - 1]);
        at += 1;
    }
    shifts
};

/// Returns the checksum of two pieces from their own checksums.
pub(crate) fn join(first: u32, second: u32, second_len: usize) -> u32 {
    let shifts = SHIFTS
        .iter()
        .enumerate()
        .filter(|(bit, _)| second_len >> bit & 1 == 1);
    shifts.fold(first, |crc, (_, shift)| product(crc, *shift)) ^ second
}

const fn product(mut left: u32, mut right: u32) -> u32 {
    let mut sum = 0;
    while left != 0 {
        sum ^= right * (left >> 31);
        left = left << 1;
        right = (right >> 1) ^ (POLYNOMIAL * (right & 1));
    }
    sum
}

#[cfg(test)]
mod tests {
    use crc32c::crc32c;

    #[test]
    fn joined_checksums_equal_that_of_the_whole() {
        let bytes: Vec<u8> = (0..1_u32 << 20)
            .map(|at| (at * 7 + at / 251) as u8)
            .collect();
        for at in (0..bytes.len()).step_by(9973).chain([1, 3 << 18, 1 << 20]) {
            let (first, second) = bytes.split_at(at);
            assert_eq!(
                super::join(crc32c(first), crc32c(second), second.len()),
                crc32c(&bytes),
                "{at}"
            );
        }
    }
}
