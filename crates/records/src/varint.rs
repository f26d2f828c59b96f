//! The zig-zag variable-length integers in records. Only the shortest encoding of a value is
//! accepted.
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

use strandline_types::varint;

use crate::error::RecordFault;

/// Longest encoding of a 32-bit value, in bytes.
pub(crate) const MAX_VARINT_BYTES: usize = 5;
/// Longest encoding of a 64-bit value, in bytes.
pub(crate) const MAX_VARLONG_BYTES: usize = 10;

/// Reads a 32-bit value from the start of `bytes`. Returns the value and its encoded length. Fails
/// if the input is truncated, the value overflows, or a shorter encoding exists.
#[inline]
pub fn read_varint(bytes: &[u8]) -> Result<(i32, usize), RecordFault> {
    let (raw, used) = read_unsigned(bytes, MAX_VARINT_BYTES)?;
    let raw = u32::try_from(raw).map_err(|_| RecordFault::Varint)?;
    Ok((((raw >> 1) as i32) ^ -((raw & 1) as i32), used))
}

/// Like [`read_varint`], but reads a 64-bit value.
#[inline]
pub fn read_varlong(bytes: &[u8]) -> Result<(i64, usize), RecordFault> {
    let (raw, used) = read_unsigned(bytes, MAX_VARLONG_BYTES)?;
    Ok((((raw >> 1) as i64) ^ -((raw & 1) as i64), used))
}

#[inline]
fn read_unsigned(bytes: &[u8], longest: usize) -> Result<(u64, usize), RecordFault> {
    // Fast path: most values have one to three bytes. A multi-byte value that ends in zero is
    // overlong, so it is left for the slow path to reject.
    let bits = |byte: u8, at: u32| u64::from(byte & 0x7f) << (7 * at);
    match *bytes {
        [only, ..] if only < 0x80 => Ok((u64::from(only), 1)),
        [a, b, ..] if (1..0x80).contains(&b) => Ok((bits(a, 0) | bits(b, 1), 2)),
        [a, b, c, ..] if b >= 0x80 && (1..0x80).contains(&c) => {
            Ok((bits(a, 0) | bits(b, 1) | bits(c, 2), 3))
        }
        [] => Err(RecordFault::Truncated),
        _ => read_unsigned_long(bytes, longest),
    }
}

#[cold]
fn read_unsigned_long(bytes: &[u8], longest: usize) -> Result<(u64, usize), RecordFault> {
    let mut rest = bytes.iter();
    let next_byte = || rest.next().copied().ok_or(RecordFault::Truncated);
    let value = if longest == MAX_VARINT_BYTES {
        varint::read_u32(next_byte, RecordFault::Varint)?.into()
    } else {
        varint::read_u64(next_byte, RecordFault::Varint)?
    };
    let used = bytes.len() - rest.len();
    if used > unsigned_len(value) {
        return Err(RecordFault::Varint);
    }
    Ok((value, used))
}

/// Appends a 32-bit value.
pub fn put_varint(out: &mut Vec<u8>, value: i32) {
    varint::write(zigzag32(value), |byte| out.push(byte));
}

/// Appends a 64-bit value.
pub fn put_varlong(out: &mut Vec<u8>, value: i64) {
    varint::write(zigzag64(value), |byte| out.push(byte));
}

/// Returns the number of bytes that [`put_varint`] appends.
pub fn varint_len(value: i32) -> usize {
    unsigned_len(u64::from(zigzag32(value)))
}

/// Returns the number of bytes that [`put_varlong`] appends.
pub fn varlong_len(value: i64) -> usize {
    unsigned_len(zigzag64(value))
}

fn zigzag32(value: i32) -> u32 {
    ((value << 1) ^ (value >> 31)) as u32
}

fn zigzag64(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

fn unsigned_len(value: u64) -> usize {
    (64 - (value | 1).leading_zeros()).div_ceil(7) as usize
}

/// Like [`read_varint`], but removes the value from `rest`.
#[inline]
pub(crate) fn take_varint(rest: &mut &[u8]) -> Result<i32, RecordFault> {
    let (value, used) = read_varint(rest)?;
    *rest = rest.get(used..).ok_or(RecordFault::Truncated)?;
    Ok(value)
}

/// Like [`read_varlong`], but removes the value from `rest`.
#[inline]
pub fn take_varlong(rest: &mut &[u8]) -> Result<i64, RecordFault> {
    let (value, used) = read_varlong(rest)?;
    *rest = rest.get(used..).ok_or(RecordFault::Truncated)?;
    Ok(value)
}

/// Takes a field that starts with its length. Returns `None` for null.
pub(crate) fn take_field<'a>(rest: &mut &'a [u8]) -> Result<Option<&'a [u8]>, RecordFault> {
    let size = take_varint(rest)?;
    if size == -1 {
        return Ok(None);
    }
    let count = usize::try_from(size).map_err(|_| RecordFault::FieldLength(size))?;
    rest.split_off(..count)
        .ok_or(RecordFault::Truncated)
        .map(Some)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    // The bytes must match Kafka's encoding.
    #[test]
    fn known_values_have_known_bytes() {
        for (value, bytes) in [
            (0, &[0][..]),
            (-1, &[1]),
            (1, &[2]),
            (63, &[0x7e]),
            (-64, &[0x7f]),
            (64, &[0x80, 1]),
            (i32::MAX, &[0xfe, 0xff, 0xff, 0xff, 0x0f]),
            (i32::MIN, &[0xff, 0xff, 0xff, 0xff, 0x0f]),
        ] {
            let mut out = Vec::new();
            put_varint(&mut out, value);
            assert_eq!(out, bytes);
            assert_eq!(read_varint(bytes), Ok((value, bytes.len())));
        }
    }

    #[test]
    fn overlong_and_overflowing_values_are_rejected() {
        assert_eq!(read_varint(&[0x80, 0]), Err(RecordFault::Varint));
        assert_eq!(
            read_varint(&[0xff, 0xff, 0xff, 0xff, 0x1f]),
            Err(RecordFault::Varint)
        );
        assert_eq!(read_varint(&[0x80; 5]), Err(RecordFault::Varint));
        assert_eq!(read_varint(&[0x80; 4]), Err(RecordFault::Truncated));
        assert_eq!(read_varint(&[]), Err(RecordFault::Truncated));
        let mut longest = [0xff; 10];
        longest[9] = 1;
        assert_eq!(read_varlong(&longest), Ok((i64::MIN, 10)));
        longest[9] = 2;
        assert_eq!(read_varlong(&longest), Err(RecordFault::Varint));
        assert_eq!(read_varlong(&[0x80; 11]), Err(RecordFault::Varint));
    }

    proptest! {
        #[test]
        fn every_value_reads_back(int: i32, long: i64) {
            let mut out = Vec::new();
            put_varint(&mut out, int);
            prop_assert_eq!(out.len(), varint_len(int));
            prop_assert_eq!(read_varint(&out), Ok((int, out.len())));
            out.clear();
            put_varlong(&mut out, long);
            prop_assert_eq!(out.len(), varlong_len(long));
            prop_assert_eq!(read_varlong(&out), Ok((long, out.len())));
        }

        // Each value has one encoding, so re-encoding a decoded value gives the same bytes.
        #[test]
        fn reading_is_strict(bytes in prop::collection::vec(any::<u8>(), 0..12)) {
            if let Ok((value, used)) = read_varlong(&bytes) {
                let mut out = Vec::new();
                put_varlong(&mut out, value);
                prop_assert_eq!(&out[..], &bytes[..used]);
            }
        }
    }
}
