//! Unsigned variable-length integers (LEB128), as in the protocol and the stored formats.
//!
//! Each byte holds seven bits, lowest first. Its top bit says that another byte follows.

/// Reads 1 to 5 bytes from `next_byte`. Returns `too_long` if the value exceeds 32 bits.
#[inline]
pub fn read_u32<E>(next_byte: impl FnMut() -> Result<u8, E>, too_long: E) -> Result<u32, E> {
    read(u32::BITS, next_byte, too_long).map(|value| value as u32)
}

/// Reads 1 to 10 bytes from `next_byte`. Returns `too_long` if the value exceeds 64 bits.
#[inline]
pub fn read_u64<E>(next_byte: impl FnMut() -> Result<u8, E>, too_long: E) -> Result<u64, E> {
    read(u64::BITS, next_byte, too_long)
}

#[inline]
fn read<E>(
    width: u32,
    mut next_byte: impl FnMut() -> Result<u8, E>,
    too_long: E,
) -> Result<u64, E> {
    let mut value = 0;
    let mut shift = 0;
    loop {
        let byte = next_byte()?;
        // The last possible byte has room for fewer than seven bits, and none can follow it.
        let room = width - shift;
        if room < 7 && byte >> room != 0 {
            return Err(too_long);
        }
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
        shift += 7;
    }
}

/// Passes the shortest encoding of `value` to `put_byte`.
#[inline]
pub fn write(value: impl Into<u64>, mut put_byte: impl FnMut(u8)) {
    let mut value = value.into();
    while value >= 0x80 {
        put_byte(value as u8 | 0x80);
        value >>= 7;
    }
    put_byte(value as u8);
}

/// Returns the shortest encoding of `value`. Tests use it to build requests.
pub fn varint_bytes(value: u32) -> Vec<u8> {
    let mut out = Vec::new();
    write(value, |byte| out.push(byte));
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(bytes: &[u8]) -> impl FnMut() -> Result<u8, &'static str> {
        let mut rest = bytes.iter();
        move || rest.next().copied().ok_or("truncated")
    }

    #[test]
    fn the_lowest_bits_come_first() {
        assert_eq!(varint_bytes(0), [0]);
        assert_eq!(varint_bytes(127), [0x7f]);
        assert_eq!(varint_bytes(300), [0xac, 0x02]);
        assert_eq!(varint_bytes(u32::MAX), [0xff, 0xff, 0xff, 0xff, 0x0f]);
    }

    #[test]
    fn a_value_is_read_back_if_it_fits_the_type() {
        for value in (0..64).flat_map(|bit| [1 << bit, u64::MAX >> bit]) {
            let mut bytes = Vec::new();
            write(value, |byte| bytes.push(byte));
            assert_eq!(read_u64(source(&bytes), "too long"), Ok(value));
            let narrow = u32::try_from(value).map_err(|_| "too long");
            assert_eq!(read_u32(source(&bytes), "too long"), narrow);
            bytes.pop();
            assert_eq!(read_u64(source(&bytes), "too long"), Err("truncated"));
        }
    }

    #[test]
    fn the_last_possible_byte_must_end_the_value() {
        assert_eq!(read_u32(source(&[0x80; 5]), "too long"), Err("too long"));
        assert_eq!(read_u64(source(&[0x80; 10]), "too long"), Err("too long"));
        let bit_64 = [&[0x80; 9][..], &[2]].concat();
        assert_eq!(read_u64(source(&bit_64), "too long"), Err("too long"));
    }

    #[test]
    fn a_padded_value_is_accepted() {
        assert_eq!(read_u32(source(&[0x81, 0x80, 0]), "too long"), Ok(1));
    }
}
