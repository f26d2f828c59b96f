//! Fuzzes the decoding of cuts, and the layouts that a rebuild derives.
//!
//! Decoding must not panic or allocate much more than the input size.
#![no_main]

#[path = "../../crates/wire/tests/requests/counted.rs"]
mod counted;

use libfuzzer_sys::fuzz_target;
use strandline_cut::{ChainRange, Cut, Layout};

#[global_allocator]
static ALLOCATOR: counted::Counted = counted::Counted;

fuzz_target!(|data: &[u8]| {
    // With a wrong checksum, the decoder would look at nothing else.
    let mut bytes = data[..data.len().saturating_sub(4)].to_vec();
    bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
    let (decoded, allocated) = counted::count(|| Cut::decode("fuzz", &bytes));
    assert!(allocated.largest <= 4096 + 32 * data.len(), "{allocated:?}");
    let Ok(cut) = decoded else { return };
    assert_eq!(Cut::decode("fuzz", &cut.encode()).ok().as_ref(), Some(&cut));
    for log in cut.topics.values().flat_map(|topic| &topic.partitions) {
        let layout = Layout::of(log, ChainRange::default(), |id| id.random % 4 == 0);
        assert!(layout.log_start_offset <= layout.end_offset);
    }
});
