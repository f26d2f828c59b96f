//! Decodes fetched records, and passes on those that the selector matches. Rules: SE-30, SE-31.
//!
//! It tests every record, because a broker may have ignored the selector.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use strandline_client::Error;
use strandline_client::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::{Frame, Part, Registry, Resolved, Texts};
use strandline_search::{Selector, Verdict};
use strandline_wire::messages::fetch_response::PartitionData;

use crate::admin::records::sink::{PartitionName, Sink, memory_bytes};
use crate::progress::count;

pub(crate) const MAX_DECOMPRESSED_BYTES: usize = 1 << 30;
/// Limits the records that wait for their schemas.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// The default passes on every record.
#[derive(Default)]
pub(crate) struct Filter {
    selector: Selector,
    /// `None` if the selector is empty.
    encoded: Option<Bytes>,
    registry: Option<Registry>,
    pub(crate) findings: Findings,
}

/// What the tests of the records have shown.
#[derive(Default)]
pub(crate) struct Findings {
    /// The topics with a match.
    pub(crate) topics: BTreeSet<String>,
    /// The number of records that a condition cannot decode.
    pub(crate) undecodable: u64,
    /// Where the first of them is, and why.
    first_undecodable: String,
}

impl Filter {
    pub(crate) fn new(selector: Selector, registry: Option<Registry>) -> Self {
        Self {
            encoded: (!selector.is_empty()).then(|| selector.encode()),
            selector,
            registry,
            findings: Findings::default(),
        }
    }

    pub(crate) fn selector(&self) -> &Selector {
        &self.selector
    }

    /// Returns the selector for a fetch, unless it selects every record.
    pub(crate) fn encoded(&self) -> Option<&Bytes> {
        self.encoded.as_ref()
    }

    pub(crate) fn has_registry(&self) -> bool {
        self.registry.is_some()
    }

    /// Advances the cursor through a response. It stops at a record that the sink refuses, or for which
    /// the registry fails. Returns whether the sink has refused one.
    pub(in crate::admin::records) async fn read<'a>(
        &mut self,
        place: PartitionName<'a>,
        data: PartitionData,
        cursor: &mut Cursor,
        sink: &mut dyn Sink<'a>,
    ) -> Result<bool, Error> {
        let (topic, index) = place;
        let selector = &self.selector;
        let findings = &mut self.findings;
        let mut parts = vec![Part::Key, Part::Value];
        parts.retain(|part| {
            selector.decoded_parts().contains(part) || sink.shown_parts().contains(part)
        });
        let registry = self.registry.as_ref().filter(|_| !parts.is_empty());
        let mut has_match = false;
        let mut offer = |record: Record, texts: Texts| match selector.test(&record, &texts) {
            Verdict::Match => {
                has_match = true;
                sink.take(place, record, texts)
            }
            Verdict::NoMatch => true,
            Verdict::Undecodable(part) => {
                findings.add_undecodable(place, &record, part, &texts);
                true
            }
        };
        let mut queue = Vec::new();
        let mut queued_bytes = 0;
        let mut stopped_at = None;
        let read = cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
            let offset = record.offset;
            if registry.is_none() {
                stopped_at = (!offer(record, Texts::default())).then_some(offset);
            } else if selector.may_match(&record) {
                queued_bytes += memory_bytes(&record);
                queue.push(record);
            }
            match stopped_at.is_some() || queued_bytes >= MAX_QUEUED_BYTES {
                true => ControlFlow::Break(()),
                false => ControlFlow::Continue(()),
            }
        });
        let mut outage = None;
        if let Some(registry) = registry {
            let mut known = Resolved::default();
            for record in queue {
                let offset = record.offset;
                let decoded = registry.texts(topic, &record, &parts, &mut known).await;
                let texts = decoded.map_err(|error| outage = Some(error.to_string()));
                if !texts.is_ok_and(|texts| offer(record, texts)) {
                    stopped_at = Some(offset);
                    break;
                }
            }
        }
        if has_match && !findings.topics.contains(topic) {
            findings.topics.insert(topic.to_owned());
        }
        if let Some(offset) = stopped_at {
            cursor.next = offset;
            return outage.map_or(Ok(true), |why| Err(Error::Unavailable(why)));
        }
        read.map(|()| false).map_err(|error| {
            Error::Refused(format!(
                "partition {topic}-{index}: cannot read the batch at offset {}: {error}",
                cursor.next
            ))
        })
    }
}

impl Findings {
    /// Returns the notice about undecodable records, if there were any.
    pub(crate) fn notice(&self) -> Option<String> {
        (self.undecodable > 0).then(|| {
            format!(
                "left out {} that --where cannot decode; the first is in {}",
                count(self.undecodable, "record"),
                self.first_undecodable
            )
        })
    }

    fn add_undecodable(
        &mut self,
        (topic, index): PartitionName<'_>,
        record: &Record,
        part: Part,
        [key_text, value_text]: &Texts,
    ) {
        self.undecodable += 1;
        if self.undecodable > 1 {
            return;
        }
        let (name, text) = match part {
            Part::Key => ("key", key_text),
            Part::Value => ("value", value_text),
        };
        let why = match text {
            Some(Err(why)) => format!("its {name} cannot be decoded: {why}"),
            None if Frame::of(record, part).is_some() => {
                format!("its {name} has a schema, so add --schema-registry")
            }
            _ => format!("its {name} is not JSON"),
        };
        let offset = record.offset;
        self.first_undecodable = format!("partition {topic}-{index} at offset {offset}: {why}");
    }
}
