//! Serves a consumer's fetch that has a selector. Rules: SE-1, SE-4, SE-6, F-6, F-8, F-68.
//!
//! **Cancellation**: a search keeps no state that a later fetch needs. Its downloads and lookups continue.

mod budget;
mod partition;
mod scan;
mod source;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use strandline_calls::search::{SCAN_TAG, SELECTOR_TAG, ScanEnd};
use strandline_fetch_session::Interest;
use strandline_hosting::index::Search;
use strandline_net::{Outcome, Share};
use strandline_search::SelectorError;
use strandline_types::Offset;
use strandline_wire::ErrorCode;
use strandline_wire::messages::FetchRequest;

use crate::api::records::fetch::consumer::ConsumerFetch;
use crate::api::records::fetch::entry::Entry;
use crate::api::records::fetch::pass::Pass;
use crate::api::records::fetch::polled::Polled;
use crate::api::records::fetch::replayed::RECHECK_INTERVAL;
use crate::api::records::fetch::reply;
use crate::api::records::fetch::search::budget::{MAX_SCANNED_BYTES, ScanBudget};
use crate::api::records::fetch::search::partition::PartitionScan;
use crate::api::records::fetch::search::scan::{Scan, Spent};

/// Returns the request's selector, which makes it a search.
pub(super) fn selector(request: &FetchRequest) -> Option<&Bytes> {
    request.unknown_tagged_fields.get(&SELECTOR_TAG)
}

/// Scans until there is progress or the wait times out, and responds. The box keeps the state out of other fetches.
#[inline(never)]
pub(super) fn serve<'a>(
    consumer: ConsumerFetch<'a>,
    polled: Polled,
    request: &'a FetchRequest,
) -> BoxFuture<'a, Outcome> {
    Box::pin(async move {
        let context = consumer.context;
        let broker = &context.broker;
        let field = selector(request).cloned().unwrap_or_default();
        let Ok(found) = broker.searches.find(field, &broker.cpu).await else {
            return Outcome::Close("the selector of a search could not be read");
        };
        match found.and_then(|search| SearchFetch::new(consumer, &polled, request, search)) {
            Ok(fetch) => fetch.poll(&polled).await,
            Err(error) => {
                // A fetch response has no room for a message.
                tracing::info!(peer = %context.client.peer, %error, "refused a search with INVALID_REQUEST");
                reply::without_partitions(context, ErrorCode::InvalidRequest, 0, 0)
            }
        }
    })
}

/// One fetch of a search.
struct SearchFetch<'a> {
    /// Its `max_bytes` limits the scanned bytes.
    consumer: ConsumerFetch<'a>,
    max_response_bytes: usize,
    search: Arc<Search>,
    /// Where the scan of each partition ends, in request order.
    ends: Vec<Offset>,
}

/// The result of scanning all partitions once.
struct Scanned<'p> {
    pass: Pass<'p>,
    /// No partition had records to scan, or an error.
    is_idle: bool,
    spent: Spent,
}

impl<'a> SearchFetch<'a> {
    fn new(
        mut consumer: ConsumerFetch<'a>,
        polled: &Polled,
        request: &FetchRequest,
        search: Arc<Search>,
    ) -> Result<Self, SelectorError> {
        let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
        let ends =
            partitions.map(
                |partition| match partition.unknown_tagged_fields.get(&SCAN_TAG) {
                    Some(field) => ScanEnd::decode(field).map(|end| end.0),
                    None => Some(Offset::MAX),
                },
            );
        let ends = ends
            .collect::<Option<_>>()
            .ok_or(SelectorError::Malformed)?;
        let max_response_bytes = consumer.limits.max_bytes;
        consumer.limits.max_bytes = MAX_SCANNED_BYTES;
        consumer.apply_quotas(&polled.wanted);
        Ok(Self {
            consumer,
            max_response_bytes,
            search,
            ends,
        })
    }

    async fn poll(&self, polled: &Polled) -> Outcome {
        let broker = &self.consumer.context.broker;
        let clock = &broker.clock;
        let began = clock.instant();
        let deadline = began + self.consumer.limits.max_wait;
        loop {
            polled.watch.take_changed();
            polled.subscribe(|_| Interest::Committed);
            let next_cut = broker.replay().map(|replay| replay.next_cut().boxed());
            let scanned = self.scan(polled).await;
            if !scanned.is_idle || polled.has_nothing() || clock.instant() >= deadline {
                return self.respond(polled, scanned, began).await;
            }
            let _ = match next_cut {
                Some(next_cut) => {
                    let recheck = deadline.min(clock.after(RECHECK_INTERVAL));
                    clock.timeout_at(recheck, next_cut).await
                }
                None => clock.timeout_at(deadline, polled.watch.changed()).await,
            };
        }
    }

    async fn scan<'p>(&self, polled: &'p Polled) -> Scanned<'p> {
        let context = self.consumer.context;
        let limits = &self.consumer.limits;
        let open = |(wanted, end): (_, &Offset)| PartitionScan::open(context, wanted, limits, *end);
        let opening = Vec::from_iter(polled.wanted.iter().zip(&self.ends).map(open));
        let mut partitions = join_all(opening).await;
        let is_idle = partitions.iter().all(PartitionScan::is_idle);
        let busy = partitions.iter().filter(|partition| partition.has_work());
        let busy_count = busy.count();
        let budget = ScanBudget::new(limits.max_bytes, self.max_response_bytes, busy_count);
        let scan = Scan::new(context, limits, &self.search, budget, busy_count);

        let mut scans = Vec::new();
        for partition in &mut partitions {
            scans.push(partition.run(&scan));
        }
        // The budget may not reach all partitions, so a fixed order could starve the last ones.
        let first = strandline_env::random::<u32>() as usize % scans.len().max(1);
        scans.rotate_left(first);
        join_all(scans).await;

        Scanned {
            pass: Pass::new(partitions.into_iter().map(PartitionScan::finish).collect()),
            is_idle,
            spent: scan.finish(),
        }
    }

    async fn respond(&self, polled: &Polled, scanned: Scanned<'_>, began: Instant) -> Outcome {
        let context = self.consumer.context;
        let Scanned {
            pass,
            is_idle,
            spent,
        } = scanned;
        let metrics = &context.broker.searches.metrics;
        metrics.scanned_bytes.inc_by(spent.scanned_bytes as u64);
        if let Some(meter) = self.consumer.meter {
            meter.finish_search(spent.scanned_bytes.max(pass.bytes), spent.cpu_time);
        }
        // The bucket or a disk has failed, and the client would ask again at once.
        if !is_idle && pass.bytes == 0 && !pass.entries.iter().any(Entry::is_urgent) {
            self.consumer.pause(began).await;
        }
        let zones = &context.broker.zones;
        zones.count_consumed(self.consumer.rack, pass.reads());
        let outcome = reply::build(context, &polled.session, &self.consumer.limits, pass);
        with_memory(outcome, spent.memory)
    }
}

fn with_memory(mut outcome: Outcome, shares: Vec<Share>) -> Outcome {
    if let Outcome::Response(_, memory) = &mut outcome {
        memory.extend(shares);
    }
    outcome
}
