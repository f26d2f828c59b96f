//! Fuzzes the decoding of a manifest's runs, and of the pages of a run.
//!
//! Decoding must not panic or allocate much more than the input size.
#![no_main]

#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;

use libfuzzer_sys::fuzz_target;
use strandline_tiering::testing::read_run;

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

fuzz_target!(|data: &[u8]| {
    let (_, allocated) = counted::count(|| read_run(data));
    assert!(allocated.largest <= 4096 + 32 * data.len(), "{allocated:?}");
});
