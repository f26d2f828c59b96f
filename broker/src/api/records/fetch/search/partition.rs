//! Scans one partition of a search, as far as the fetch's budget reaches. Rules: SE-1, SE-5, SE-6.

use std::ops::Range;
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_hosting::{PartitionError, topic_config};
use strandline_net::Part;
use strandline_search::{BatchFilter, Matches, ScanPlan};
use strandline_types::Offset;
use strandline_wire::{ErrorCode, ScanReport};

use crate::api::context::RequestContext;
use crate::api::records::fetch::entry::Entry;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::{PartitionRead, RequestedPartition};
use crate::api::records::fetch::plan::{Plan, plan};
use crate::api::records::fetch::replayed;
use crate::api::records::fetch::search::budget::Room;
use crate::api::records::fetch::search::scan::{Filtered, Scan};
use crate::api::records::fetch::search::source::{Source, SourceRead};

/// One partition of a search. Its entry is a valid response at any time.
pub(super) struct PartitionScan<'p> {
    entry: Entry<'p>,
    /// `None` if the partition has failed, or has no records to read now.
    source: Option<Source>,
    offsets: Range<Offset>,
    /// The end of the records that the client may see (exclusive).
    upper: Offset,
    room: Mutex<Room>,
    report: ScanReport,
}

impl<'p> PartitionScan<'p> {
    /// Checks the request as any fetch does, and finds the offsets to scan.
    pub(super) async fn open(
        context: &RequestContext,
        wanted: &'p RequestedPartition,
        limits: &Limits,
        scan_end: Offset,
    ) -> Self {
        let broker = &context.broker;
        let (entry, source) = if broker.replay().is_some() && wanted.partition.is_err() {
            let until = broker.clock.after(broker.config.remote_fetch_max_wait());
            let (entry, unread) = replayed::plan(context, wanted, limits, until).await;
            let source = unread.map(|(partition, view)| Source::Replayed(partition, view));
            (entry, source)
        } else {
            let (result, partition) = match plan(wanted, limits) {
                Plan::Local(_, visible) | Plan::Remote(_, visible) => {
                    (PartitionRead::empty(visible), wanted.partition.clone().ok())
                }
                Plan::NoRecords(reason) => (reason.into_result(), None),
            };
            (Entry::done(wanted, result), partition.map(Source::Hosted))
        };
        let upper = entry.result.visible.map_or(-1, |visible| visible.upper);
        let offsets = wanted.fetch.fetch_offset..scan_end.min(upper);
        Self {
            entry,
            source: source.filter(|_| !offsets.is_empty()),
            offsets,
            upper,
            room: Mutex::new(Room::of_partition(wanted.fetch.max_bytes)),
            report: ScanReport::default(),
        }
    }

    pub(super) fn has_work(&self) -> bool {
        self.source.is_some()
    }

    /// Returns `true` if the fetch can only wait for this partition's next records.
    pub(super) fn is_idle(&self) -> bool {
        !self.has_work() && self.entry.result.visible.is_some() && !self.entry.is_urgent()
    }

    pub(super) async fn run(&mut self, scan: &Scan<'_>) {
        self.report.has_other_registry = scan.search.has_other_registry();
        self.report.has_index = self.has_index(scan);
        let Some(source) = self.source.take() else {
            return;
        };
        let lookup = source.candidates(scan.search, self.offsets.clone());
        let Some(candidates) = scan.in_time(lookup).await else {
            return;
        };
        let mut plan = ScanPlan::new(self.offsets.clone(), candidates);
        let result = self.follow(&mut plan, scan, &source).await;
        match result {
            // After some progress, the next fetch meets the error again.
            Err(error) if plan.position() == self.offsets.start => self.entry.result.fail(error),
            _ => self.set_matches(plan.finish()),
        }
    }

    pub(super) fn finish(mut self) -> Entry<'p> {
        let result = &mut self.entry.result;
        result.scan = (result.code == ErrorCode::None).then_some(self.report);
        self.entry
    }

    /// Clients advise an index if this is `false`, so it must not depend on what the partition has.
    fn has_index(&self, scan: &Scan<'_>) -> bool {
        if let Ok(partition) = &self.entry.request.partition {
            return scan.search.is_served(&partition.config());
        }
        let broker = &scan.context.broker;
        self.entry.result.topic.as_ref().is_some_and(|replayed| {
            let config = topic_config(&broker.image(), replayed, &broker.config.get());
            scan.search.is_served(&config)
        })
    }

    /// Reads until the plan is complete, or a round makes no progress.
    async fn follow(
        &mut self,
        plan: &mut ScanPlan,
        scan: &Scan<'_>,
        source: &Source,
    ) -> Result<(), PartitionError> {
        loop {
            let position = plan.position();
            let mut reads = Vec::new();
            for offsets in plan.next_reads() {
                reads.push(self.read(scan, source, offsets));
            }
            let results = join_all(reads).await;
            let mut failure = None;
            for result in results {
                match result {
                    Ok(Some(filtered)) => {
                        self.report.scanned_bytes += filtered.scanned_bytes as u64;
                        plan.add(filtered.matches);
                    }
                    Ok(None) => {}
                    Err(error) => failure = failure.or(Some(error)),
                }
            }
            if failure.is_some() || plan.position() == position {
                return failure.map_or(Ok(()), Err);
            }
        }
    }

    /// Reads and tests the first batches of `offsets`. Returns `None` if the fetch must end.
    async fn read(
        &self,
        scan: &Scan<'_>,
        source: &Source,
        offsets: Range<Offset>,
    ) -> Result<Option<Filtered>, PartitionError> {
        let start = offsets.start;
        let mut read = SourceRead {
            scan,
            fetch: &self.entry.request.fetch,
            room: &self.room,
            offsets,
            max_bytes: usize::MAX,
        };
        let mut loaded = read.run(source).await?;
        if loaded
            .take_if(|loaded| loaded.batches.end_offset <= start)
            .is_some()
        {
            // The range ends inside its first batch or inside a gap. Only the next batch shows which.
            read.offsets.end = self.upper;
            read.max_bytes = 1;
            loaded = read.run(source).await?;
        }
        let Some(mut loaded) = loaded else {
            return Ok(None);
        };
        // A gap can reach beyond the visible records.
        loaded.batches.end_offset = loaded.batches.end_offset.min(self.upper);
        let selector = Arc::clone(scan.search.selector());
        let has_registry =
            scan.context.broker.searches.has_registry() && !scan.search.has_other_registry();
        let filter = BatchFilter::new(selector, start, loaded.batches, has_registry);
        let filtered = scan.filter(source.id(), filter, &self.room).await;
        drop(loaded.turn);
        filtered.map(Some)
    }

    fn set_matches(&mut self, matches: Matches) {
        let result = &mut self.entry.result;
        // The metrics count the offsets up to this one as consumed records.
        result.end_offset = self.offsets.start;
        for batch in matches.into_batches() {
            result.end_offset += Offset::from(batch.header().record_count);
            result.bytes += batch.size_in_bytes();
            result.parts.push(Part::Batch(Arc::new(batch)));
        }
    }
}
