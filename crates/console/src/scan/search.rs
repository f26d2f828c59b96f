//! Finds the first or the last matches in a range of a topic.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use strandline_client::partitions::{LATEST, Offsets};
use strandline_node::cursor::Cursor;
use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_types::Offset;

use crate::error::{ApiError, Result, json_line};
use crate::model::messages::{Event, Message};
use crate::scan::merge::{Merge, Step};
use crate::scan::preview::{self, PREVIEW_BYTES};
use crate::scan::range::{self, Part, Selection};
use crate::scan::reader::{FETCH_BYTES, Reader, Sink};

const PARALLEL_READS: usize = 6;
/// Most searches without a filter need no more of a partition.
const FIRST_FETCH_BYTES: i32 = 64 << 10;
/// A backward search reads windows that grow to about this size.
const WINDOW_BYTES: usize = 4 << 20;

pub(crate) struct Search {
    pub(crate) reader: Reader,
    pub(crate) selection: Selection,
    pub(crate) limit: usize,
    pub(crate) is_backward: bool,
}

/// The first or the last `limit` matches, in the order of their offsets.
#[derive(Default)]
pub(crate) struct Matches {
    pub(crate) messages: VecDeque<Message>,
    pub(crate) limit: usize,
    pub(crate) keeps_last: bool,
    pub(crate) omitted: u64,
    pub(crate) disk_start: Offset,
}

impl Sink for Matches {
    fn accept(&mut self, partition: i32, record: Record, texts: Texts) -> ControlFlow<()> {
        if self.messages.len() == self.limit {
            self.messages.pop_front();
            self.omitted += 1;
        }
        self.messages.push_back(preview::message(
            partition,
            &record,
            texts,
            record.offset < self.disk_start,
            PREVIEW_BYTES,
        ));
        match self.keeps_last || self.messages.len() < self.limit {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    }
}

impl Search {
    pub(crate) async fn run(self) -> Result<()> {
        let output = &self.reader.output;
        let mut merge = Merge::new(Vec::new(), 0, false);
        let result = output.with_progress(Box::pin(self.find(&mut merge))).await;
        self.deliver(&mut merge, true).await?;
        output
            .end(
                result,
                self.selection
                    .cursor(&self.reader.partitions, &merge.rest()),
            )
            .await
    }

    async fn find(&self, merge: &mut Merge) -> Result<()> {
        let Reader {
            output, partitions, ..
        } = &self.reader;
        let lookup = partitions.lookup(&self.selection.indexes);
        let probe = Box::pin(lookup.fill_once(LATEST, &mut Offsets::new())).await;
        output.progress.lock().waiting = probe.err().map(|error| {
            format!(
                "{}; you can select other partitions",
                ApiError::from(error).message
            )
        });
        let (parts, notices) = self.selection.resolve(partitions, 0).await?;
        output.progress.lock().total_offsets = range::count(&parts);
        for notice in notices {
            output.event(Event::Notice(notice)).await?;
        }
        let mut windows = vec![None; parts.len()];
        *merge = Merge::new(parts, self.limit, self.is_backward);
        loop {
            let mut reads = FuturesUnordered::new();
            for (at, part) in merge.next_lanes(PARALLEL_READS) {
                let wanted = merge.wanted;
                let mut window = windows[at];
                reads.push(async move { (at, self.step(part, wanted, &mut window).await, window) });
            }
            if reads.is_empty() {
                return Ok(());
            }
            // The reads hold places in the queue for the decoders, so they must not wait for the client.
            while let Some((at, step, window)) = reads.next().await {
                windows[at] = window;
                merge.add(at, step?);
            }
            self.deliver(merge, false).await?;
        }
    }

    /// Reads one fetch forwards, or one window backwards. `window` is `None` at a partition's first step.
    async fn step(&self, part: Part, limit: usize, window: &mut Option<i64>) -> Result<Step> {
        let max_bytes = if window.is_some() {
            FETCH_BYTES
        } else {
            FIRST_FETCH_BYTES
        };
        let window = window.get_or_insert(limit as i64);
        let mut unread = part.offsets;
        let first = if self.is_backward {
            unread.end = part.skips.end_below(unread.end).max(unread.start);
            unread.start.max(unread.end - *window)
        } else {
            unread.start
        };
        let mut cursor =
            Cursor::within(first..unread.end, self.selection.times.clone(), part.skips);
        let mut found = Matches {
            limit,
            keeps_last: self.is_backward,
            disk_start: part.disk_start,
            ..Matches::default()
        };
        let mut bytes = 0;
        let mut reached_ms = None;
        while cursor.remaining() > 0 {
            let passed = self
                .reader
                .read(part.index, &mut cursor, max_bytes, &mut found)
                .await?;
            if let Some(gap) = passed.gap {
                unread.start = cursor.next;
                self.reader.output.event(Event::Notice(gap)).await?;
            }
            if !self.is_backward {
                return Ok(Step {
                    unread: cursor.next..unread.end,
                    matches: found.messages.into(),
                    reached_ms: passed.last_ms,
                });
            }
            bytes += passed.bytes;
            reached_ms = reached_ms.or(passed.first_ms);
        }
        *window = if bytes < WINDOW_BYTES {
            window.saturating_mul(4)
        } else {
            *window / 2 + 1
        };
        unread.end = first;
        if let Some(oldest) = found.messages.front().filter(|_| found.omitted > 0) {
            unread.end = oldest.offset;
            reached_ms = None;
        }
        Ok(Step {
            unread,
            matches: found.messages.into_iter().rev().collect(),
            reached_ms,
        })
    }

    async fn deliver(&self, merge: &mut Merge, has_ended: bool) -> Result<()> {
        let ready = std::iter::from_fn(|| merge.take(has_ended));
        let lines = String::from_iter(ready.map(|message| json_line(&Event::Message(message))));
        self.reader.output.write(lines).await
    }
}
