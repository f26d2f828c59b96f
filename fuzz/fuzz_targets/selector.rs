//! Fuzzes the selector of a fetch, and its test of a record.
//!
//! No input may cause a panic. A selector must survive its encoding, and a broker's filter must agree with its verdict.
#![no_main]

use std::sync::Arc;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use strandline_records::{AbortedBatches, BatchBuilder, Compression, records};
use strandline_schemas::Texts;
use strandline_search::{BatchFilter, BatchRead, Criteria, ReadPart, Selector, Verdict};
use strandline_types::TimestampType;

fuzz_target!(|data: &[u8]| {
    let mut fields = data.splitn(3, |byte| *byte == b'\n');
    let [text, key, value] = std::array::from_fn(|_| fields.next());
    // Mutations rarely keep the lengths of a field right, so the first line also counts as a condition.
    let condition = Selector::new(Criteria {
        conditions: vec![String::from_utf8_lossy(text.unwrap_or_default()).into_owned()],
        ..Criteria::default()
    });
    let decoded = Selector::decode(Bytes::copy_from_slice(text.unwrap_or_default()));
    for selector in [condition, decoded].into_iter().flatten() {
        let again = Selector::decode(selector.encode()).unwrap();
        assert_eq!(again.criteria(), selector.criteria());
        compare(selector, key, value);
    }
});

fn compare(selector: Selector, key: Option<&[u8]>, value: Option<&[u8]>) {
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder.append(0, key, value, &[(&b"h"[..], key)]).unwrap();
    let batch = builder.build().unwrap();
    let record = records(&batch, 0).unwrap().next().unwrap().unwrap();
    let is_wanted = selector.test(&record, &Texts::default()) != Verdict::NoMatch;
    let read = BatchRead {
        parts: [ReadPart::Bytes(batch.to_bytes())].into(),
        end_offset: 1,
        aborted: AbortedBatches::default(),
    };
    let mut filter = BatchFilter::new(Arc::new(selector), 0, read, false);
    filter.step(usize::MAX).unwrap();
    assert_eq!(filter.finish().size_in_bytes() > 0, is_wanted);
}
