//! Fuzzes the decoding of messages between nodes: raft, metadata pulls and forwarded requests.
//!
//! The first byte selects the message kind. Decoding must not panic or allocate much more than the
//! input size. Valid messages must survive a round trip unchanged.
#![no_main]

#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;

use libfuzzer_sys::fuzz_target;
use strandline_metadata::testing::read_message;

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

/// Allowance for buffers whose size does not depend on the input.
const FIXED_OVERHEAD_BYTES: usize = 64 << 10;

fuzz_target!(|data: &[u8]| {
    let (_, allocated) = counted::count(|| read_message(data));
    assert!(
        allocated.largest <= FIXED_OVERHEAD_BYTES + 256 * data.len(),
        "{allocated:?}"
    );
});
