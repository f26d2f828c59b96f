//! Finds the first or the last matches in a range of a topic.
//! Rules: SE-41, SE-42.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use strandline_client::partitions::{LATEST, Offsets};

use crate::error::{ApiError, Result, json_line};
use crate::kafka::partitions::Place;
use crate::model::messages::Event;
use crate::scan::key_notice;
use crate::scan::merge::Merge;
use crate::scan::range::{self, Selection};
use crate::scan::reader::{FETCH_BYTES, Reader};
use crate::scan::turn::Passed;
use crate::scan::walk::{Outcome, Walk, Window};

/// The partitions that a search reads at a time, unless their leaders filter them.
const PARALLEL_READS: usize = 6;
/// The matches that the windows of one round may hold together.
const MAX_HELD_MATCHES: usize = 6400;
/// Most searches without a filter need no more of a partition.
const FIRST_FETCH_BYTES: i32 = 64 << 10;

pub(crate) struct Search {
    pub(crate) reader: Reader,
    pub(crate) selection: Selection,
    pub(crate) limit: usize,
    pub(crate) is_backward: bool,
}

/// One partition's part in a round.
struct Read {
    lane: usize,
    is_first: bool,
    window: Window,
    passed: Passed,
}

impl Search {
    pub(crate) async fn run(self) -> Result<()> {
        let output = &self.reader.output;
        let mut merge = Merge::new(Vec::new(), 0, false);
        let result = output.with_progress(Box::pin(self.find(&mut merge))).await;
        self.deliver(&mut merge, true).await?;
        let undecodable = output.progress.lock().undecodable;
        let partitions = &self.reader.partitions;
        let cursor = self
            .selection
            .cursor(partitions, &merge.rest(), undecodable);
        output.end(result, cursor).await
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
        let (parts, mut notices) = self.selection.resolve(partitions, 0).await?;
        if !self.selection.is_resumed() {
            notices.extend(key_notice::notice(&self.reader, &parts).await);
        }
        output.progress.lock().total_offsets = range::count(&parts);
        for notice in notices {
            output.notice(notice).await?;
        }
        let mut walks = Vec::from_iter(parts.iter().map(|_| Walk::new(self.is_backward)));
        *merge = Merge::new(parts, self.limit, self.is_backward);
        loop {
            let reads = self.next_reads(merge, &mut walks);
            if reads.is_empty() {
                return Ok(());
            }
            let groups = self.reader.group(reads, |read| read.window.index)?;
            let mut fetches =
                FuturesUnordered::from_iter(groups.into_iter().map(|group| self.read(group)));
            // The reads hold places in the queue for the decoders, so they must not wait for the client.
            while let Some(group) = fetches.next().await {
                for read in group? {
                    match walks[read.lane].advance(read.window, &read.passed) {
                        Outcome::Step(step) => merge.add(read.lane, step),
                        Outcome::Unfinished => {}
                        Outcome::Discarded(count) => output.forget_offsets(count),
                    }
                }
            }
            self.deliver(merge, false).await?;
        }
    }

    fn next_reads(&self, merge: &Merge, walks: &mut [Walk]) -> Vec<Read> {
        let lanes = merge.next_lanes(self.reader.parallel_partitions(PARALLEL_READS));
        let limit = merge.wanted.min(MAX_HELD_MATCHES / lanes.len().max(1));
        let reads = lanes.into_iter().map(|(lane, part)| Read {
            lane,
            is_first: walks[lane].is_new(),
            window: walks[lane].take_window(part, &self.selection.times, limit),
            passed: Passed::default(),
        });
        reads.collect()
    }

    /// Advances the windows of one leader by one fetch.
    async fn read(&self, mut group: Vec<Read>) -> Result<Vec<Read>> {
        let max_bytes = match group.iter().all(|read| read.is_first) {
            true => FIRST_FETCH_BYTES,
            false => FETCH_BYTES,
        };
        let windows = group.iter().map(|read| &read.window);
        let open = windows.filter(|window| window.cursor.remaining() > 0);
        let places = Vec::from_iter(open.map(|window| Place::of(window.index, &window.cursor)));
        for data in Box::pin(self.reader.fetch(&places, max_bytes)).await? {
            let index = data.partition_index;
            let Some(read) = group.iter_mut().find(|read| read.window.index == index) else {
                continue;
            };
            let Window { cursor, found, .. } = &mut read.window;
            read.passed = Box::pin(self.reader.decode(data, cursor, found)).await?;
            if let Some(gap) = read.passed.gap.clone() {
                self.reader.output.notice(gap).await?;
            }
        }
        Ok(group)
    }

    async fn deliver(&self, merge: &mut Merge, has_ended: bool) -> Result<()> {
        let output = &self.reader.output;
        let earlier = self.selection.earlier_undecodable;
        output.progress.lock().undecodable = earlier.saturating_add(merge.undecodable());
        let ready = std::iter::from_fn(|| merge.take(has_ended));
        let lines = String::from_iter(ready.map(|message| json_line(&Event::Message(message))));
        output.write(lines).await
    }
}
