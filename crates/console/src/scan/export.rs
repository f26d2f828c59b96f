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
        let (parts, _) = selection.resolve(&reader.partitions).await?;
        match range::count(&parts) {
            ..=MAX_OFFSETS => Ok(Self { reader, selection, parts }),
            count => Err(ErrorKind::OverLimit.with(format!("the range has {count} offsets, and an export reads at most {MAX_OFFSETS}: narrow it, or use strandline consume --json"))),
        }
    }

    pub(crate) async fn run(self) -> Result<()> {
        let mut lines = Lines {
            topic: self.reader.partitions.topic.name().to_string(),
            text: String::new(),
        };
        for Part { index, offsets, .. } in self.parts {
            let mut cursor = Cursor {
                next: offsets.start,
                end: offsets.end,
                times: self.selection.times.clone(),
            };
            while cursor.remaining() > 0 {
                if let Some(gap) = self
                    .reader
                    .read(index, &mut cursor, FETCH_BYTES, &mut lines)
                    .await?
                    .gap
                {
                    return Err(ErrorKind::Conflict.with(gap));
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
