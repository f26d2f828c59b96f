//! Writes whole records as the JSON lines that `strandline produce` reads. Each partition's records keep their order.
//! Rules: SE-39, SE-41.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use futures::future::try_join_all;
use strandline_client::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_text::json_line;

use crate::error::{ErrorKind, Result};
use crate::kafka::partitions::Place;
use crate::scan::key_notice;
use crate::scan::passes::Passes;
use crate::scan::range::{self, Part, Selection};
use crate::scan::reader::{FETCH_BYTES, Reader};
use crate::scan::turn::Sink;

/// The limit of an export whose records all pass through the console.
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
        self.text += &json_line::format(&self.topic, partition, &record, texts);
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
        let max_offsets = match reader.filter.selector.is_empty() {
            true => MAX_OFFSETS,
            false => u64::MAX,
        };
        let (parts, mut notices) = selection.resolve(&reader.partitions, max_offsets).await?;
        let count = range::count(&parts);
        if count > max_offsets {
            return Err(ErrorKind::OverLimit.with(format!(
                "the range has {count} offsets, and an export without a key, a header or a condition \
                 reads at most {MAX_OFFSETS}: narrow it, or use strandline consume --json"
            )));
        }
        notices.extend(key_notice::notice(&reader, &parts).await);
        reader.output.progress.lock().total_offsets = count;
        Ok(Self {
            reader,
            selection,
            parts,
            notices,
        })
    }

    pub(crate) async fn run(self) -> Result<()> {
        let output = &self.reader.output;
        if output.has_events {
            let result = output.with_progress(Box::pin(self.write_records())).await;
            return output.end(result, None).await;
        }
        self.write_records().await?;
        // The headers are sent, so only a failure can show it.
        match output.undecodable_summary() {
            Some(summary) => Err(ErrorKind::Conflict.with(summary)),
            None => Ok(()),
        }
    }

    async fn write_records(&self) -> Result<()> {
        let reader = &self.reader;
        for notice in &self.notices {
            reader.output.notice(notice.clone()).await?;
        }
        let mut passes = Passes::of(&reader.partitions, &self.selection, &self.parts);
        self.write_parts(&self.parts).await?;
        while let Some(passes) = &mut passes
            && let Some(parts) = passes.next(&reader.partitions).await?
        {
            reader.output.progress.lock().total_offsets += range::count(&parts);
            self.write_parts(&parts).await?;
        }
        Ok(())
    }

    async fn write_parts(&self, parts: &[Part]) -> Result<()> {
        let reader = &self.reader;
        let mut lines = Lines {
            topic: reader.partitions.topic.name().to_string(),
            text: String::new(),
        };
        let mut cursors = BTreeMap::from_iter(parts.iter().cloned().map(|part| {
            let times = self.selection.times.clone();
            (part.index, Cursor::within(part.offsets, times, part.skips))
        }));
        loop {
            cursors.retain(|_, cursor| cursor.remaining() > 0);
            if cursors.is_empty() {
                return Ok(());
            }
            let next = cursors.iter().take(reader.parallel_partitions(1));
            let places = next.map(|(index, cursor)| Place::of(*index, cursor));
            let groups = reader.group(places.collect(), |place| place.index)?;
            let fetches = groups.iter().map(|group| reader.fetch(group, FETCH_BYTES));
            for data in try_join_all(fetches).await?.into_iter().flatten() {
                let Some(cursor) = cursors.get_mut(&data.partition_index) else {
                    continue;
                };
                let passed = Box::pin(reader.decode(data, cursor, &mut lines)).await?;
                if let Some(gap) = passed.gap {
                    return Err(ErrorKind::Conflict.with(gap));
                }
                reader.output.progress.lock().undecodable += passed.undecodable;
                reader.output.write(std::mem::take(&mut lines.text)).await?;
            }
        }
    }
}
