//! Memory assertions that must hold for every request body, valid or hostile.

use bytes::Bytes;
use strandline_wire::{RequestHeader, WireError, check_body};

use crate::counted::{Allocated, count};
use crate::each;

/// Maximum size of a single allocation, as a multiple of the body size.
const BYTES_PER_BYTE: usize = 64;
/// Extra bytes allowed for a single allocation.
const BASE_BYTES: usize = 64 << 10;

/// Validates and decodes a body, and returns `true` if it is accepted. Asserts that both steps
/// agree, that validation does not allocate, and that decoding stays within the estimate.
pub(crate) fn assert_bounded(header: &RequestHeader, body: &Bytes) -> bool {
    let place = || format!("{} {}: {body:?}", header.api.name, header.version);
    let (checked, allocated) = count(|| check_body(header.api, header.version, body));
    assert_eq!(allocated, Allocated::default(), "validating {}", place());
    // Clone before counting, because the first clone allocates a reference count.
    let copy = body.clone();
    let (decoded, allocated) = count(|| each::decode(header, copy));
    match (checked, decoded) {
        (Ok(memory), Ok(())) => {
            let limit = body.len() * BYTES_PER_BYTE + BASE_BYTES;
            assert!(
                allocated.largest <= limit,
                "{allocated:?} at once for {}",
                place()
            );
            assert!(
                allocated.total <= memory,
                "{allocated:?} exceeds {memory} for {}",
                place()
            );
            true
        }
        (Err(refused), Err(again)) => {
            assert_eq!(refused, again, "{}", place());
            assert!(!matches!(refused, WireError::Body { .. }), "{}", place());
            assert_eq!(allocated, Allocated::default(), "rejecting {}", place());
            false
        }
        (checked, decoded) => panic!("{checked:?}, {decoded:?}: {}", place()),
    }
}
