//! Decodes and filters one partition's part of a fetch response, on a thread that may block.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use strandline_calls::search::{SCAN_TAG, ScanReport};
use strandline_client::cursor::Cursor;
use strandline_records::{BatchHeader, Record};
use strandline_schemas::{
    Frame, Part, Registry, RegistryUnavailable, Resolved, Texts, Undecodable,
};
use strandline_search::Verdict;
use strandline_types::Offset;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::scan::filter::Filter;
use crate::scan::pattern::Searches;
use crate::scan::preview;

const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;
/// A decoder serves another scan after this many bytes of records.
const TURN_BYTES: usize = 8 << 20;
/// What a key or value counts that cannot be decoded, because it may have cost a request to the registry.
const UNDECODED_BYTES: usize = 4 << 10;

/// Receives the matches on a decoder's thread. It must copy what it keeps, because a record pins its whole batch.
pub(crate) trait Sink: Default + Send + 'static {
    fn accept(&mut self, partition: i32, record: Record, texts: Texts) -> ControlFlow<()>;

    /// Notes a record that the filter could not decode.
    fn skip_undecodable(&mut self) {}
}

/// What a read has passed over.
#[derive(Default)]
pub(crate) struct Passed {
    /// The size of the received records in memory.
    pub(crate) bytes: usize,
    pub(crate) first_ms: Option<i64>,
    pub(crate) last_ms: Option<i64>,
    /// Set if the leader has filtered the records.
    pub(crate) report: Option<ScanReport>,
    /// The number of records that the filter could not decode.
    pub(crate) undecodable: u64,
    /// Names the first of them, and says why.
    pub(crate) undecodable_cause: Option<String>,
    /// Describes the offsets that were deleted before the read.
    pub(crate) gap: Option<String>,
}

pub(crate) struct Turn {
    filter: Arc<Filter>,
    registry: Option<Arc<Registry>>,
    topic: String,
    known: Resolved,
    /// After a failure of the registry, the turn asks no more.
    outage: Option<RegistryUnavailable>,
    /// The first record that the filter cannot test, because of that failure or for lack of steps.
    blocked_offset: Option<Offset>,
    searches: Searches,
    passed: Passed,
}

impl Turn {
    pub(crate) fn new(filter: Arc<Filter>, registry: Option<Arc<Registry>>, topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            filter,
            registry,
            known: Resolved::default(),
            outage: None,
            blocked_offset: None,
            searches: Searches::default(),
            passed: Passed::default(),
        }
    }

    /// Advances the cursor, or says why it cannot. After some progress, a failure is left to the next turn.
    pub(crate) fn run(
        mut self,
        data: PartitionData,
        cursor: &mut Cursor,
        sink: &mut impl Sink,
    ) -> Result<Passed, String> {
        let index = data.partition_index;
        let first_offset = cursor.next;
        let report = data.unknown_tagged_fields.get(&SCAN_TAG);
        self.passed.report = report.and_then(|field| ScanReport::decode(field));
        let filtered = self.passed.report.and(data.records.clone());
        // Records outside the times also count toward the turn.
        let times = std::mem::replace(&mut cursor.times, i64::MIN..=i64::MAX);
        let result = cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
            self.passed.bytes += preview::size(&record);
            self.passed.reach(record.timestamp);
            if times.contains(&record.timestamp) {
                self.test(index, record, sink)?;
            }
            match self.passed.bytes < TURN_BYTES {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        });
        cursor.times = times;
        cursor.next = self.blocked_offset.unwrap_or(cursor.next);
        if let Some(last) = filtered.and_then(last_header)
            && last.record_count == 0
            && last.max_timestamp >= 0
            && last.next_offset() <= cursor.next
        {
            // This is the only sign of how far in time a leader has come without a match.
            self.passed.reach(last.max_timestamp);
        }
        if cursor.next > first_offset {
            return Ok(self.passed);
        }
        Err(match (self.outage, result) {
            _ if self.searches.left_steps == 0 => {
                "the filter takes too long on a record of this size: simplify it, or use 'strandline consume'".to_owned()
            }
            (Some(outage), _) => outage.to_string(),
            (_, Err(error)) => error.to_string(),
            (_, Ok(())) => "it is incomplete".to_owned(),
        })
    }

    fn test(&mut self, index: i32, record: Record, sink: &mut impl Sink) -> ControlFlow<()> {
        if !self.filter.selector.may_match(&record) {
            return ControlFlow::Continue(());
        }
        let texts = self.texts(&record);
        let verdict = match self.filter.needs_texts() && self.outage.is_some() {
            true => None,
            false => self.filter.test(&record, &texts, &mut self.searches).ok(),
        };
        let Some(verdict) = verdict else {
            self.blocked_offset = Some(record.offset);
            return ControlFlow::Break(());
        };
        let each = texts.iter().flatten();
        let sizes = each.map(|text| text.as_ref().map_or(UNDECODED_BYTES, String::len));
        self.passed.bytes += sizes.sum::<usize>();
        match verdict {
            Verdict::Match => return sink.accept(index, record, texts),
            Verdict::NoMatch => {}
            Verdict::Undecodable(part) => {
                sink.skip_undecodable();
                self.passed.undecodable += 1;
                let cause = &mut self.passed.undecodable_cause;
                cause.get_or_insert_with(|| undecodable_cause(index, &record, &texts, part));
            }
        }
        ControlFlow::Continue(())
    }

    /// Blocks while it loads a schema.
    fn texts(&mut self, record: &Record) -> Texts {
        if let Some(registry) = &self.registry
            && self.outage.is_none()
        {
            match registry.texts_blocking(&self.topic, record, &mut self.known) {
                Ok(texts) => return texts,
                Err(error) => self.outage = Some(error),
            }
        }
        [Part::Key, Part::Value].map(|part| {
            self.outage
                .as_ref()
                .filter(|_| Frame::of(record, part).is_some())
                .map(|outage| Err(Undecodable::new(outage)))
        })
    }
}

impl Passed {
    /// Returns the work of the read in bytes, wherever the records were filtered.
    pub(crate) fn cost_bytes(&self) -> u64 {
        let scanned_bytes = self.report.map_or(0, |report| report.scanned_bytes);
        scanned_bytes.max(self.bytes as u64)
    }

    fn reach(&mut self, timestamp: i64) {
        self.last_ms = Some(timestamp);
        self.first_ms.get_or_insert(timestamp);
    }
}

fn last_header(records: Bytes) -> Option<BatchHeader> {
    let mut header = BatchHeader::parse(&records).ok()?;
    let mut rest = records.get(header.size_in_bytes()..)?;
    while !rest.is_empty() {
        header = BatchHeader::parse(rest).ok()?;
        rest = rest.get(header.size_in_bytes()..)?;
    }
    Some(header)
}

fn undecodable_cause(index: i32, record: &Record, texts: &Texts, part: Part) -> String {
    let [key_text, value_text] = texts;
    let (name, text) = match part {
        Part::Key => ("key", key_text),
        Part::Value => ("value", value_text),
    };
    let why = match (text, Frame::of(record, part)) {
        (Some(Err(why)), _) => format!("cannot be decoded: {why}"),
        (None, Some(frame)) => format!(
            "names schema {}, but this broker has no strandline.schema.registry.url",
            frame.id
        ),
        _ => "is not JSON".to_owned(),
    };
    format!(
        "the {name} at offset {} of partition {index} {why}",
        record.offset
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strandline_records::{BatchBuilder, Compression};
    use strandline_search::Criteria;
    use strandline_types::TimestampType;

    use super::*;

    impl Sink for Vec<Offset> {
        fn accept(&mut self, _: i32, record: Record, _: Texts) -> ControlFlow<()> {
            self.push(record.offset);
            ControlFlow::Continue(())
        }
    }

    /// Returns the matches of each turn, in values of these sizes that all end with `x`.
    fn turns(regex: &str, sizes: &[usize]) -> Vec<Result<Vec<Offset>, String>> {
        let query = serde_json::from_value(json!({"filter": regex, "regex": true})).unwrap();
        let filter = Arc::new(Filter::of(&query, Criteria::default()).unwrap());
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        for size in sizes {
            let mut value = vec![b'0'; *size];
            value[size - 1] = b'x';
            builder.append(0, None, Some(&value), &[]).unwrap();
        }
        let data = PartitionData::default().with_records(Some(builder.build().unwrap().to_bytes()));
        let mut cursor = Cursor::new(0..sizes.len() as Offset);
        let mut results = Vec::new();
        while cursor.remaining() > 0 && results.last().is_none_or(Result::is_ok) {
            let mut matches = Vec::new();
            let mut turn = Turn::new(Arc::clone(&filter), None, "t");
            turn.searches.left_steps = 100_000;
            let passed = turn.run(data.clone(), &mut cursor, &mut matches);
            results.push(passed.map(|_| matches));
        }
        results
    }

    // W-13
    #[test]
    fn a_turn_ends_with_its_steps_and_fails_only_if_one_record_needs_them_all() {
        let results = turns("0x", &[20_000, 20_000, 20_000, 100_000, 1]);
        assert_eq!(results[..2], [Ok(vec![0, 1]), Ok(vec![2])]);
        assert!(
            results[2]
                .as_ref()
                .is_err_and(|why| why.contains("simplify"))
        );
    }
}
