//! A bounds-checked reader of numbers and byte slices in a message body. Rules: W-4.

use strandline_types::varint;

use crate::error::BodyFault;

/// A read position and a read limit in a body.
#[derive(Debug)]
pub(super) struct Cursor<'a> {
    bytes: &'a [u8],
    /// Next byte to read.
    position: usize,
    /// The read limit (exclusive). It never exceeds the length of `bytes`.
    end: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            position: 0,
            end: bytes.len(),
        }
    }

    /// Returns the offset of the next byte in the body.
    pub(super) fn position(&self) -> usize {
        self.position
    }

    /// Returns the number of remaining bytes.
    pub(super) fn left(&self) -> usize {
        self.end.saturating_sub(self.position)
    }

    /// Reads `count` bytes. Fails if fewer remain.
    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], BodyFault> {
        let fault = BodyFault::Truncated {
            needed: count,
            left: self.left(),
        };
        let Some(next) = self
            .position
            .checked_add(count)
            .filter(|next| *next <= self.end)
        else {
            return Err(fault);
        };
        let taken = self.bytes.get(self.position..next).ok_or(fault)?;
        self.position = next;
        Ok(taken)
    }

    fn chunk<const N: usize>(&mut self) -> Result<[u8; N], BodyFault> {
        let fault = BodyFault::Truncated {
            needed: N,
            left: self.left(),
        };
        self.take(N)?.first_chunk().copied().ok_or(fault)
    }

    pub(super) fn int8(&mut self) -> Result<i8, BodyFault> {
        self.chunk().map(i8::from_be_bytes)
    }

    pub(super) fn int16(&mut self) -> Result<i16, BodyFault> {
        self.chunk().map(i16::from_be_bytes)
    }

    pub(super) fn int32(&mut self) -> Result<i32, BodyFault> {
        self.chunk().map(i32::from_be_bytes)
    }

    /// Reads an unsigned varint of 1 to 5 bytes. Fails if it exceeds 32 bits.
    pub(super) fn varint(&mut self) -> Result<u32, BodyFault> {
        varint::read_u32(|| self.chunk().map(u8::from_be_bytes), BodyFault::Varint)
    }

    /// Limits the cursor to the next `count` bytes. Returns the previous limit for [`Self::leave`].
    pub(super) fn enter(&mut self, count: usize) -> Result<usize, BodyFault> {
        let outer = self.end;
        match self.position.checked_add(count).filter(|end| *end <= outer) {
            Some(end) => self.end = end,
            None => {
                return Err(BodyFault::Truncated {
                    needed: count,
                    left: self.left(),
                });
            }
        }
        Ok(outer)
    }

    /// Restores the previous limit. Fails if unread bytes remain before the current limit.
    pub(super) fn leave(&mut self, outer: usize) -> Result<(), BodyFault> {
        self.finish()?;
        self.end = outer;
        Ok(())
    }

    /// Fails if unread bytes remain.
    pub(super) fn finish(&self) -> Result<(), BodyFault> {
        match self.left() {
            0 => Ok(()),
            left => Err(BodyFault::LeftOver(left)),
        }
    }
}
