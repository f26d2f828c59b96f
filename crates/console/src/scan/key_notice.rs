//! Warns a search by exact key if the wanted keys do not resemble the topic's.
//!
//! Leaders return only the matches, so the search itself never sees such a key. This reads one more record.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use strandline_client::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_search::{KeyEncoding, KeyForm, has_padded_key};

use crate::scan::filter::Filter;
use crate::scan::range::Part;
use crate::scan::reader::Reader;
use crate::scan::turn::Sink;

const SCHEMA: &str = "the keys of this topic seem to have a schema, and an exact key must equal their encoded bytes. \
    Use a condition such as key:FIELD = VALUE, or key: = VALUE for a whole string or number, or give the bytes in hex";
const JSON_OBJECT: &str = "the keys of this topic seem to be JSON, and an exact key must equal their whole text. \
    To search for a field of the key, use a condition such as key:FIELD = VALUE";
const JSON_STRING: &str = "the keys of this topic seem to be JSON strings, so an exact key must include the quotes. \
    You can also use the condition key: = VALUE";
const PADDED: &str = "the file has quotes or spaces around a key, and they count as part of it";
/// The last offsets can be markers, or records without a key.
const SAMPLE_OFFSETS: i64 = 8;
const SAMPLE_BYTES: i32 = 64 << 10;
/// The search reports an outage by itself.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Sample {
    keyed: Option<Record>,
}

impl Sink for Sample {
    fn accept(&mut self, _: i32, record: Record, _: Texts) -> ControlFlow<()> {
        if record.key.is_none() {
            return ControlFlow::Continue(());
        }
        self.keyed = Some(record);
        ControlFlow::Break(())
    }
}

/// Call it before the scan starts, because it resets the progress.
pub(crate) async fn notice(reader: &Reader, parts: &[Part]) -> Option<String> {
    if reader.filter.selector.criteria().keys.is_empty() {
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
    explain(&reader.filter, sample.keyed.as_ref()).map(str::to_owned)
}

fn explain(filter: &Filter, sample: Option<&Record>) -> Option<&'static str> {
    let wanted = &filter.selector.criteria().keys;
    match sample.and_then(|sample| KeyForm::overlooked(sample, wanted)) {
        Some(KeyForm::Schema) => Some(SCHEMA),
        Some(KeyForm::JsonObject) => Some(JSON_OBJECT),
        Some(KeyForm::JsonString) => Some(JSON_STRING),
        None => {
            // A notice marks an export as incomplete, which is wrong if the topic's keys are padded too.
            let key = sample.and_then(|sample| sample.key.clone());
            let is_intended = has_padded_key(KeyEncoding::Text, key.as_slice());
            (filter.has_padded_file && !is_intended).then_some(PADDED)
        }
    }
}
