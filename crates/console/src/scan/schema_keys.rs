//! Warns a search by exact key if the topic's keys have a schema, so that no text equals them.
//!
//! Leaders return only the matches, so the search itself never sees such a key. This reads one more record.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_node::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::{Frame, Part as RecordPart, Texts};

use crate::scan::filter::names_schema;
use crate::scan::range::Part;
use crate::scan::reader::Reader;
use crate::scan::turn::Sink;

const NOTICE: &str = "the keys of this topic name a schema, and an exact key must equal their encoded bytes. \
    To search for a field of the key, use a condition such as key:FIELD = VALUE";
/// The last offsets can be markers, or records without a key.
const SAMPLE_OFFSETS: i64 = 8;
const SAMPLE_BYTES: i32 = 64 << 10;
/// The search reports an outage by itself.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Sample {
    has_schema: bool,
}

impl Sink for Sample {
    fn accept(&mut self, _: i32, record: Record, _: Texts) -> ControlFlow<()> {
        self.has_schema = names_schema(&record, RecordPart::Key);
        match record.key {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        }
    }
}

/// Call it before the scan starts, because it resets the progress.
pub(crate) async fn notice(reader: &Reader, parts: &[Part]) -> Option<String> {
    let is_encoded = |key: &Bytes| Frame::prefixed(key).is_some();
    // This is also true without keys.
    if reader
        .filter
        .selector
        .criteria()
        .keys
        .iter()
        .all(is_encoded)
    {
        return None;
    }
    let filled = parts.iter().filter(|part| !part.offsets.is_empty());
    let part = filled.max_by_key(|part| part.offsets.end > part.disk_start)?;
    let end = part.offsets.end;
    let mut cursor = Cursor::new(part.offsets.start.max(end - SAMPLE_OFFSETS)..end);
    let mut unfiltered = reader.clone();
    unfiltered.filter = Arc::default();
    unfiltered.partitions.is_committed = false;
    let mut sample = Sample::default();
    let read = unfiltered.read(part.index, &mut cursor, SAMPLE_BYTES, &mut sample);
    let clock = &reader.output.console.node.host.clock;
    drop(clock.timeout(TIMEOUT, Box::pin(read)).await);
    *reader.output.progress.lock() = Default::default();
    sample.has_schema.then(|| NOTICE.to_owned())
}
