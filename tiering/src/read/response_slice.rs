//! Decides whether a response gets a slice of a chunk or a copy.
//!
//! A slice keeps its whole chunk in memory until the response is sent. The choice depends on the
//! size of the piece that the response needs:
//!
//! - A large piece is sliced, because it keeps little extra memory alive.
//! - A medium piece is sliced if the response budget has room for the rest of the chunk. Copying it
//!   would cost more than the rest of the fetch.
//! - A small piece is copied.

use std::ops::Range;

use bytes::Bytes;

use super::budget::{ByteBudget, BytePermit};

/// A piece is large if it has at least `1 / LARGE_DIVISOR` of the chunk's bytes.
const LARGE_DIVISOR: usize = 4;
/// A piece is small if it has less than `1 / SMALL_DIVISOR` of the chunk's bytes.
const SMALL_DIVISOR: usize = 64;

/// A slice, and the memory reservation for the rest of its chunk.
struct BudgetedSlice {
    bytes: Bytes,
    _permit: BytePermit,
}

impl AsRef<[u8]> for BudgetedSlice {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns the bytes of `chunk` in `range`, which must be in bounds.
pub(crate) fn response_slice(chunk: &Bytes, range: Range<usize>, budget: &ByteBudget) -> Bytes {
    let len = range.len();
    if len >= chunk.len() / LARGE_DIVISOR {
        return chunk.slice(range);
    }
    let extra = (chunk.len() - len) as u64;
    let is_small = len < chunk.len() / SMALL_DIVISOR;
    match (!is_small).then(|| budget.try_acquire(extra)).flatten() {
        Some(permit) => Bytes::from_owner(BudgetedSlice {
            bytes: chunk.slice(range),
            _permit: permit,
        }),
        None => Bytes::copy_from_slice(&chunk[range]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHUNK: usize = 1 << 20;

    fn is_shared(chunk: &Bytes, piece: &Bytes) -> bool {
        chunk.as_ptr_range().contains(&piece.as_ptr())
    }

    #[test]
    fn medium_pieces_are_shared_while_the_budget_has_room() {
        let chunk = Bytes::from(vec![7; CHUNK]);
        let budget = ByteBudget::new(CHUNK as u64);
        let medium = 5..5 + CHUNK / 8;
        let small = 5..5 + CHUNK / 100;
        let first = response_slice(&chunk, medium.clone(), &budget);
        let second = response_slice(&chunk, medium.clone(), &budget);
        assert!(is_shared(&chunk, &first) && !is_shared(&chunk, &second));
        assert_eq!((first.len(), &first), (CHUNK / 8, &second));
        // Large pieces need no budget.
        assert!(is_shared(
            &chunk,
            &response_slice(&chunk, 0..CHUNK / 4, &budget)
        ));

        // Dropping the last reference releases the permit.
        let rest = first.slice(1..);
        drop(first);
        assert!(!is_shared(
            &chunk,
            &response_slice(&chunk, medium.clone(), &budget)
        ));
        drop(rest);
        assert!(!is_shared(&chunk, &response_slice(&chunk, small, &budget)));
        assert!(is_shared(&chunk, &response_slice(&chunk, medium, &budget)));
    }
}
