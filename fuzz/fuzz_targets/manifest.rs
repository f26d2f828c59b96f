//! Fuzzes the decoding of manifests.
//!
//! Decoding must not panic or allocate much more than the input size.
#![no_main]

#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;

use libfuzzer_sys::fuzz_target;
use strandline_tiering::testing::read_manifest;

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

fuzz_target!(|data: &[u8]| {
    let (_, allocated) = counted::count(|| read_manifest(data));
    assert!(allocated.largest <= 4096 + 32 * data.len(), "{allocated:?}");
});
