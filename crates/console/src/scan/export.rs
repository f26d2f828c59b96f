//! Writes whole records as the JSON lines that `strandline produce` reads, one partition after another.

use std::ops::ControlFlow;

use strandline_node::cursor::Cursor;
use strandline_node::text::json_line;
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::error::{ErrorKind, Result};
use crate::scan::range::{self, Part, Selection};
use crate::scan::reader::{FETCH_BYTES, Reader, Sink};

const MAX_OFFSETS: u64 = 10_000_000;
const CHUNK_BYTES: usize = 4 << 20;

pub(crate) struct Export {
    reader: Reader,
    selection: Selection,
    parts: Vec<Part>,
    /// Why the export may lack records of its range.
    pub(crate) notices: Vec<String>,
}

#[derive(Default)]
struct Lines {
    topic: String,
    text: String,
}

impl Sink for Lines {
    fn accept(&mut self, partition: i32, record: Record, texts: Texts) -> ControlFlow<()> {
        // A record always encodes.
        self.text.push_str(
            &json_line::format(&self.topic, partition, record, texts).unwrap_or_default(),
        );
        self.text.push('\n');
        if self.text.len() < CHUNK_BYTES {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }
}

impl Export {
    pub(crate) async fn begin(reader: Reader, selection: Selection) -> Result<Self> {
        let (parts, notices) = selection.resolve(&reader.partitions, MAX_OFFSETS).await?;
        match range::count(&parts) {
            ..=MAX_OFFSETS => Ok(Self { reader, selection, parts, notices }),
            count => Err(ErrorKind::OverLimit.with(format!("the range has {count} offsets, and an export reads at most {MAX_OFFSETS}: narrow it, or use strandline consume --json"))),
        }
    }

    pub(crate) async fn run(self) -> Result<()> {
        let mut lines = Lines {
            topic: self.reader.partitions.topic.name().to_string(),
            text: String::new(),
        };
        for Part {
            index,
            offsets,
            skips,
            ..
        } in self.parts
        {
            let mut cursor = Cursor::within(offsets, self.selection.times.clone(), skips);
            while cursor.remaining() > 0 {
                let progress = &self.reader.output.progress;
                let bytes_before = progress.lock().scanned_bytes;
                let passed = self
                    .reader
                    .read(index, &mut cursor, FETCH_BYTES, &mut lines)
                    .await?;
                if let Some(gap) = passed.gap {
                    return Err(ErrorKind::Conflict.with(gap));
                }
                // Looking for late records must not make a small export fail.
                if lines.text.is_empty() && passed.first_ms > Some(*cursor.times.end()) {
                    progress.lock().scanned_bytes = bytes_before;
                }
                self.reader
                    .output
                    .write(std::mem::take(&mut lines.text))
                    .await?;
            }
        }
        Ok(())
    }
}
