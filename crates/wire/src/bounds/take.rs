//! Takes byte slices and varints from the front of a message body. Rules: W-4.

use bytes::Buf;
use strandline_types::varint;

use crate::error::BodyFault;

/// Takes `count` bytes. Fails if fewer remain.
#[inline]
pub(super) fn take_bytes<'a>(rest: &mut &'a [u8], count: usize) -> Result<&'a [u8], BodyFault> {
    let fault = BodyFault::Truncated {
        needed: count,
        left: rest.len(),
    };
    rest.split_off(..count).ok_or(fault)
}

/// Takes an unsigned varint of 1 to 5 bytes. Fails if it exceeds 32 bits.
#[inline]
pub(super) fn take_varint(rest: &mut &[u8]) -> Result<u32, BodyFault> {
    varint::read_u32(|| Ok(rest.try_get_u8()?), BodyFault::Varint)
}
